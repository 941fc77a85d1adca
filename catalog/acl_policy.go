package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Policy is a set of rules with a name (/v1/acl/policy).
type Policy struct {
	ID          string
	Name        string
	Description string
	Rules       string   // as people write them (catalog/acl/policy)
	Datacenters []string `json:",omitempty"` // empty: all
	Hash        []byte
	// Compiled is what Rules means. It is in the record, so that all servers agree on it, whatever their releases.
	Compiled *acl.Rules `json:"-"`
	RaftIndex
}

func (p *Policy) names(c *field.Coder) {
	c.String(&p.ID)
	c.String(&p.Name)
}

func (p *Policy) Fields(c *field.Coder) {
	p.names(c)
	c.String(&p.Description)
	c.String(&p.Rules)
	c.Strings(&p.Datacenters)
	if p.Compiled == nil && !c.Reading() {
		p.Compiled = acl.NewRules()
	}
	field.Ref(c, &p.Compiled)
	p.indexes(c)
	if c.On(field.Wire) {
		c.Bytes(&p.Hash)
	}
}

// WritePolicy creates a policy, or replaces one.
type WritePolicy struct {
	Policy Policy
	Create bool
}

func (w *WritePolicy) Fields(c *field.Coder) {
	c.Record(&w.Policy)
	c.Bool(&w.Create)
}

var (
	policyName = regexp.MustCompile(`^[A-Za-z0-9\-_]+(/[A-Za-z0-9\-_]*)?$`)
	errNoID    = errors.New("the record needs an ID")
)

// maxPolicyName is how long the name of a policy may be.
const maxPolicyName = 128

// IsPolicyName tells whether a policy can have a name.
func IsPolicyName(name string) bool {
	return len(name) <= maxPolicyName && policyName.MatchString(name)
}

func (w *WritePolicy) validate() error {
	if validateUUID(w.Policy.ID) != nil {
		return errNoID
	}
	return nil
}

func (w *WritePolicy) prepare() error {
	p := &w.Policy
	builtin := strings.HasPrefix(p.ID, reserved)
	switch {
	case p.Name == "":
		return errors.New("Invalid Policy: no Name is set")
	case !builtin && (strings.HasPrefix(p.Name, "/") || strings.HasPrefix(p.Name, "builtin/")):
		return errors.New("Invalid Policy: invalid Name. Names cannot be prefixed with '/' or 'builtin/'")
	case len(p.Name) > maxPolicyName:
		return errors.New("Invalid Policy: invalid Name. Length must be greater than 0 and less than 128")
	case !policyName.MatchString(p.Name):
		return errors.New("Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed")
	}
	return nil
}

func (*WritePolicy) home() Home { return HomePrimary }

func (*WritePolicy) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (w *WritePolicy) apply(a *applier) Result {
	p := w.Policy
	old := a.policy(p.ID)
	if err := w.refusal(a, &p, old); err != nil {
		return Result{Err: err.Error()}
	}
	a.putPolicy(&p, old)
	return a.writtenRecord([]*Policy{shownPolicy(&p)})
}

// writtenRecord is the result of a command that wrote a record. value is what a query would answer.
func (a *applier) writtenRecord(value any) Result {
	return Result{OK: true, Record: &Answer{Value: value, Index: a.index}}
}

func shownPolicy(p *Policy) *Policy {
	p.Hash = hash(p)
	return p
}

func (w *WritePolicy) refusal(a *applier, p, old *Policy) error {
	holder, taken := a.get(key(tablePolicyNames, strings.ToLower(p.Name)))
	taken = taken && string(holder[1:]) != strings.ToLower(p.ID)
	switch {
	case w.Create && (taken || old != nil):
		return fmt.Errorf("Invalid Policy: A Policy with Name %q already exists", p.Name)
	case w.Create:
		return nil
	case old == nil:
		return fmt.Errorf("cannot find policy %s", p.ID)
	case taken || p.Name != old.Name && strings.EqualFold(p.Name, old.Name):
		return fmt.Errorf("Invalid Policy: A policy with name %q already exists", p.Name)
	case strings.HasPrefix(p.ID, reserved) && len(p.Datacenters) > 0:
		return fmt.Errorf("Changing the Datacenters of the %s policy is not permitted", old.Name)
	case strings.HasPrefix(p.ID, reserved) && p.Rules != old.Rules:
		return fmt.Errorf("Changing the Rules for the builtin %s policy is not permitted", old.Name)
	}
	return nil
}

func (a *applier) putPolicy(p, old *Policy) {
	p.Hash, p.RaftIndex = nil, a.now()
	primary := key(tablePolicies, strings.ToLower(p.ID))
	if old != nil {
		p.CreateIndex = old.CreateIndex
		if sameBody(encode(p), encode(old)) {
			p.RaftIndex = old.RaftIndex
			return
		}
		a.dropName(tablePolicyNames, strings.ToLower(old.Name), primary)
	}
	noteRecord(a, recordedChange{kind: kindPolicy, name: p.Name, id: p.ID}, old, true)
	a.setRecord(primary, p)
	a.set(key(tablePolicyNames, strings.ToLower(p.Name)), primary)
	a.touch(Topic{Kind: TopicPolicies})
}

// dropName forgets the name of a record. In a copy of another datacenter, another record may have taken it already.
func (a *applier) dropName(names byte, name string, primary []byte) {
	k := key(names, name)
	if holder, _ := a.get(k); bytes.Equal(holder, primary) {
		a.delete(k)
	}
}

func (p *Policy) restore(a *applier) (refusal string) {
	if validateUUID(p.ID) != nil {
		return errNoID.Error()
	}
	a.putPolicy(p, nil)
	return ""
}

// DeletePolicy removes a policy, if it is there. It is then no longer granted to anyone.
type DeletePolicy struct{ ID string }

func (d *DeletePolicy) Fields(c *field.Coder) { c.String(&d.ID) }

func (*DeletePolicy) validate() error { return nil }

func (d *DeletePolicy) prepare() error {
	for _, b := range acl.Builtins {
		if strings.EqualFold(b.ID, d.ID) {
			return fmt.Errorf("Delete operation not permitted on the builtin %s policy", b.Name)
		}
	}
	return nil
}

func (*DeletePolicy) home() Home { return HomePrimary }

func (*DeletePolicy) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (d *DeletePolicy) apply(a *applier) Result {
	p := a.policy(d.ID)
	if p != nil {
		primary := key(tablePolicies, strings.ToLower(p.ID))
		noteRecord(a, recordedChange{kind: kindPolicy, name: p.Name, id: p.ID}, p, false)
		a.delete(primary)
		a.addGrantGrave(tablePolicies, p.ID)
		a.dropName(tablePolicyNames, strings.ToLower(p.Name), primary)
		a.touch(Topic{Kind: TopicPolicies})
	}
	return Result{OK: p != nil}
}

// PoliciesQuery lists policies by ID: []*Policy. With an ID or a Name it is that one at most.
type PoliciesQuery struct{ ID, Name string }

func (q *PoliciesQuery) Fields(c *field.Coder) {
	c.String(&q.ID)
	c.String(&q.Name)
}

func (*PoliciesQuery) topics() []Topic { return []Topic{{Kind: TopicPolicies}} }
func (*PoliciesQuery) effort() Effort  { return Kept }

func (*PoliciesQuery) redact(s *redactor, value any) any {
	return s.demand(value, acl.ACL, acl.Read, "")
}

func (q *PoliciesQuery) run(r *reader) Answer {
	return r.answer(q, listed(r, tablePolicies, tablePolicyNames, q.ID, q.Name, shownPolicy))
}

// listed returns the one record of a table that has an ID or a name, or all if neither is given.
func listed[T any, P recordOf[T]](r *reader, table, names byte, id, name string, shown func(*T) *T) []*T {
	list := []*T{}
	take := func(v *T) {
		if v != nil {
			list = append(list, shown(v))
		}
	}
	switch {
	case id != "":
		take(find[T, P](r, key(table, strings.ToLower(id))))
	case name != "":
		if primary, ok := r.get(key(names, strings.ToLower(name))); ok {
			take(find[T, P](r, append([]byte(nil), primary...)))
		}
	default:
		eachRecord[T, P](r, key(table), take)
	}
	return list
}

func (r *reader) policy(id string) *Policy {
	return find[Policy](r, key(tablePolicies, strings.ToLower(id)))
}

func (r *reader) policyName(id string) (string, bool) {
	row, ok := r.get(key(tablePolicies, strings.ToLower(id)))
	if !ok {
		return "", false
	}
	var p Policy
	c := field.Reader(field.Disk, row[min(1, len(row)):])
	c.Uint64(&p.CreateIndex)
	c.Uint64(&p.ModifyIndex)
	p.names(c) // the rules behind them can be long
	if _, err := c.Rest(); err != nil || checkVersion(row) != nil {
		r.policy(id) // it reports what is wrong
	}
	return p.Name, true
}
