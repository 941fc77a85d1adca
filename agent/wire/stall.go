package wire

import "concord/internal/field"

// Stall says that a leader commits nothing, because its quorum needs followers that have no room for its state.
type Stall struct {
	// StateBytes is the size of the leader's state on its disk.
	StateBytes int64
	// Needed is how many of Servers the quorum needs.
	Needed  uint64
	Servers []StalledServer
}

// StalledServer is a voter whose disk has had no room for a snapshot.
type StalledServer struct {
	Node string
	// LacksBytes is how much more room its disk needs; 0: it seems to have enough by now.
	LacksBytes int64
}

func (s *Stall) Fields(c *field.Coder) {
	c.Int64(&s.StateBytes)
	c.Uint64(&s.Needed)
	field.List(c, &s.Servers, field.Value)
}

func (s *StalledServer) Fields(c *field.Coder) {
	c.String(&s.Node)
	c.Int64(&s.LacksBytes)
}

// LacksFor is by how much a disk must grow to take another server's state of some size. It errs on the large side,
// because two stores of the same state differ in size.
func (s *Space) LacksFor(state int64) int64 {
	lacks := max(0, state+state/8-s.Room())
	// A larger disk has a larger margin, and a reserve of up to two margins.
	return lacks + 3*(Margin(s.Total+2*lacks)-Margin(s.Total))
}
