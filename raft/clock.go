package raft

import "time"

// ClockJumped tells the node that an unknown amount of time has passed since the last input without the driver's clock
// showing it, for example because the machine was suspended. Leases depend on clocks with a bounded drift (thesis
// section 6.4.1). So a leader drops its lease, and gets a new lease only from responses to messages that it sends from
// now on. A follower restarts the LeaseTimeout during which it neither votes nor campaigns.
func (n *Node) ClockJumped(now time.Duration) {
	n.advance(now)
	if n.lead != nil {
		n.lead.leaseAfter = n.now
	}
	if n.promise.made && n.role != Leader {
		n.promise.until = max(n.promise.until, n.now+n.promised)
		n.promise.restartUntil = n.promise.until // the jump may have cut short the wait after a restart, too
		n.timers.Set(timerElection, max(n.timers.At(timerElection), n.promise.until))
	}
	n.finish(Input{ClockJumped: true})
}
