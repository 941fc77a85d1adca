package catalog

import (
	"slices"

	"concord/catalog/acl"
	"concord/internal/field"
)

// A mesh gateway carries the calls of all services, so a new name of one needs mesh:write. See "The border needs
// mesh:write" in DESIGN.md.

// MeshGatewayName remembers that a service had an instance that was a mesh gateway.
type MeshGatewayName struct {
	Name string
	RaftIndex
}

func (g *MeshGatewayName) Fields(c *field.Coder) {
	c.String(&g.Name)
	g.indexes(c)
	needsSince(c, SinceBorders, true)
}

func (g *MeshGatewayName) restore(a *applier) (refusal string) {
	a.setRecord(key(tableGatewayNames, fold(g.Name)), g)
	return ""
}

// rememberGateway takes an instance that is about to be replaced or deleted.
func (a *applier) rememberGateway(old *NodeService) {
	if old.Kind == KindMeshGateway && a.format >= SinceBorders && !a.exists(key(tableGatewayNames, fold(old.Service))) {
		(&MeshGatewayName{old.Service, a.now()}).restore(a)
	}
}

// gatewayName returns a name in the letters that a mesh gateway has or had; "": there was no such gateway.
func (r *reader) gatewayName(name string) (known string) {
	if g := find[MeshGatewayName](r, key(tableGatewayNames, fold(name))); g != nil {
		return g.Name
	}
	isOther := func(record []byte) bool {
		if len(record) > 0 && string(r.kindOf(record)) == KindMeshGateway {
			if s := read[NodeService](r, record); s != nil {
				known = s.Service
			}
		}
		return known == ""
	}
	r.scan(key(tableServices, fold(name)), func(_, record []byte) bool { return isOther(record) })
	if known == "" { // below SinceBorders, an instance leaves only a row in the history
		r.scanRows(queueServices, 0, lastIndex, func(row *historyRow) bool {
			return row.kind != kindService || !sameName(row.text(textService), name) || isOther(row.oldRecord())
		})
	}
	return known
}

// mayHaveBeenGateway tells whether a service has lost its last instance while nothing could record its kind. Tombstones
// must not decide a command, so this is only for the checks before the log.
func (r *reader) mayHaveBeenGateway(name string) bool {
	record, ok := r.get(indexKey(topicService(name)))
	return ok && decoded(r, record, decodeIndex).dead && r.history() == nil && r.storedFormat() < SinceBorders
}

// permitGateway tells why a client that may write an instance's service may not register the instance.
func (a *applier) permitGateway(by *Rights, s *NodeService) error {
	if s.Kind != KindMeshGateway || a.format < SinceBorders || by.Allows(acl.Mesh, acl.Write, "") ||
		a.beforeLog && a.mayHaveBeenGateway(s.Service) {
		return nil
	}
	return by.needGateway(s.Service, a.gatewayName(s.Service))
}

// needGateway tells why a client may not register a mesh gateway. known is the gatewayName of its name.
func (r *Rights) needGateway(name, known string) error {
	if known != "" && r.Allows(acl.Service, acl.Write, known) {
		return nil
	}
	return r.needBorder("The first mesh gateway with the name '" + name + "' needs it, because a gateway carries the " +
		"calls of all services")
}

// needBorder is Need for mesh:write, with the reason.
func (r *Rights) needBorder(why string) error {
	if err := r.Need(acl.Mesh, acl.Write, ""); err != nil {
		return explained(err, why)
	}
	return nil
}

// MayMoveBorder tells whether a command may need mesh:write for a mesh gateway or a discovery chain. The leader then
// runs a Trial, because apply does not ask below SinceBorders, and because a denial can cost a scan of the history.
func MayMoveBorder(cmd Command) bool {
	isGateway := func(s *NodeService) bool { return s != nil && s.Kind == KindMeshGateway }
	switch c := cmd.(type) {
	case *Register:
		return isGateway(c.Service)
	case *TxnWrite:
		return slices.ContainsFunc(c.Ops, func(op TxnOp) bool { return isGateway(op.Service) })
	case *WriteConfigEntry:
		return slices.Contains(routingKinds, c.Entry.Kind)
	case *DeleteConfigEntry:
		return slices.Contains(routingKinds, c.Kind)
	}
	return false
}
