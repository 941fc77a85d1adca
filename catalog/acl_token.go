package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Token is a secret with the permissions of its bearer (/v1/acl/token).
type Token struct {
	AccessorID string
	SecretID   string
	// Name need not be unique. A login's token has that of the TokenNameFormat, or else that of its auth method.
	Name        string `json:",omitempty"`
	Description string
	Roles       []Link `json:",omitempty"`
	Grants
	Local          bool      // it is only valid in its own datacenter
	AuthMethod     string    `json:",omitempty"` // empty if the token is not from a login
	ExpirationTime time.Time `json:",omitzero"`
	CreateTime     time.Time
	LastUsedTime   time.Time `json:",omitzero" archive:"-"` // its last use in this datacenter, to within about an hour
	Hash           []byte
	RaftIndex
	Expansion *Expansion `json:"-"` // only in answers that are to have it
}

// AnonymousID is the accessor of the token that requests without a token have.
const AnonymousID = "00000000-0000-0000-0000-000000000002"

func (t *Token) Fields(c *field.Coder) {
	c.String(&t.AccessorID)
	c.String(&t.SecretID)
	c.String(&t.Description)
	field.List(c, &t.Roles, field.Value)
	c.Record(&t.Grants)
	c.Bool(&t.Local)
	c.String(&t.AuthMethod)
	describeTime(c, &t.ExpirationTime)
	describeTime(c, &t.CreateTime)
	t.indexes(c)
	if c.On(field.Wire) {
		c.Bytes(&t.Hash)
		c.Rare()
		field.Optional(c, &t.Expansion)
	}
	c.Since(sinceConsul2)
	c.String(&t.Name)
	if c.On(field.Wire) {
		c.Since(kindUseTokens)
		describeTime(c, &t.LastUsedTime)
	}
}

// Empty tells that the token gives no permissions.
func (t *Token) Empty() bool {
	return len(t.Roles)+len(t.Policies)+len(t.ServiceIdentities)+len(t.NodeIdentities)+len(t.TemplatedPolicies) == 0
}

// WriteToken creates a token, or replaces one except for its secret.
type WriteToken struct {
	Token  Token
	Create bool
}

func (w *WriteToken) Fields(c *field.Coder) {
	c.Record(&w.Token)
	c.Bool(&w.Create)
}

// reserved begins the identifiers that only the program gives.
const reserved = "00000000-0000-0000-0000-0000000000"

func (w *WriteToken) validate() error {
	if err := validateUUID(w.Token.AccessorID); err != nil && w.Create {
		return errors.New("Invalid Token: AccessorID - not a valid UUID")
	} else if err != nil {
		return errors.New("AccessorID is not a valid UUID")
	}
	return nil
}

func (w *WriteToken) prepare() error {
	t := &w.Token
	t.LastUsedTime = time.Time{} // clients write back what they have read
	if t.SecretID == Hidden && !w.Create {
		t.SecretID = "" // An update without a secret keeps the stored one.
	}
	if t.dropLoginName(); w.Create {
		for _, id := range []struct{ what, value string }{{"AccessorID", t.AccessorID}, {"SecretID", t.SecretID}} {
			if validateUUID(id.value) != nil {
				return fmt.Errorf("Invalid Token: %s - not a valid UUID", id.what)
			}
			if strings.HasPrefix(id.value, reserved) {
				return fmt.Errorf("Invalid Token: %s - UUIDs with the prefix %q are reserved", id.what, reserved)
			}
		}
		if t.AuthMethod != "" {
			return errors.New("AuthMethod field is disallowed outside of login")
		}
		if err := t.checkTime(); err != nil {
			return err
		}
	}
	for _, s := range t.ServiceIdentities {
		if t.Local && len(s.Datacenters) > 0 {
			return fmt.Errorf("Service identity %q cannot specify a list of datacenters on a local token", s.ServiceName)
		}
	}
	if len(t.Roles) > maxGrants {
		return fmt.Errorf("a token may have %d roles", maxGrants)
	}
	return t.Grants.prepare("token")
}

func (t *Token) checkTime() error {
	switch left := t.ExpirationTime.Sub(t.CreateTime); {
	case t.ExpirationTime.IsZero():
		return nil
	case left < 0:
		return errors.New("ExpirationTime cannot be before CreateTime")
	case left < MinTokenTTL:
		return fmt.Errorf("ExpirationTime cannot be less than %v in the future (was %v)", MinTokenTTL, left)
	}
	return nil
}

func (w *WriteToken) home() Home {
	switch {
	case w.Token.Local:
		return HomeHere
	case w.Create:
		return HomePrimary
	}
	return HomeOfToken
}

func (w *WriteToken) subject(string) *TokensQuery { return &TokensQuery{Accessor: w.Token.AccessorID} }

func (w *WriteToken) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (w *WriteToken) apply(a *applier) Result {
	t := w.Token
	old := a.token(t.AccessorID)
	if err := w.refusal(a, &t, old); err != nil {
		return Result{Err: err.Error()}
	}
	var err error
	if t.Roles, err = a.links(t.Roles, tableRoleNames, "role", a.roleName); err == nil {
		err = t.Grants.settle(a)
	}
	if err != nil {
		return Result{Err: err.Error()}
	}
	a.putToken(&t, old)
	return a.writtenRecord([]*Token{a.shownToken(&t).withLoginName()})
}

// refusal tells why the token cannot be written over an old one, and takes over what no one may change.
func (w *WriteToken) refusal(a *applier, t, old *Token) error {
	if w.Create {
		if old != nil || a.tokenBySecret(Fingerprint(t.AccessorID)) != nil {
			return errors.New("Invalid Token: AccessorID is already in use")
		}
		if a.tokenBySecret(Fingerprint(t.SecretID)) != nil || a.token(t.SecretID) != nil {
			return errors.New("Invalid Token: SecretID is already in use")
		}
		return nil
	}
	switch {
	case old == nil:
		return fmt.Errorf("Cannot find token %q", t.AccessorID)
	case t.SecretID != "" && t.SecretID != old.SecretID:
		return errors.New("Changing a token's SecretID is not permitted")
	case t.Local != old.Local:
		return fmt.Errorf("Cannot toggle local mode of %s", t.AccessorID)
	case t.AuthMethod != "" && t.AuthMethod != old.AuthMethod:
		return fmt.Errorf("Cannot change AuthMethod of %s", t.AccessorID)
	case !t.ExpirationTime.IsZero() && !t.ExpirationTime.Equal(old.ExpirationTime):
		return fmt.Errorf("Cannot change expiration time of %s", t.AccessorID)
	}
	t.SecretID, t.AuthMethod, t.ExpirationTime, t.CreateTime = old.SecretID, old.AuthMethod, old.ExpirationTime,
		old.CreateTime
	return nil
}

// putToken writes a token. old is the one before, or nil.
func (a *applier) putToken(t, old *Token) {
	t.Hash, t.RaftIndex = nil, a.now()
	t.Roles, t.Policies = unnamed(t.Roles), unnamed(t.Policies)
	if old != nil {
		t.CreateIndex = old.CreateIndex
		if sameBody(encode(t), encode(old)) {
			t.RaftIndex = old.RaftIndex
			return
		}
		if t.SecretID != old.SecretID { // the primary datacenter has made the token again
			a.deleteToken(old)
			old = nil
		}
	}
	a.noteToken(t.AccessorID, old, true)
	primary := key(tableTokens, strings.ToLower(t.AccessorID))
	a.setRecord(primary, t)
	a.set(key(tableTokenSecrets, Fingerprint(t.SecretID)), primary)
	a.touchToken(t)
}

func (a *applier) touchToken(t *Token) {
	a.touch(Topic{Kind: TopicTokens})
	a.touch(topicToken(Fingerprint(t.SecretID)))
}

func topicToken(fingerprint string) Topic { return Topic{Kind: TopicToken, Name: fingerprint} }

func (a *applier) deleteToken(t *Token) {
	primary := key(tableTokens, strings.ToLower(t.AccessorID))
	a.noteToken(t.AccessorID, t, false)
	a.delete(primary)
	if !a.lastUse(t).IsZero() {
		a.delete(useKey(t))
	}
	a.dropName(tableTokenSecrets, Fingerprint(t.SecretID), primary)
	a.markRevoked(Fingerprint(t.SecretID))
	a.touchToken(t)
	a.retire(topicToken(Fingerprint(t.SecretID)))
}

func (t *Token) restore(a *applier) (refusal string) {
	if err := validateUUID(t.AccessorID); err != nil && t.AccessorID != AnonymousID {
		return "a token's AccessorID is not a valid UUID"
	}
	a.putToken(t, nil)
	if t.AccessorID != AnonymousID && find[aclStart](&a.reader, aclStartKey) == nil {
		a.setRecord(aclStartKey, &aclStart{RaftIndex: a.now()}) // nobody may bootstrap the ACLs of a restored cluster
	}
	return ""
}

// DeleteToken removes a token, if it is there.
type DeleteToken struct{ AccessorID string }

func (d *DeleteToken) Fields(c *field.Coder) { c.String(&d.AccessorID) }

func (*DeleteToken) validate() error { return nil }

func (d *DeleteToken) prepare() error {
	if d.AccessorID == AnonymousID {
		return errors.New("Delete operation not permitted on the anonymous token")
	}
	return nil
}

var errOwnToken = errors.New("Deletion of the request's authorization token is not permitted")

func (*DeleteToken) home() Home                    { return HomeOfToken }
func (d *DeleteToken) subject(string) *TokensQuery { return &TokensQuery{Accessor: d.AccessorID} }

func (d *DeleteToken) permit(_ *applier, by *Rights) error {
	if err := by.Need(acl.ACL, acl.Write, ""); err != nil {
		return err
	}
	if strings.EqualFold(d.AccessorID, by.Accessor) {
		return errOwnToken
	}
	return nil
}

func (d *DeleteToken) apply(a *applier) Result {
	t := a.token(d.AccessorID)
	if t != nil {
		a.deleteToken(t)
	}
	return Result{OK: t != nil}
}

// EndTokens removes tokens that have expired.
type EndTokens struct {
	Accessors []string
	// ExpiredBy, unless it is zero, spares the tokens that expire later. A new token may have taken an accessor ID.
	ExpiredBy time.Time
}

func (e *EndTokens) Fields(c *field.Coder) {
	c.Strings(&e.Accessors)
	c.Since(SinceReplacements)
	describeTime(c, &e.ExpiredBy)
}

func (*EndTokens) validate() error                     { return nil }
func (*EndTokens) prepare() error                      { return nil }
func (*EndTokens) home() Home                          { return HomeHere }
func (*EndTokens) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (e *EndTokens) apply(a *applier) Result {
	for _, id := range e.Accessors {
		t := a.token(id)
		if t != nil && !t.ExpirationTime.IsZero() && (e.ExpiredBy.IsZero() || !t.ExpirationTime.After(e.ExpiredBy)) {
			a.deleteToken(t)
		}
	}
	return Result{OK: true}
}

// TokensQuery lists tokens: []*Token. At most one field is set; without any it lists all.
type TokensQuery struct {
	Accessor    string // one token
	Secret      string // one token, by the Fingerprint of its secret. The secret is enough to read it.
	Policy      string // ID: those that it is granted to
	Role        string // ID
	ServiceName string // of an identity
	AuthMethod  string
	Expiring    bool // those that expire
	Expanded    bool // with what they grant
	Used        bool // with LastUsedTime, whose changes wake no watcher
	Global      bool // those that are not local
}

func (q *TokensQuery) Fields(c *field.Coder) {
	for _, s := range []*string{&q.Accessor, &q.Secret, &q.Policy, &q.Role, &q.ServiceName, &q.AuthMethod} {
		c.String(s)
	}
	c.Bool(&q.Expiring)
	c.Bool(&q.Expanded)
	c.Rare()
	c.Bool(&q.Used)
	c.Rare()
	c.Bool(&q.Global)
}

func (*TokensQuery) topics() []Topic {
	return []Topic{{Kind: TopicTokens}, {Kind: TopicPolicies}, {Kind: TopicRoles}}
}

func (q *TokensQuery) effort() Effort {
	if q.Accessor+q.Secret != "" && !q.Expanded {
		return Light
	}
	return Heavy
}

// redact hides the secrets from clients that may only read.
func (q *TokensQuery) redact(s *redactor, value any) any {
	list := slices.Clone(value.([]*Token))
	for i, t := range list {
		list[i] = t.AtHome().withLoginName()
	}
	if q.Secret != "" && len(list) == 1 && list[0].AccessorID == s.Accessor {
		return list
	}
	if s.demand(nil, acl.ACL, acl.Read, ""); s.Allows(acl.ACL, acl.Write, "") {
		return list
	}
	hidden := make([]*Token, len(list))
	for i, t := range list {
		copied := *t
		copied.SecretID = Hidden
		hidden[i] = &copied
	}
	return hidden
}

// Hidden stands for a secret that a client may not see.
const Hidden = "<hidden>"

func (q *TokensQuery) run(r *reader) Answer {
	list, used := []*Token{}, q.Used && r.recordsUses()
	policyName, roleName := remembered(r.policyName), remembered(r.roleName)
	take := func(t *Token) {
		// Names cost more than the token, and may be gone.
		if t == nil || !q.wants(t) || !q.wants(t.shown(policyName, roleName)) {
			return
		}
		if list = append(list, t); q.Expanded {
			t.Expansion = r.expand(t)
		}
		if used {
			t.LastUsedTime = r.lastUse(t)
		}
	}
	switch {
	case q.Accessor != "":
		take(r.token(q.Accessor))
	case q.Secret != "":
		take(r.tokenBySecret(q.Secret))
	default:
		eachRecord(r, key(tableTokens), take)
	}
	return r.answer(q, list)
}

func (q *TokensQuery) wants(t *Token) bool {
	switch {
	case q.Policy != "":
		return hasLink(t.Policies, q.Policy)
	case q.Role != "":
		return hasLink(t.Roles, q.Role)
	case q.ServiceName != "":
		return slices.ContainsFunc(t.ServiceIdentities,
			func(s ServiceIdentity) bool { return s.ServiceName == q.ServiceName }) ||
			slices.ContainsFunc(t.TemplatedPolicies, func(p TemplatedPolicy) bool {
				return p.TemplateName == acl.ServiceTemplate && p.name() == q.ServiceName
			})
	case q.AuthMethod != "":
		return t.AuthMethod == q.AuthMethod
	case q.Global:
		return !t.Local
	}
	return !q.Expiring || !t.ExpirationTime.IsZero()
}

// shownToken completes a token for the API.
func (r *reader) shownToken(t *Token) *Token { return t.shown(r.policyName, r.roleName) }

// nameFinder returns the name of the policy or role with an ID, and whether that exists.
type nameFinder = func(id string) (string, bool)

// remembered reads each record once, because many tokens link to the same ones.
func remembered(find nameFinder) nameFinder {
	names := map[string]string{}
	return func(id string) (name string, exists bool) {
		if name, exists = names[id]; !exists {
			if name, exists = find(id); exists {
				names[id] = name
			}
		}
		return name, exists
	}
}

func (t *Token) shown(policyName, roleName nameFinder) *Token {
	public := *t
	public.SecretID = "" // clients that may not see it could guess at a short one by the hash
	t.Hash = hash(&public)
	t.Policies, t.Roles = named(t.Policies, policyName), named(t.Roles, roleName)
	return t
}

// token returns the token with an accessor, nil if there is none.
func (r *reader) token(accessor string) *Token {
	return find[Token](r, key(tableTokens, strings.ToLower(accessor)))
}

func (r *reader) tokenBySecret(fingerprint string) *Token {
	if primary, ok := r.get(key(tableTokenSecrets, fingerprint)); ok {
		return find[Token](r, slices.Clone(primary))
	}
	return nil
}
