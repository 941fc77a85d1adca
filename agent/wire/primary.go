package wire

import "concord/internal/field"

// Primary is what the servers of a secondary datacenter remember of the primary one. Their leader writes it, and they
// pass the newest one on to each other.
type Primary struct {
	Datacenter, Cluster string
	// Lost is a clusterid.Lost, and KeptThrough a catalog.KeptThrough. They are set while Cluster lacks the data of a
	// former one.
	Lost        string
	KeptThrough uint64
	// Term is that of the leader that wrote it, and Number counts the changes.
	Term, Number uint64
}

// After tells whether it was written later than another one.
func (p *Primary) After(other *Primary) bool {
	return p.Term > other.Term || p.Term == other.Term && p.Number > other.Number
}

func (p *Primary) Fields(c *field.Coder) {
	c.String(&p.Datacenter)
	c.String(&p.Cluster)
	c.String(&p.Lost)
	c.Uint64(&p.KeptThrough)
	c.Uint64(&p.Term)
	c.Uint64(&p.Number)
}
