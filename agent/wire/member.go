package wire

import "concord/internal/field"

// Synced is an agent's report that the catalog has all its changes, so that its failed node may turn healthy. It
// travels in a CoordinateUpdate, which has the same route and needs the same permission: a procedure of its own would
// need a new format level.
type Synced struct {
	Node, ID string
	// Incarnation is the agent's own in gossip. It needs a higher one to return from a later failure.
	Incarnation uint64
}

func (p *CoordinateUpdate) place(c *columns) {
	c.coordinate, c.address, c.id, c.attempt = &p.Coordinate, &p.Synced.Node, &p.Synced.ID, &p.Synced.Incarnation
}

// Node names the node that the request is about, or is empty.
func (p *CoordinateUpdate) Node() string {
	if p.Synced.Node == "" && p.Coordinate != nil {
		return p.Coordinate.Node
	}
	return p.Synced.Node
}

// Unconfirmed tells which members are alive in gossip, but do not respond to the servers.
type Unconfirmed struct {
	Count   uint64              // of all such members
	Members []UnconfirmedMember // the first few, by name
}

// UnconfirmedRemedy is what to do about a member that is alive in gossip, but does not respond to the servers.
const UnconfirmedRemedy = "set its advertise_addr to an address that the servers reach, and open its LAN gossip port " +
	"to them for UDP and TCP"

// UnconfirmedMember is a member that the leader cannot confirm.
type UnconfirmedMember struct {
	Node    string // its name
	Address string // the gossip address that it advertises
}

func (u *Unconfirmed) Fields(c *field.Coder) {
	c.Uint64(&u.Count)
	field.List(c, &u.Members, field.Value)
}

func (m *UnconfirmedMember) Fields(c *field.Coder) {
	c.String(&m.Node)
	c.String(&m.Address)
}
