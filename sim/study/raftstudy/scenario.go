package raftstudy

import (
	"slices"
	"time"

	"concord/raft"
	"concord/sim/study"
)

// A scenario is a name for a list of events. Some also prepare the logs or the timers.
const (
	failover  = "failover" // section 9.4 of the thesis, figure 16 of the paper
	load      = "load"
	join      = "join"
	partition = "partition"
)

type failoverSettings struct {
	Failures int    `about:"servers that fail: in a failover the leader is one of them; in a join followers, by default none"`
	Crash    string `options:"host,process" about:"what fails: a host falls silent, that of a process refuses connections"`
	Logs     string `options:"equal,different" about:"different: each follower has one entry more than the one before"`
	Timers   string `options:"running,fresh" about:"running: a crash between two heartbeats; fresh: all timers start at it"`
}

type partitionSettings struct {
	Cut  string        `options:"leader,follower,link,deaf-leader,deaf-follower,hub,stale-hub"`
	Heal time.Duration `about:"when the partition ends; none: it lasts"`
}

// cuts has the links of each kind of partition.
var cuts = map[string]study.Events{
	"leader":        {{Who: "leader"}},
	"follower":      {{Who: "follower"}},
	"link":          {{Who: "leader", To: "follower"}},
	"deaf-leader":   {{Who: "all", To: "leader", OneWay: true}},
	"deaf-follower": {{Who: "all", To: "follower", OneWay: true}},
	"hub":           {{Who: "others", To: "others"}},
	"stale-hub":     {{Who: "others", To: "others"}, {Who: "leader", To: "follower"}},
}

func (s *setup) is(scenario string) bool { return s.Events == nil && s.Scenario == scenario }

// prepared tells whether the scenario needs a state that load would disturb.
func (s *setup) prepared() bool {
	return s.is(failover) && (s.Failover.Logs == "different" || s.Failover.Timers == "fresh")
}

// events returns those of the user, or those that the scenario stands for.
func (c *cluster) events() (events study.Events) {
	stop := func(verb study.Verb, followers int) { // those with the shortest logs
		for _, h := range c.others(c.hosts[c.roles.Leader])[:followers] {
			events = append(events, study.Event{Verb: verb, Who: study.Group(h.name)})
		}
	}
	switch {
	case c.is(failover):
		verb := map[string]study.Verb{"host": study.Crash, "process": study.Kill}[c.Failover.Crash]
		stop(verb, c.Failover.Failures-1)
		return append(events, study.Event{Verb: verb, Who: "leader"})
	case c.is(join):
		stop(study.Crash, c.Failover.Failures)
		return append(events, study.Event{Verb: study.Join, Who: study.Group(nameOf(c.Servers))})
	case c.is(partition):
		for _, e := range cuts[c.Partition.Cut] {
			e.Verb, e.For = study.Cut, c.Partition.Heal
			events = append(events, e)
		}
		return events
	}
	return c.setup.Events
}

// prepareLogs makes the logs differ as the scenario asks, and keeps them so until time zero.
func (c *cluster) prepareLogs() {
	switch followers := c.others(c.leader()); {
	case c.is(failover) && c.Failover.Logs == "different":
		for i := 1; i < len(followers); i++ {
			c.writeWithout(followers[:i]...)
		}
		c.withheld = func(m *raft.Message) bool { return !m.Urgent() }
	case c.is(partition) && c.Partition.Cut == "stale-hub":
		c.writeWithout(c.hosts[c.roles.Follower])
	}
}

// writeWithout appends an entry, and lets only heartbeats through to some followers.
func (c *cluster) writeWithout(behind ...*host) {
	leader := c.servers[c.roles.Leader]
	c.withheld = func(m *raft.Message) bool { return !m.Urgent() && slices.Contains(behind, c.server(m.To).host) }
	leader.inputAfter(0, "write", func() { _, _, _ = leader.Propose(leader.Now(), nil) }) // all before it fit, so it does
	c.run(0)
}

// heartbeatAtOnce lets the next heartbeats arrive without delay, so that all election timers start together.
func (c *cluster) heartbeatAtOnce() {
	sent := false
	c.withheld = func(m *raft.Message) bool {
		if to := c.server(m.To); m.Type == raft.MsgAppend && m.Urgent() {
			to.inputAfter(0, "message", func() { to.Step(to.Now(), *m) })
			sent = true
		}
		return m.Type == raft.MsgAppend
	}
	c.until(c.Duration, func() bool { return sent })
	c.run(0)
}
