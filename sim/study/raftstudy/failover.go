package raftstudy

import (
	"slices"
	"time"

	"concord/sim/study"
)

// succession is what has happened since the leader's crash.
type succession struct{ led, commits bool }

func (s *succession) complete() bool { return s != nil && s.led && s.commits }

// isFailover tells whether the crash of a host is the one to measure. A crash by name hits the leader only with some
// seeds, so it is not.
func (c *cluster) isFailover(h *host) bool {
	if c.program != nil || c.succession != nil {
		return false
	}
	first := h.index == c.roles.Leader
	return first && c.is(failover) || h == c.leader() && slices.ContainsFunc(c.setup.Events, func(e study.Event) bool {
		return (e.Verb == study.Crash || e.Verb == study.Kill) &&
			(first && e.NamesFirstLeader() || e.NamesCurrentLeader() && e.BeginsAt(c.Now()-c.began))
	})
}

// warnOfFurtherFailover precedes each crash.
func (c *cluster) warnOfFurtherFailover(h *host) {
	if c.succession != nil && h == c.leader() {
		c.result.Warn("Several leaders crashed. no-leader, elected and first-commit are those of the first failover.")
	}
}

// followSuccession measures the election after a crash.
func (c *cluster) followSuccession() {
	c.succession, c.result.Values["elected"] = &succession{}, study.Never
	led, committed := c.await("no-leader"), c.await("first-commit")
	crashed, won := c.Now(), map[uint64]time.Duration{} // by term
	c.watchers = append(c.watchers, func(s *server) {
		if c.succession.complete() || c.Now() > c.ends {
			return
		}
		if _, known := won[s.view.Term]; s.role().leads && !known {
			won[s.view.Term] = c.Now() - crashed
		}
		if s.role().leads && s.applied.Term == s.view.Term {
			committed()
			c.succession.commits = true
		}
		if !c.succession.led && c.unanimous() {
			led()
			c.succession.led, c.result.Values["elected"] = true, millis(won[c.leader().role().term])
		}
	})
}

// unanimous tells whether all of the first servers that run follow one leader.
func (c *cluster) unanimous() bool {
	leader := c.leader()
	return leader != nil && !slices.ContainsFunc(c.servers[:c.Servers], func(s *server) bool {
		return !s.down && s.view.Leader != c.servers[leader.index].id
	})
}
