package catalog

import (
	"errors"
	"fmt"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// BindingRule says what the tokens of an auth method may do (/v1/acl/binding-rule). Each rule whose Selector fits the
// client adds something.
type BindingRule struct {
	ID          string
	Description string
	AuthMethod  string
	Selector    string // a filter expression on the identity; empty: it matches all
	BindType    string
	BindName    string             // a template
	BindVars    *TemplateVariables `json:",omitempty"` // templates, for BindTemplate
	RaftIndex
}

// What a rule binds to a token (BindingRule.BindType): an identity, or a role or policy if there is one of that name.
const (
	BindService  = "service"
	BindNode     = "node"
	BindRole     = "role"
	BindPolicy   = "policy"
	BindTemplate = "templated-policy"
)

func (b *BindingRule) Fields(c *field.Coder) {
	for _, s := range []*string{&b.ID, &b.Description, &b.AuthMethod, &b.Selector, &b.BindType, &b.BindName} {
		c.String(s)
	}
	field.Optional(c, &b.BindVars)
	b.indexes(c)
}

// WriteBindingRule creates a binding rule, or replaces one.
type WriteBindingRule struct {
	Rule   BindingRule
	Create bool
}

func (w *WriteBindingRule) Fields(c *field.Coder) {
	c.Record(&w.Rule)
	c.Bool(&w.Create)
}

func (w *WriteBindingRule) validate() error {
	if validateUUID(w.Rule.ID) != nil {
		return errNoID
	}
	return nil
}

func (w *WriteBindingRule) prepare() error {
	switch b := &w.Rule; {
	case b.AuthMethod == "":
		return errors.New("Invalid Binding Rule: no AuthMethod is set")
	case b.BindType == "":
		return errors.New("Invalid Binding Rule: no BindType is set")
	case b.BindName == "":
		return errors.New("Invalid Binding Rule: no BindName is set")
	case b.BindVars != nil && b.BindType != BindTemplate:
		return errors.New("invalid Binding Rule: BindVars cannot be set when bind type is not templated-policy.")
	}
	return nil
}

func (*WriteBindingRule) home() Home { return HomeHere }

func (*WriteBindingRule) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (w *WriteBindingRule) apply(a *applier) Result {
	b := w.Rule
	old := a.bindingRule(b.ID)
	method := a.authMethod(b.AuthMethod)
	switch {
	case w.Create && old != nil:
		return Result{Err: "there is a binding rule with the ID " + b.ID}
	case !w.Create && old == nil:
		return Result{Err: "cannot find binding rule " + b.ID}
	case method == nil:
		return Result{Err: fmt.Sprintf("cannot find auth method with name %q", b.AuthMethod)}
	case old != nil && old.AuthMethod != method.Name:
		return Result{Err: "the AuthMethod field of an Binding Rule is immutable"}
	}
	b.AuthMethod = method.Name
	a.putBindingRule(&b, old)
	return a.writtenRecord([]*BindingRule{&b})
}

func (a *applier) putBindingRule(b, old *BindingRule) {
	b.RaftIndex = a.now()
	if old != nil {
		b.CreateIndex = old.CreateIndex
		if sameBody(encode(b), encode(old)) {
			b.RaftIndex = old.RaftIndex
			return
		}
	}
	noteRecord(a, recordedChange{kind: kindBindingRule, name: b.AuthMethod, id: b.ID}, old, true)
	a.setRecord(bindingRuleKey(b.ID), b)
	a.touch(Topic{Kind: TopicBindingRules})
}

func (b *BindingRule) restore(a *applier) (refusal string) {
	if validateUUID(b.ID) != nil {
		return errNoID.Error()
	}
	a.putBindingRule(b, nil)
	return ""
}

// DeleteBindingRule removes a binding rule, if it is there. Tokens that it gave something keep that.
type DeleteBindingRule struct{ ID string }

func (d *DeleteBindingRule) Fields(c *field.Coder) { c.String(&d.ID) }

func (*DeleteBindingRule) validate() error { return nil }
func (*DeleteBindingRule) prepare() error  { return nil }
func (*DeleteBindingRule) home() Home      { return HomeHere }
func (*DeleteBindingRule) permit(_ *applier, by *Rights) error {
	return by.Need(acl.ACL, acl.Write, "")
}

func (d *DeleteBindingRule) apply(a *applier) Result {
	b := a.bindingRule(d.ID)
	if b != nil {
		a.deleteBindingRule(b)
	}
	return Result{OK: b != nil}
}

func (a *applier) deleteBindingRule(b *BindingRule) {
	noteRecord(a, recordedChange{kind: kindBindingRule, name: b.AuthMethod, id: b.ID}, b, false)
	a.delete(bindingRuleKey(b.ID))
	a.touch(Topic{Kind: TopicBindingRules})
}

// BindingRulesQuery lists binding rules by ID: []*BindingRule. With an ID it is that one at most, with an AuthMethod
// those of that method.
type BindingRulesQuery struct {
	ID, AuthMethod string
	Change         bool // as in AuthMethodsQuery
}

func (q *BindingRulesQuery) Fields(c *field.Coder) {
	c.String(&q.ID)
	c.String(&q.AuthMethod)
	c.Bool(&q.Change)
}

func (*BindingRulesQuery) topics() []Topic { return []Topic{{Kind: TopicBindingRules}} }
func (*BindingRulesQuery) effort() Effort  { return Kept }

func (q *BindingRulesQuery) redact(s *redactor, value any) any {
	return s.demand(value, acl.ACL, accessTo(q.Change), "")
}

func (q *BindingRulesQuery) run(r *reader) Answer {
	if q.ID == "" {
		return r.answer(q, r.bindingRules(q.AuthMethod))
	}
	list := []*BindingRule{}
	if b := r.bindingRule(q.ID); b != nil {
		list = append(list, b)
	}
	return r.answer(q, list)
}

func bindingRuleKey(id string) []byte { return key(tableBindingRules, strings.ToLower(id)) }

func (r *reader) bindingRule(id string) *BindingRule { return find[BindingRule](r, bindingRuleKey(id)) }

// bindingRules are those of an auth method, or all without its name.
func (r *reader) bindingRules(method string) []*BindingRule {
	list := []*BindingRule{}
	eachRecord(r, key(tableBindingRules), func(b *BindingRule) {
		if method == "" || strings.EqualFold(b.AuthMethod, method) {
			list = append(list, b)
		}
	})
	return list
}
