package node

import "time"

// watchClock is called with each input.
func (n *Node) watchClock() {
	ahead, jumped := n.clock.Jumped(n.now, n.wall, n.env.Clocks)
	if !jumped {
		return
	}
	for _, p := range n.pools {
		if err := p.NewSessions(); err != nil {
			n.log(Error, p.component, "failed to start new gossip encryption sessions", "error", err)
		}
	}
	if n.server == nil {
		return
	}
	n.server.raft.ClockJumped(n.now)
	n.server.led.OnClockJump()
	n.logJump(ahead)
}

// jumps limits the warnings about the clocks.
type jumps struct {
	warnAt time.Duration
	untold int // since the last warning
}

// clockWarning is the time between two warnings about a clock that keeps jumping.
const clockWarning = 10 * time.Second

func (n *Node) logJump(ahead time.Duration) {
	c := &n.jumps
	if c.untold++; n.now < c.warnAt {
		return
	}
	less := "wall"
	if ahead < 0 {
		less, ahead = "monotonic", -ahead
	}
	n.log(Warn, "raft", "the wall clock and the monotonic clock disagree on the elapsed time; "+
		"invalidating this node's leases",
		"clock", less, "behind", ahead, "times", c.untold)
	c.warnAt, c.untold = n.now+clockWarning, 0
}

func (n *Node) elapsed() time.Duration { return n.clock.Elapsed(n.now) }
