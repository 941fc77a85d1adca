package call

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/google/uuid"

	"concord/agent/wire"
	"concord/catalog"
)

// A client may name a write with an idempotency key, and repeat it at any agent. The handler runs each time. Its write
// gets an ID that is derived from the key, so the leader applies it once, and returns the first result again.

// KeyHeader is the header that has the key, and MaxKeyLength bounds that.
const (
	KeyHeader    = "Idempotency-Key"
	MaxKeyLength = 255
)

// idempotency is the state of a request with a key.
type idempotency struct {
	values []string // of the header
	digest func() [sha256.Size]byte
	nonce  uuid.UUID // of this request
	first  uuid.UUID // the nonce of the request that was applied
	// step numbers the writes of a handler that may need several.
	step int
}

// SetKey gives the call the values of KeyHeader. digest identifies the request, so that a key cannot be reused for
// another. It is called at each write, when the body has been read.
func (c *Call) SetKey(values []string, digest func() [sha256.Size]byte) {
	c.key, c.Meta.Key = &idempotency{values: values, digest: digest, nonce: uuid.New()}, KeyIgnored
}

// HasKey tells whether the call has an idempotency key.
func (c *Call) HasKey() bool { return c.key != nil }

// IgnoreKey makes the next writes go without the key, until restore is called.
func (c *Call) IgnoreKey() (restore func()) {
	key := c.key
	c.key = nil
	return func() { c.key = key }
}

// SetKeyStep numbers the next write of a handler that may need several. Each step is applied once.
func (c *Call) SetKeyStep(step int) {
	if c.key != nil {
		c.key.step = step
	}
}

// NextKeyStep makes the next write a step of its own.
func (c *Call) NextKeyStep() {
	if c.key != nil {
		c.key.step++
	}
}

// keyedWrite is the identity of the request's write.
func (c *Call) keyedWrite() (w wire.Write, ok bool) {
	key := parseKey(c.key.values[0])
	if len(c.key.values) > 1 || key == "" || len(key) > MaxKeyLength || strings.ContainsFunc(key, notASCII) {
		return w, false
	}
	agent := c.agent()
	owner := agent.Token()
	if sharer, ok := agent.(KeySharer); ok && c.Caller.Secret == "" {
		owner = sharer.AnonymousToken()
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", owner, key, c.key.step))
	return wire.Write{ID: wire.WriteID(id[:]), Key: &wire.Key{Digest: c.key.digest(), Nonce: c.key.nonce}}, true
}

// KeySharer is an Agent that may have a default token for clients without one. That token may differ at the agent of a
// retry, so the keys of such clients belong to the anonymous token.
type KeySharer interface {
	// AnonymousToken returns the fingerprint of that token.
	AnonymousToken() string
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

var invalidKey = &wire.Response{Code: wire.Refused, Err: fmt.Sprintf(
	"Invalid %s: send one header with 1 to %d printable ASCII characters, such as a UUID", KeyHeader, MaxKeyLength)}

// noteKeyStatus sets Meta.Key after a write.
func (c *Call) noteKeyStatus(resp *wire.Response) {
	c.key.first = c.key.nonce
	switch {
	case resp.Code == wire.Denied || resp.Result != nil && resp.Result.IsDenial():
		c.Meta.Key = 0
	case len(resp.Nonce) == len(c.key.nonce) && uuid.UUID(resp.Nonce) != c.key.nonce:
		c.key.first = uuid.UUID(resp.Nonce)
		c.Meta.Key = KeyReplayed
	case resp.Code == wire.OK:
		c.Meta.Key = KeyApplied
	case resp.Code != wire.Missing:
		c.Meta.Key = 0
	}
}

// FirstResult returns that of an earlier request with the same key; nil: there is none. It is for handlers that read
// before they write, and would trip over their own earlier write.
func (c *Call) FirstResult() (*catalog.Result, error) {
	if c.key == nil {
		return nil, nil
	}
	resp := c.SendOnce(&wire.Request{})
	if resp.Code == wire.Missing {
		return nil, nil
	}
	return ResultOf(resp)
}

// NewID draws the ID of what the request creates.
func (c *Call) NewID() string {
	if c.key == nil {
		return uuid.NewString()
	}
	return c.key.nonce.String()
}

// CreatedID is the ID that was written, given that of NewID.
func (c *Call) CreatedID(drawn string) string {
	if c.key == nil {
		return drawn
	}
	return c.key.first.String()
}
