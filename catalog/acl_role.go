package catalog

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Role is a set of policies and identities with a name (/v1/acl/role).
type Role struct {
	ID          string
	Name        string
	Description string
	Grants
	Hash []byte
	RaftIndex
}

func (r *Role) Fields(c *field.Coder) {
	c.String(&r.ID)
	c.String(&r.Name)
	c.String(&r.Description)
	c.Record(&r.Grants)
	r.indexes(c)
	if c.On(field.Wire) {
		c.Bytes(&r.Hash)
	}
}

// WriteRole creates a role, or replaces one.
type WriteRole struct {
	Role   Role
	Create bool
}

func (w *WriteRole) Fields(c *field.Coder) {
	c.Record(&w.Role)
	c.Bool(&w.Create)
}

var roleName = regexp.MustCompile(`^[A-Za-z0-9\-_]{1,256}$`)

// IsRoleName tells whether a role can have a name.
func IsRoleName(name string) bool { return roleName.MatchString(name) }

func (w *WriteRole) validate() error {
	if validateUUID(w.Role.ID) != nil {
		return errNoID
	}
	return nil
}

func (w *WriteRole) prepare() error {
	if w.Role.Name == "" {
		return errors.New("Invalid Role: no Name is set")
	}
	if !IsRoleName(w.Role.Name) {
		return errors.New("Invalid Role: invalid Name. Only alphanumeric characters, '-' and '_' are allowed")
	}
	return w.Role.Grants.prepare("role")
}

func (*WriteRole) home() Home { return HomePrimary }

func (*WriteRole) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

// refusal tells why the role cannot have its name and its ID.
func (w *WriteRole) refusal(a *applier, old *Role) string {
	role := &w.Role
	holder, taken := a.get(key(tableRoleNames, strings.ToLower(role.Name)))
	taken = taken && string(holder[1:]) != strings.ToLower(role.ID)
	switch {
	case w.Create && (taken || old != nil):
		return fmt.Sprintf("Invalid Role: A Role with Name %q already exists", role.Name)
	case !w.Create && old == nil:
		return "cannot find role " + role.ID
	case taken:
		return fmt.Sprintf("Invalid Role: A role with name %q already exists", role.Name)
	}
	return ""
}

func (w *WriteRole) apply(a *applier) Result {
	role := w.Role
	old := a.role(role.ID)
	if refusal := w.refusal(a, old); refusal != "" {
		return Result{Err: refusal}
	}
	for _, l := range role.Policies {
		if l.ID != "" && a.policy(l.ID) == nil {
			return Result{Err: "Failed to apply role upsert request: No such policy with ID: " + l.ID}
		}
	}
	if err := role.Grants.settle(a); err != nil {
		return Result{Err: err.Error()}
	}
	a.putRole(&role, old)
	return a.writtenRecord([]*Role{a.shownRole(&role)})
}

func (a *applier) putRole(role, old *Role) {
	role.Hash, role.RaftIndex = nil, a.now()
	role.Policies = unnamed(role.Policies)
	primary := key(tableRoles, strings.ToLower(role.ID))
	if old != nil {
		role.CreateIndex = old.CreateIndex
		if sameBody(encode(role), encode(old)) {
			role.RaftIndex = old.RaftIndex
			return
		}
		a.dropName(tableRoleNames, strings.ToLower(old.Name), primary)
	}
	noteRecord(a, recordedChange{kind: kindRole, name: role.Name, id: role.ID}, old, true)
	a.setRecord(primary, role)
	a.set(key(tableRoleNames, strings.ToLower(role.Name)), primary)
	a.touch(Topic{Kind: TopicRoles})
}

func (r *Role) restore(a *applier) (refusal string) {
	if validateUUID(r.ID) != nil {
		return errNoID.Error()
	}
	a.putRole(r, nil)
	return ""
}

// DeleteRole removes a role, if it is there. It is then no longer granted to anyone.
type DeleteRole struct{ ID string }

func (d *DeleteRole) Fields(c *field.Coder) { c.String(&d.ID) }

func (*DeleteRole) validate() error                     { return nil }
func (*DeleteRole) prepare() error                      { return nil }
func (*DeleteRole) home() Home                          { return HomePrimary }
func (*DeleteRole) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

func (d *DeleteRole) apply(a *applier) Result {
	role := a.role(d.ID)
	if role != nil {
		primary := key(tableRoles, strings.ToLower(role.ID))
		noteRecord(a, recordedChange{kind: kindRole, name: role.Name, id: role.ID}, role, false)
		a.delete(primary)
		a.addGrantGrave(tableRoles, role.ID)
		a.dropName(tableRoleNames, strings.ToLower(role.Name), primary)
		a.touch(Topic{Kind: TopicRoles})
	}
	return Result{OK: role != nil}
}

// RolesQuery lists roles by ID: []*Role. With an ID or a Name it is that one at most.
type RolesQuery struct {
	ID, Name string
	Policy   string // the ID of one that the roles have
}

func (q *RolesQuery) Fields(c *field.Coder) {
	c.String(&q.ID)
	c.String(&q.Name)
	c.String(&q.Policy)
}

func (*RolesQuery) topics() []Topic { return []Topic{{Kind: TopicRoles}, {Kind: TopicPolicies}} }
func (*RolesQuery) effort() Effort  { return Kept }

func (*RolesQuery) redact(s *redactor, value any) any {
	return s.demand(value, acl.ACL, acl.Read, "")
}

func (q *RolesQuery) run(r *reader) Answer {
	list := listed(r, tableRoles, tableRoleNames, q.ID, q.Name, r.shownRole)
	if q.Policy != "" {
		list = slices.DeleteFunc(list, func(role *Role) bool { return !hasLink(role.Policies, q.Policy) })
	}
	return r.answer(q, list)
}

// shownRole completes a role for the API.
func (r *reader) shownRole(role *Role) *Role {
	role.Hash = hash(role)
	role.Policies = named(role.Policies, r.policyName)
	return role
}

func (r *reader) role(id string) *Role { return find[Role](r, key(tableRoles, strings.ToLower(id))) }

func (r *reader) roleName(id string) (string, bool) {
	if role := r.role(id); role != nil {
		return role.Name, true
	}
	return "", false
}
