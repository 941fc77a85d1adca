package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// AuthMethod says whose proofs of identity a client can exchange for a token (/v1/acl/auth-method).
type AuthMethod struct {
	Name            string
	Type            string
	DisplayName     string   `json:",omitempty"`
	Description     string   `json:",omitempty"`
	MaxTokenTTL     TTL      `json:",omitempty"`
	TokenLocality   string   `json:",omitempty"`
	TokenNameFormat string   `json:",omitempty"` // a template for the names and descriptions of tokens
	Config          Settings `json:",omitempty"`
	RaftIndex
}

// Settings are those of an auth method, as a JSON object. Package agent/node/login reads them.
type Settings string

// UnmarshalJSON takes the text as it is.
func (s *Settings) UnmarshalJSON(p []byte) error {
	if *s = Settings(p); *s == "null" {
		*s = ""
	}
	return nil
}

// MarshalJSON writes the text, or null if another release wrote something else.
func (s Settings) MarshalJSON() ([]byte, error) {
	if !json.Valid([]byte(s)) {
		return []byte("null"), nil
	}
	return []byte(s), nil
}

// TTL is a duration that JSON writes as "1h0m0s". It reads that, or a number of nanoseconds.
type TTL time.Duration

// MarshalJSON writes the duration as text.
func (t TTL) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(t).String()) }

// UnmarshalJSON reads text or nanoseconds.
func (t *TTL) UnmarshalJSON(p []byte) error {
	var text string
	if json.Unmarshal(p, &text) != nil {
		return json.Unmarshal(p, (*time.Duration)(t))
	}
	if string(p) == "null" {
		return nil
	}
	v, err := time.ParseDuration(text)
	*t = TTL(v)
	return err
}

func (m *AuthMethod) Fields(c *field.Coder) {
	for _, s := range []*string{&m.Name, &m.Type, &m.DisplayName, &m.Description, &m.TokenLocality, &m.TokenNameFormat} {
		c.String(s)
	}
	c.Int64((*int64)(&m.MaxTokenTTL))
	c.String((*string)(&m.Config))
	m.indexes(c)
}

// Global tells whether the tokens are valid in all datacenters.
func (m *AuthMethod) Global() bool { return m.TokenLocality == "global" }

// WriteAuthMethod creates an auth method, or replaces the one with that name.
type WriteAuthMethod struct{ Method AuthMethod }

func (w *WriteAuthMethod) Fields(c *field.Coder) {
	c.Record(&w.Method)
	needsSince(c, sinceConsul2, w.Method.isYounger())
}

// isYounger tells that earlier releases could not log anybody in with the settings, and would show their key.
func (m *AuthMethod) isYounger() bool {
	all := m.Config.options()
	return all.has(keyPath[0]) || all.has("OIDCClientUsePKCE")
}

var (
	errNoMethodName = errors.New("Invalid Auth Method: no Name is set")
	errMethodConfig = errors.New("Invalid Auth Method: Config is no JSON object")
	methodName      = regexp.MustCompile(`^[A-Za-z0-9\-_]{1,128}$`)
)

func (w *WriteAuthMethod) validate() error {
	switch m := &w.Method; {
	case m.Name == "":
		return errNoMethodName
	case m.Config != "" && !json.Valid([]byte(m.Config)):
		return errMethodConfig
	}
	return nil
}

// MinTokenTTL is the shortest life of a token.
const MinTokenTTL = time.Minute

func (w *WriteAuthMethod) prepare() error {
	m := &w.Method
	switch {
	case !methodName.MatchString(m.Name):
		return errors.New("Invalid Auth Method: invalid Name. Only alphanumeric characters, '-' and '_' are allowed")
	case m.MaxTokenTTL != 0 && m.MaxTokenTTL < TTL(MinTokenTTL):
		return fmt.Errorf("MaxTokenTTL %s cannot be less than %s", time.Duration(m.MaxTokenTTL), MinTokenTTL)
	case m.TokenLocality != "" && m.TokenLocality != "local" && m.TokenLocality != "global":
		return errors.New("Invalid Auth Method: TokenLocality should be one of 'local' or 'global'")
	}
	return nil
}

func (*WriteAuthMethod) home() Home { return HomeHere }

func (*WriteAuthMethod) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (w *WriteAuthMethod) apply(a *applier) Result {
	m := w.Method
	old := a.authMethod(m.Name)
	if old != nil && old.Type != m.Type {
		return Result{Err: "the Type field of an Auth Method is immutable"}
	}
	if err := m.keepKey(old); err != nil {
		return Result{Err: err.Error()}
	}
	a.putAuthMethod(&m, old)
	return a.writtenRecord([]*AuthMethod{m.shown(true)})
}

func (a *applier) putAuthMethod(m, old *AuthMethod) {
	m.RaftIndex = a.now()
	if old != nil {
		m.Name, m.CreateIndex = old.Name, old.CreateIndex
		if sameBody(encode(m), encode(old)) {
			m.RaftIndex = old.RaftIndex
			return
		}
	}
	a.noteAuthMethod(m.Name, old, true)
	a.setRecord(authMethodKey(m.Name), m)
	a.touch(Topic{Kind: TopicAuthMethods})
}

func (m *AuthMethod) restore(a *applier) (refusal string) {
	if err := (&WriteAuthMethod{*m}).validate(); err != nil {
		return err.Error()
	}
	a.putAuthMethod(m, nil)
	return ""
}

// DeleteAuthMethod removes an auth method, if it is there, with its binding rules and the tokens that it made.
type DeleteAuthMethod struct {
	Name string
	// LocalOnly spares global tokens. The leader sets it where those are replicas, and so come from an auth method of
	// the primary datacenter.
	LocalOnly bool
}

func (d *DeleteAuthMethod) Fields(c *field.Coder) {
	c.String(&d.Name)
	c.Since(SinceLocalOnly)
	c.Bool(&d.LocalOnly)
}

func (*DeleteAuthMethod) validate() error                     { return nil }
func (*DeleteAuthMethod) prepare() error                      { return nil }
func (*DeleteAuthMethod) home() Home                          { return HomeHere }
func (*DeleteAuthMethod) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (d *DeleteAuthMethod) apply(a *applier) Result {
	m := a.authMethod(d.Name)
	if m == nil {
		return Result{}
	}
	for _, b := range a.bindingRules(m.Name) {
		a.deleteBindingRule(b)
	}
	for _, record := range a.values(key(tableTokens)) {
		if t := read[Token](&a.reader, record); t != nil && t.AuthMethod == m.Name && (t.Local || !d.LocalOnly) {
			a.deleteToken(t)
		}
	}
	a.noteAuthMethod(m.Name, m, false)
	a.delete(authMethodKey(m.Name))
	a.touch(Topic{Kind: TopicAuthMethods})
	return Result{OK: true}
}

// AuthMethodsQuery lists auth methods by name: []*AuthMethod. With a Name it is that one at most.
type AuthMethodsQuery struct {
	Name string
	// Change tells that the client wants to change something. It needs the permission for that even to learn that its
	// change makes no sense.
	Change bool
}

func (q *AuthMethodsQuery) Fields(c *field.Coder) {
	c.String(&q.Name)
	c.Bool(&q.Change)
}

func (*AuthMethodsQuery) topics() []Topic { return []Topic{{Kind: TopicAuthMethods}} }
func (*AuthMethodsQuery) effort() Effort  { return Kept }

// redact hides the keys in configurations, and the passwords from clients that may only read.
func (q *AuthMethodsQuery) redact(s *redactor, value any) any {
	writes := s.Allows(acl.ACL, acl.Write, "")
	if !writes {
		s.demand(nil, acl.ACL, accessTo(q.Change), "")
	}
	list := slices.Clone(value.([]*AuthMethod))
	for i, m := range list {
		list[i] = m.shown(writes)
	}
	return list
}

func accessTo(change bool) acl.Access {
	if change {
		return acl.Write
	}
	return acl.Read
}

func (q *AuthMethodsQuery) run(r *reader) Answer {
	list := []*AuthMethod{}
	if q.Name != "" {
		if m := r.authMethod(q.Name); m != nil {
			list = append(list, m)
		}
		return r.answer(q, list)
	}
	return r.answer(q, allRecords[AuthMethod](r, key(tableAuthMethods)))
}

func authMethodKey(name string) []byte { return key(tableAuthMethods, strings.ToLower(name)) }

// authMethod returns the auth method with a name, nil if there is none.
func (r *reader) authMethod(name string) *AuthMethod { return find[AuthMethod](r, authMethodKey(name)) }
