package local

import (
	"slices"
	"strings"

	"concord/catalog"
)

// This file tells what a registration would write and replace, so that the driver can ask for the permissions first. It
// must be complete: the agent removes records from the catalog with its own token, whoever has asked for that.

// Owner is whose permission a check needs. The zero value is the node.
type Owner struct {
	Service string // its name
	// Unknown tells that the check is for a service that the agent does not have, so its name could be any.
	Unknown bool
}

// Expand returns the services that AddService would register for a definition: the service, and then its sidecar. Each
// has its ID, its defaults and all its checks. The error is that of AddService.
func (l *State) Expand(def ServiceDefinition) ([]ServiceDefinition, error) {
	def, err := l.prepareService(def, false)
	if err != nil {
		return nil, err
	}
	return l.withSidecars([]ServiceDefinition{def}, false)
}

// ServicesAt returns the names of the services that a registration with this ID replaces or displaces.
func (l *State) ServicesAt(id string) (names []string) {
	if s := l.standbyService(id); s != nil {
		names = append(names, s.def.Name)
	}
	if s := l.service(keyOf(id)); s != nil {
		names = append(names, s.def.Name)
	}
	return names
}

// StraySidecar returns the sidecar whose parent had this ID, and was not restored. A service that takes the ID becomes
// its parent, and so can remove it.
func (l *State) StraySidecar(parentID string) (Service, bool) {
	s, ok := l.ActiveService(parentID + sidecarSuffix)
	return s, ok && s.Definition.SidecarOf != "" && !l.hasService(s.Definition.SidecarOf)
}

// ChecksAt returns the owners of the checks that the registration of a check replaces or displaces. The ID of a
// maintenance mode has its owner also while that mode is off.
func (l *State) ChecksAt(def *CheckDefinition) (owners []Owner) {
	id := def.Key()
	if c := l.standbyCheck(id); c != nil {
		owners = append(owners, Owner{Service: l.showStandby(c).Check.ServiceName})
	}
	// The catalog also protects the check that an ID only looks like, such as "serfHealth" for "ſerfHealth".
	for _, k := range slices.Compact([]key{keyOf(id), keyOf(strings.ToUpper(id))}) {
		if c := l.check(k); c != nil {
			owners = append(owners, Owner{Service: c.record.ServiceName})
		}
		if slices.Contains(l.sync.serverChecks, k) {
			owners = append(owners, Owner{Service: catalog.ConsulServiceName})
		}
		if k == NodeMaintenance || k == serfKey && k != keyOf(id) { // AddCheck refuses serfKey itself to everybody
			owners = append(owners, Owner{})
		}
	}
	if slices.ContainsFunc(l.held, func(h CheckDefinition) bool { return h.ID == id && h.ServiceID != def.ServiceID }) {
		owners = append(owners, Owner{Unknown: true})
	}
	if of, ok := strings.CutPrefix(string(keyOf(id)), ServiceMaintenancePrefix); ok && key(of) != keyOf(def.ServiceID) {
		s, there := l.ActiveService(of)
		owners = append(owners, Owner{Service: s.Service.Service, Unknown: !there})
	}
	return owners
}

// BringsCode tells whether the registration of an expanded service brings code into a proxy that has not got it yet. A
// client needs a permission for that (catalog.Proxy.Code).
func (l *State) BringsCode(def *ServiceDefinition) bool {
	r, old := def.record(), (*catalog.NodeService)(nil)
	if s := l.service(keyOf(r.ID)); s != nil {
		old = &s.record
	}
	return len(r.NewCode(old)) > 0
}
