package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"concord/api/admission"
	"concord/catalog"
	"concord/internal/keyname"
	"concord/wire"
)

// chooseKey turns a request for a key such as a//b or a/./b into one for a/b, unless the stored keys show that it means
// the name as written. It runs for every method, so that one URL names one key. It runs before the audit record and the
// handler, so that they see only that key. A redirect would not do: many clients take it for a success, and write
// nothing.
func (q *request) chooseKey(e *endpoint, m *method) error {
	if e.before != kvPath || shortestPath(q.r.URL) == "" || hasParentPart(q.arg) {
		return nil
	}
	defer q.conn.pauseDeadline()()
	name := strings.SplitN(q.r.URL.EscapedPath(), "/", 4)[3]
	asker := *q // the lookups must leave no trace in the request or its response
	asker.w, asker.r = &collector{header: http.Header{}}, q.r.WithContext(q.r.Context())
	short, err := asker.meansShortKey(e, m, name)
	q.held.NoteDelay() // the client may have given up meanwhile
	if err != nil || !short {
		return err
	}
	u := *q.r.URL
	u.RawPath = kvPath + keyname.Clean(name)
	u.Path = unescaped(u.RawPath)
	q.r = q.r.WithContext(q.r.Context())
	q.r.URL, q.r.RequestURI, q.arg = &u, u.RequestURI(), u.Path[len(kvPath):]
	if q.s.switchedOff(u.Path) {
		return errSwitchedOff
	}
	return nil
}

// meansShortKey tells whether the request means the short form of its escaped name.
func (q *request) meansShortKey(e *endpoint, m *method, name string) (bool, error) {
	defer q.release()
	if err := q.parse(e, m); err != nil {
		return false, err
	}
	reads := m.name == http.MethodGet
	if reads && q.conn != nil {
		q.conn.ahead.allow()
		defer q.outlastHalfClose()()
		if err := q.admitRead(e); err != nil {
			return false, err
		}
	}
	prefix := reads && q.has("keys") || m.name != http.MethodPut && q.has("recurse")
	if prefix && !reads && keyname.Widens(name) {
		return false, q.checkWidening(name)
	}
	choice, err := keyname.InPath(name, prefix, q.isStored).Choose()
	if err != nil || choice == keyname.AsWritten {
		return false, err
	}
	if choice == keyname.Either && !prefix {
		if only, err := q.readsOnlyAsWritten(name); only || err != nil {
			return false, err
		}
	}
	if reads && q.has("at") { // a key that is gone keeps its past under the name that it had
		had, err := q.hasPast()
		return !had, err
	}
	return true, nil
}

// checkWidening refuses the deletion of a tree such as app// if only its short form has keys. An empty variable in
// app/$ENV/ must not delete all of app/, and a client that means app/ must learn that nothing was deleted.
func (q *request) checkWidening(name string) error {
	if found, err := q.isStored(name, true); found || err != nil {
		return err
	}
	short := keyname.Clean(name)
	if found, err := q.isStored(short, true); !found || err != nil {
		return err
	}
	return badRequest("No key begins with %q, and its short form selects more keys. To delete those, write %s",
		q.arg, kvPath+short)
}

// readsOnlyAsWritten tells whether the token may read a key as written, but not its short form. Without stored keys,
// that shows which name a program works with.
func (q *request) readsOnlyAsWritten(name string) (bool, error) {
	short := keyname.Clean(name)
	if short == "" {
		return false, nil
	}
	if resp := q.findKey(short, false); resp.Code != wire.Denied {
		return false, responseError(resp)
	}
	if resp := q.findKey(name, false); resp.Code != wire.Denied {
		return true, responseError(resp)
	}
	return false, nil
}

// isStored tells whether the client can see a key that has an escaped name, or begins with it.
func (q *request) isStored(name string, prefix bool) (bool, error) {
	resp := q.findKey(name, prefix)
	if resp.Code == wire.Denied {
		return false, nil
	}
	if err := responseError(resp); err != nil {
		return false, err
	}
	if prefix {
		return len(resp.Answer.Value.([]string)) > 0, nil
	}
	return resp.Answer.Value.(*catalog.DirEntry) != nil, nil
}

func (q *request) findKey(name string, prefix bool) *wire.Response {
	if q.r.Context().Err() != nil { // a server's quick path does not look at the context
		return admission.Canceled
	}
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: unescaped(name)}}
	if prefix { // the separator shortens the list of a server that does not know First
		read.Query = &catalog.KVKeysQuery{Prefix: unescaped(name), Separator: "/", First: true}
	}
	if q.r.Method == http.MethodGet { // an old state must not decide where a write goes
		read.Consistency = q.level
	} else {
		read.ForWrite = true
	}
	return q.do(&wire.Request{Read: read})
}

// unescaped decodes whole segments of the result of EscapedPath, which cannot fail.
func unescaped(path string) string {
	plain, _ := url.PathUnescape(path)
	return plain
}
