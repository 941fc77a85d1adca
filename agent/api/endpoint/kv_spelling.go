package endpoint

import (
	"net/http"
	"net/url"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	"concord/agent/internal/keyname"
	"concord/agent/wire"
	"concord/catalog"
)

// MeansShortKey tells whether a parsed request for a key such as a//b means the short form of that escaped name.
func (a *API) MeansShortKey(c *call.Call, in *Input, name string) (bool, error) {
	q, reads := &request{Input: in, api: a, call: c}, in.Route.Method == http.MethodGet
	prefix := reads && q.has("keys") || in.Route.Method != http.MethodPut && q.has("recurse")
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
	return BadRequest("No key begins with %q, and its short form selects more keys. To delete those, write %s",
		q.Arg, KVPath+short)
}

// readsOnlyAsWritten tells whether the token may read a key as written, but not its short form. Without stored keys,
// that shows which name a program works with.
func (q *request) readsOnlyAsWritten(name string) (bool, error) {
	short := keyname.Clean(name)
	if short == "" {
		return false, nil
	}
	if resp := q.findKey(short, false); resp.Code != wire.Denied {
		return false, call.ErrorOf(resp)
	}
	if resp := q.findKey(name, false); resp.Code != wire.Denied {
		return true, call.ErrorOf(resp)
	}
	return false, nil
}

// isStored tells whether the client can see a key that has an escaped name, or begins with it.
func (q *request) isStored(name string, prefix bool) (bool, error) {
	resp := q.findKey(name, prefix)
	if resp.Code == wire.Denied {
		return false, nil
	}
	if err := call.ErrorOf(resp); err != nil {
		return false, err
	}
	if prefix {
		return len(resp.Answer.Value.([]string)) > 0, nil
	}
	return resp.Answer.Value.(*catalog.DirEntry) != nil, nil
}

func (q *request) findKey(name string, prefix bool) *wire.Response {
	if q.ctx().Err() != nil { // a server's quick path does not look at the context
		return admission.Canceled
	}
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: Unescaped(name)}}
	if prefix { // the separator shortens the list of a server that does not know First
		read.Query = &catalog.KVKeysQuery{Prefix: Unescaped(name), Separator: "/", First: true}
	}
	if q.Route.Method == http.MethodGet { // an old state must not decide where a write goes
		read.Consistency = q.call.Consistency
	} else {
		read.ForWrite = true
	}
	return q.call.Send(&wire.Request{Read: read})
}

// Unescaped decodes whole segments of the result of EscapedPath, which cannot fail.
func Unescaped(path string) string {
	plain, _ := url.PathUnescape(path)
	return plain
}
