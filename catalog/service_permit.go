package catalog

import (
	"fmt"
	"slices"
	"strings"

	"concord/catalog/acl"
)

// Permissions for nodes, instances and checks. A write needs the permission for the record that it stores, and for the
// stored record that it replaces. The denial for a stored record names no owner, because that name may be a secret.
// See "A write needs every owner" in DESIGN.md.

// permitNode tells why a client may not change the node with a name or an ID. The catalog knows a node by its ID, and
// in any case of letters. Rules know it by the name that it has, so the client needs the permission for that as well.
func (a *applier) permitNode(by *Rights, name, id string) error {
	if err := by.Need(acl.Node, acl.Write, name); err != nil {
		return err
	}
	for _, old := range []*Node{a.node(fold(name)), a.nodeByID(id)} {
		if old != nil && old.Node != name && !by.Allows(acl.Node, acl.Write, old.Node) {
			return errDenied
		}
	}
	return nil
}

// permitOnNode tells why a client may not write a record that rules know by its node's name, such as a session.
func (a *applier) permitOnNode(by *Rights, kind acl.Resource, node string) error {
	if err := by.Need(kind, acl.Write, node); err != nil || a.format < SinceOwners {
		return err
	}
	if stored := a.node(fold(node)); stored != nil && !by.Allows(kind, acl.Write, stored.Node) {
		return errDenied
	}
	return nil
}

// permitService tells why a client may not register an instance, or deregister it. If it replaces one of another
// service, it needs the permission for that as well. A proxy gets the connections that are meant for its destination,
// so its client needs the permission for both.
func (a *applier) permitService(by *Rights, node string, s *NodeService) error {
	if err := by.Need(acl.Service, acl.Write, s.Service); err != nil {
		return err
	}
	if old, _ := a.service(fold(node), fold(s.ID)); old != nil && !by.Allows(acl.Service, acl.Write, old.Service) {
		return errDenied
	}
	if to := s.destination(); to != "" {
		return by.Need(acl.Service, acl.Write, to)
	}
	return nil
}

// unknownService is the refusal of a check whose ServiceID names no instance on its node.
type unknownService struct{ check *HealthCheck }

func (u *unknownService) Error() string {
	return fmt.Sprintf("Unknown service ID '%s' for check ID '%s'", u.check.ServiceID, u.check.CheckID)
}

// permitOwner tells why a client may not write for the owner that a check names: an instance, or else the node. Without
// such an instance the error is an unknownService, unless the client may write whichever service that could be.
func (a *applier) permitOwner(by *Rights, node string, check *HealthCheck) error {
	if check.ServiceID == "" {
		return a.permitNode(by, node, "")
	}
	if s := a.serviceOf(fold(node), check); s != nil {
		return by.Need(acl.Service, acl.Write, s.Service)
	}
	if a.format < SinceOwners || by.NeedAll(acl.Service, acl.Write) == nil {
		return nil
	}
	return &unknownService{check}
}

// permitStoredCheck tells why a client may not replace or delete the check that a node has under an ID. As for a
// Deregister, the permission for the check's service is enough, and so is the permission for the node.
func (a *applier) permitStoredCheck(by *Rights, node, id string) error {
	if a.format < SinceOwners {
		return nil
	}
	foreign := func(old *HealthCheck) bool {
		return old.ServiceID == "" || !by.Allows(acl.Service, acl.Write, old.ServiceName)
	}
	if slices.ContainsFunc(a.checksNamed(fold(node), id), foreign) && a.permitNode(by, node, "") != nil {
		return Deny(ForeignCheck(id) + " the node or to another service, which the token may not write: use another " +
			"check ID, or first deregister that check with its owner's token")
	}
	return nil
}

// ForeignCheck begins the denial of a write whose check has the ID of another owner's check. Agents of other releases
// recognise a check that has moved by this text, so it must not change.
func ForeignCheck(id string) string { return "Permission denied: the check ID '" + id + "' belongs to" }

// checksNamed returns the check of a node with an ID, and the check that the ID only looks like: entries below
// SinceOwners end the sessions of "serfHealth" when the check "ſerfHealth" fails.
func (r *reader) checksNamed(node, id string) (named []*HealthCheck) {
	for _, part := range slices.Compact([]string{fold(id), fold(strings.ToUpper(id))}) {
		if check, _ := r.check(node, part); check != nil && (part == fold(id) || strings.EqualFold(check.CheckID, id)) {
			named = append(named, check)
		}
	}
	return named
}
