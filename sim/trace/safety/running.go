package safety

import (
	"concord/raft"
	"concord/sim/trace/describe"
)

// summary is the part of a running server's state that changes whenever the properties need another look.
type summary struct {
	role                              raft.Role
	leader                            raft.ID
	term, lastIndex, lastTerm, commit uint64
}

// Observe is Start and State for a running server. Make it a part of the server's raft.Config.Observe.
func (c *Checker) Observe(server string, o *raft.Observation) *Violation {
	if o.Started != nil {
		c.Start(server, "")
	}
	st, s := &o.Status, c.server(server)
	now := summary{st.Role, st.Leader, st.Term, st.LastIndex, st.LastTerm, st.CommitIndex}
	if now == s.seen {
		return nil
	}
	s.seen = now
	return c.State(Source{Server: server}, new(describe.RaftStatus(st, o.Node.Term, nil)))
}
