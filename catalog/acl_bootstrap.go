package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// aclStart is a record that says when the cluster got its first management token.
type aclStart struct {
	RaftIndex
	// Initial are the fingerprints of the initial management tokens that the cluster has had. Leaders do not propose
	// them again. No command may depend on them, because old states lack them.
	Initial []string
}

func (s *aclStart) Fields(c *field.Coder) {
	c.Rare()
	c.Strings(&s.Initial)
}

var aclStartKey = key(tableConfig, "acl-bootstrap")

// ClosesBootstrap tells whether the row with a key says that nobody can bootstrap the ACLs any more.
func ClosesBootstrap(k []byte) bool { return slices.Equal(k, aclStartKey) }

// StartACL writes the policies and tokens that each cluster with ACLs has, as far as they are missing. The leader
// proposes it.
type StartACL struct {
	Policies []Policy
	Tokens   []Token
	// Closed tells that one of the tokens may manage ACLs. Then nobody can bootstrap them.
	Closed bool
}

func (s *StartACL) Fields(c *field.Coder) {
	field.List(c, &s.Policies, field.Value)
	field.List(c, &s.Tokens, field.Value)
	c.Bool(&s.Closed)
}

var errLeaderOnly = errors.New("only the leader may do that")

func (*StartACL) validate() error                { return nil }
func (*StartACL) prepare() error                 { return errLeaderOnly }
func (*StartACL) home() Home                     { return HomeHere }
func (*StartACL) permit(*applier, *Rights) error { return errLeaderOnly }

func (s *StartACL) apply(a *applier) Result {
	for i := range s.Policies {
		p := &s.Policies[i]
		if old := a.policy(p.ID); old == nil || old.Rules != p.Rules {
			if old != nil {
				p.Name = old.Name // it may have been renamed
			}
			a.putPolicy(p, old)
		}
	}
	for i := range s.Tokens {
		t := &s.Tokens[i]
		if a.tokenBySecret(Fingerprint(t.SecretID)) != nil || a.token(t.AccessorID) != nil {
			continue
		}
		a.putToken(t, nil)
	}
	if s.Closed {
		s.record(a)
	}
	return Result{OK: true}
}

// record closes the bootstrap, and notes the initial management tokens.
func (s *StartACL) record(a *applier) {
	start := find[aclStart](&a.reader, aclStartKey)
	if start == nil {
		start = &aclStart{RaftIndex: a.now()}
		a.touch(Topic{Kind: TopicTokens})
	}
	for _, t := range s.Tokens {
		if id := Fingerprint(t.SecretID); t.SecretID != AnonymousSecret && !slices.Contains(start.Initial, id) {
			start.Initial = append(start.Initial, id)
			a.touch(Topic{Kind: TopicTokens})
		}
	}
	a.setRecord(aclStartKey, start)
}

// InitialTokensQuery lists the fingerprints of the initial management tokens that the cluster has had, deleted ones
// too: []string. Only leaders ask it, and they do not wait for changes.
type InitialTokensQuery struct{}

func (*InitialTokensQuery) Fields(*field.Coder)           {}
func (*InitialTokensQuery) topics() []Topic               { return []Topic{{Kind: TopicTokens}} }
func (*InitialTokensQuery) effort() Effort                { return Light }
func (*InitialTokensQuery) redact(s *redactor, v any) any { return s.demand(v, acl.ACL, acl.Write, "") }

func (q *InitialTokensQuery) run(r *reader) Answer { return r.answer(q, r.initialTokens()) }

func (r *reader) initialTokens() []string {
	return cmp.Or(find[aclStart](r, aclStartKey), &aclStart{}).Initial
}

// BootstrapACL writes the first token that may do everything. That is possible once in the life of a cluster. To do it
// again, an operator writes the index at which it was done last into a file of the leader, which is Reset.
type BootstrapACL struct {
	Token Token
	Reset uint64
}

func (b *BootstrapACL) Fields(c *field.Coder) {
	c.Record(&b.Token)
	c.Uint64(&b.Reset)
}

func (b *BootstrapACL) validate() error {
	if validateUUID(b.Token.AccessorID) != nil {
		return errors.New("AccessorID is not a valid UUID")
	}
	return nil
}

func (*BootstrapACL) prepare() error                 { return nil }
func (*BootstrapACL) home() Home                     { return HomePrimaryOnly }
func (*BootstrapACL) permit(*applier, *Rights) error { return nil } // nobody can have a token yet

func (b *BootstrapACL) apply(a *applier) Result {
	if done := find[aclStart](&a.reader, aclStartKey); done != nil && done.ModifyIndex != b.Reset {
		if b.Reset != 0 {
			return Result{Err: fmt.Sprintf("Invalid bootstrap reset index (specified %d, reset index: %d)",
				b.Reset, done.ModifyIndex)}
		}
		return Result{Denied: true, Err: fmt.Sprintf("Permission denied: ACL bootstrap no longer allowed (reset index: %d)",
			done.ModifyIndex)}
	}
	t := b.Token
	switch {
	case validateUUID(t.SecretID) != nil:
		return Result{Err: "uuid string is wrong length"}
	case strings.HasPrefix(t.SecretID, reserved) || a.tokenBySecret(Fingerprint(t.SecretID)) != nil:
		return Result{Err: "Provided token cannot be used because a token with that secret already exists."}
	case a.format >= SinceReplacements && a.token(t.AccessorID) != nil: // its secret would become a management token
		return Result{Err: "Invalid Token: AccessorID is already in use"}
	}
	t.Grants = Grants{Policies: []Link{{ID: acl.ManagementID}}}
	a.putToken(&t, nil)
	a.setRecord(aclStartKey, &aclStart{a.now(), a.initialTokens()})
	return a.writtenRecord([]*Token{a.shownToken(&t)})
}
