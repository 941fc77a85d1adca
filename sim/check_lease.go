package sim

import "fmt"

// maxSafeDrift is the largest Faults.DriftPercent under which leases hold.
const maxSafeDrift = 4

// leasesEnded checks that no other voter of a server's cluster still has a lease from before a term, under which it
// takes its state for current. Concord waits for that before an election. A variant may wait only before the first
// commit, which is when that state becomes old.
func (c *checkers) leasesEnded(server *Host, does string, term uint64) error {
	if c.w.Now() < c.clocksFaulty || c.w.Options.Faults.DriftPercent > maxSafeDrift {
		return nil
	}
	for _, h := range c.w.hosts {
		left := h.view.Until - h.Now()
		if h == server || left <= 0 || h.view.Sole || h.state == hostDown || h.role.term >= term || h.leaseMayBeWrong() {
			continue
		}
		if st, _ := server.node.RaftStatus(); st.Config.HasVoter(h.raftID()) {
			return fmt.Errorf("%s %s term %d, but the lease of %s lasts another %v", server.name, does, term, h.name, left)
		}
	}
	return nil
}
