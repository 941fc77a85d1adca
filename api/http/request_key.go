package httpapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"

	"github.com/google/uuid"

	"concord/catalog"
	"concord/wire"
)

// A client may name a write with an idempotency key, and repeat it at any agent. The handler runs each time. Its write
// gets an ID that is derived from the key, so the leader applies it once, and returns the first result again.

const (
	keyHeader = "Idempotency-Key"
	// keyStatusHeader tells what came of the key: ignored, applied or replayed.
	keyStatusHeader = "Idempotency-Status"
	maxKeyLength    = 255
)

// idempotency is the state of a request with a key.
type idempotency struct {
	values []string  // of the header
	body   hash.Hash // of all that the handler has read
	nonce  uuid.UUID // of this request
	first  uuid.UUID // the nonce of the request that was applied
	// step numbers the writes of a handler that may need several.
	step int
}

// noteKey prepares a request that may change something.
func (q *request) noteKey() {
	values := q.r.Header[keyHeader]
	if values == nil || q.r.Method == http.MethodGet {
		return
	}
	q.key = &idempotency{values: values, body: sha256.New(), nonce: uuid.New()}
	q.w.Header().Set(keyStatusHeader, "ignored")
	q.r.Body = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(q.r.Body, q.key.body), q.r.Body}
}

// keyedWrite is the identity of the request's write.
func (q *request) keyedWrite() (w wire.Write, ok bool) {
	key := parseKey(q.key.values[0])
	if len(q.key.values) > 1 || key == "" || len(key) > maxKeyLength || strings.ContainsFunc(key, notASCII) {
		return w, false
	}
	params := maps.Clone(q.params)
	params.Del("token")
	digest := sha256.Sum256(q.key.body.Sum(fmt.Appendf(nil, "%q %q %q ", q.r.Method, q.r.URL.Path, params.Encode())))
	idOf := func(token string) wire.WriteID {
		id := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", token, key, q.key.step))
		return wire.WriteID(id[:])
	}
	agent := q.agent()
	w = wire.Write{ID: idOf(agent.Token()), Key: &wire.Key{Digest: digest, Nonce: q.key.nonce}}
	if sharer, ok := agent.(KeySharer); ok && q.secret() == "" {
		if owner, other := sharer.KeyOwners(q.r.Context()); owner != other {
			w.ID, w.OtherID = idOf(owner), idOf(other)
		}
	}
	return w, true
}

// KeySharer is an Agent that may have a default token for clients without one.
type KeySharer interface {
	// KeyOwners returns the fingerprint of the token to which the keys of such a client belong, and of the one to which
	// another agent may have given them.
	KeyOwners(ctx context.Context) (owner, other string)
}

// keyItem is a string with parameters (RFC 8941, 3.3), which the IETF draft prescribes. A comma after it begins the
// next member of a list.
var keyItem = regexp.MustCompile(`^"((?:[^"\\]|\\["\\])*)"` +
	`(?:; *[a-z*][a-z0-9_.*-]*(?:=(?:"(?:[^"\\]|\\["\\])*"|[^",; ]+))?)*([ \t]*,|$)`)

var unescapeKey = strings.NewReplacer(`\\`, `\`, `\"`, `"`)

// parseKey returns the key in a header; empty: a proxy has joined two headers. Most clients send no quotes, and then a
// comma may be part of the key, unless the key is repeated after it.
func parseKey(value string) string {
	if m := keyItem.FindStringSubmatch(value); m != nil {
		if m[2] != "" {
			return ""
		}
		return unescapeKey.Replace(m[1])
	}
	if first, second, _ := strings.Cut(value, ","); first == strings.TrimSpace(second) {
		return ""
	}
	if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' { // the client has escaped nothing
		return value[1 : len(value)-1]
	}
	return value
}

func notASCII(r rune) bool { return r < ' ' || r > '~' }

// doOnce is do for a write. An empty request only asks for the first result.
func (q *request) doOnce(req *wire.Request) *wire.Response {
	resp := q.doKeyed(req)
	q.trail.noteResult(resp.Result)
	return resp
}

// doKeyed gives a write the ID of its idempotency key, if it has one.
func (q *request) doKeyed(req *wire.Request) *wire.Response {
	if q.key == nil {
		return q.do(req)
	}
	var ok bool
	if req.Write, ok = q.keyedWrite(); !ok {
		return &wire.Response{Code: wire.Refused, Err: fmt.Sprintf(
			"Invalid %s: send one header with 1 to %d printable ASCII characters, such as a UUID", keyHeader, maxKeyLength)}
	}
	resp := q.do(req)
	q.key.first = q.key.nonce
	switch h := q.w.Header(); {
	case resp.Code == wire.Denied || resp.Result != nil && resp.Result.IsDenial():
		h.Del(keyStatusHeader)
	case len(resp.Nonce) == len(q.key.nonce) && uuid.UUID(resp.Nonce) != q.key.nonce:
		q.key.first = uuid.UUID(resp.Nonce)
		h.Set(keyStatusHeader, "replayed")
	case resp.Code == wire.OK:
		h.Set(keyStatusHeader, "applied")
	case resp.Code != wire.Missing:
		h.Del(keyStatusHeader)
	}
	return resp
}

// firstResult returns that of an earlier request with the same key; nil: there is none. It is for handlers that read
// before they write, and would trip over their own earlier write.
func (q *request) firstResult() (*catalog.Result, error) {
	if q.key == nil {
		return nil, nil
	}
	resp := q.doOnce(&wire.Request{})
	if resp.Code == wire.Missing {
		return nil, nil
	}
	return resultOf(resp)
}

// nothingToDelete is the step of an edit of intentions that ends although its condition fails.
const nothingToDelete = -1

// writeEdit is write for an edit of intentions.
func (q *request) writeEdit(c catalog.Command, deletesNothing bool) (*catalog.Result, error) {
	if q.key != nil && deletesNothing {
		q.key.step = nothingToDelete
	}
	return q.write(c)
}

// editedBefore tells whether an earlier request with the same key has edited intentions. Each check-and-set that lost
// against another client was a step of its own. If there was no other, it leaves step at the next one.
func (q *request) editedBefore() (bool, error) {
	if q.key == nil {
		return false, nil
	}
	defer func(asked string) { q.dc = asked }(q.dc)
	q.dc = ""
	q.inDatacenter(q.s.cfg.PrimaryDatacenter)
	for step := nothingToDelete; ; step++ {
		q.key.step = step
		result, err := q.firstResult()
		switch {
		case err != nil || result != nil && (result.OK || step == nothingToDelete):
			return err == nil, err
		case result == nil && step != nothingToDelete:
			return false, nil
		}
	}
}

// newID draws the ID of what the request creates.
func (q *request) newID() string {
	if q.key == nil {
		return uuid.NewString()
	}
	return q.key.nonce.String()
}

// createdID is the ID that was written, given that of newID.
func (q *request) createdID(drawn string) string {
	if q.key == nil {
		return drawn
	}
	return q.key.first.String()
}
