package raftstudy

import (
	"errors"
	"fmt"
	"time"

	"concord/internal/invariant"
	"concord/sim/study"
	"concord/sim/trace"
	"concord/sim/virtual"
)

// Run is that of study.Setup.
func (s *setup) Run(seed uint64) (study.Result, error) { return s.Watch(seed, func(float64) {}) }

// Watch is that of study.Lengthy.
func (s *setup) Watch(seed uint64, progress func(share float64)) (study.Result, error) {
	c := newCluster(s, seed)
	c.progress = progress
	c.simulate()
	return c.result, c.err
}

// simulate is the one kind of run: an election, a warm-up, and from time zero on the events.
func (c *cluster) simulate() {
	defer c.conclude()
	defer func() { c.sockets.close() }()
	if c.found(); c.err != nil {
		return
	}
	c.castRoles()
	c.prepareLogs()
	c.ideal = false
	if c.InRealTime() {
		c.sockets.slowDown()
	} else {
		c.run(c.settleTime())
	}
	c.clients.preload()
	c.warmUp()
	c.awaitTimeZero()
	c.begin()
	events := c.events()
	c.player = events.Play(study.Stage{Time: c.Timeline, Net: c.net, Hosts: len(c.hosts), Roles: c.roles, Do: c.do,
		Leader: c.leaderIndex})
	if c.is(failover) && !c.hasLoad() {
		c.until(c.Duration, c.succession.complete)
		c.reportTroubles()
	} else {
		c.serve()
	}
	c.warnIfIdle(events)
	c.warnIfNobodyWasDeposed()
	c.warnIfKeysAreIgnored()
	c.warnIfSitesAreEmpty()
	c.qualifyVerdict()
	c.reportSimplifications()
}

// conclude also ends a run that has panicked. A rule that is switched off may be one that Raft needs, and a server
// cannot always go on after a violation.
func (c *cluster) conclude() {
	p := recover()
	c.result.Hash = c.Hash()
	switch broken, ok := p.(invariant.Violation); {
	case p == nil && c.err == nil:
	case c.result.Violation != nil:
		c.result.Warn("A server stopped after the violation, so the run has no measures.")
		c.result.Values, c.result.Series, c.err = nil, nil, nil
	case ok:
		c.err = fmt.Errorf("an invariant is violated: %s", broken.Message)
	case c.err == nil && c.program != nil:
		c.err = errors.New("panic: " + invariant.Describe(p))
	case c.err == nil:
		panic(p)
	}
}

// castRoles decides whom the events mean by leader and follower.
func (c *cluster) castRoles() {
	c.roles = study.Roles{}
	if leader := c.leader(); leader != nil {
		c.roles.Leader = leader.index
	}
	if others := c.others(c.hosts[c.roles.Leader]); len(others) > 0 {
		c.roles.Follower = others[c.rng.Fork("follower").IntN(len(others))].index
	}
}

// leaderIndex is study.Stage.Leader. In a protocol without a leader, the first host stands for it.
func (c *cluster) leaderIndex() int {
	if c.leaderless {
		return c.roles.Leader
	}
	if leader := c.leader(); leader != nil {
		return leader.index
	}
	return -1
}

// warmUp starts the load. Its time counts from the first success, so that no measure includes the cluster's start.
func (c *cluster) warmUp() {
	if c.WarmUp == 0 {
		return
	}
	c.clients.start()
	if c.hasLoad() {
		c.commits = c.until(c.patience(), func() bool { return c.clients.busySince() != forever }) || c.commits
	} else if c.program == nil {
		c.until(c.patience(), func() bool { return c.commits })
	}
	c.runWatched(c.WarmUp, 0)
}

// awaitTimeZero lets the events begin anywhere between two heartbeats, unless the scenario has its own moment.
func (c *cluster) awaitTimeZero() {
	switch {
	case c.InRealTime():
		return
	case c.is(failover) && c.Failover.Timers == "fresh":
		c.heartbeatAtOnce()
	case c.is(failover) || c.setup.Events != nil || c.WarmUp > 0:
		c.run(c.rng.Fork("crash").Duration(0, c.Raft.HeartbeatInterval))
	default:
		return
	}
	c.castRoles()
}

// begin is time zero. It starts the measurement, the hash, the loss and the bandwidth's limit.
func (c *cluster) begin() {
	c.withheld, c.net.Quality = nil, c.Quality()
	if c.Bandwidth > 0 {
		c.links = virtual.NewNetwork(c.Timeline, nil)
		c.Apply(c.links, len(c.hosts))
	}
	c.Timeline.Trace = trace.New()
	c.began, c.ends = c.Now(), c.Now()+c.Duration
	c.term, c.messages, c.bytes, c.syncs = c.highestTerm(), 0, 0, 0
	c.tally.Take()
	lastChange, _ := c.lastChange()
	c.clients.messages, c.clients.bytes, c.clients.backlog = 0, 0, backlog{from: c.began + lastChange, to: c.ends}
	for _, h := range c.hosts {
		h.processorUse.reset(c.Now())
		h.diskUse.reset(c.Now())
	}
	c.warnIfStarting()
}

// do carries out the events that are not about the network or the disks.
func (c *cluster) do(verb study.Verb, index int) bool {
	switch h := c.hosts[index]; verb {
	case study.Restart:
		h.restart()
	case study.Join:
		return c.join(c.servers[index])
	default:
		c.warnOfFurtherFailover(h)
		measured := c.isFailover(h)
		if h.stop(verb == study.Kill); measured {
			c.followSuccession()
		}
	}
	return true
}

// serve runs the clients for the duration, and reports.
func (c *cluster) serve() {
	if c.WarmUp == 0 {
		c.clients.start()
	}
	c.runWatched(c.Duration, c.WarmUp)
	c.player.Report(&c.result)
	c.reportTroubles()
	c.reportRates()
	if !c.hasLoad() {
		return
	}
	if c.reportCapacity(); c.sockets != nil {
		c.sockets.warnIfUnfaithful()
	}
	c.until(c.Duration, func() bool { return c.clients.pending == 0 }) // the last requests get their time
	c.reportOutcomes()
	c.reportSteadiness()
}

// patience is how long a warm-up waits for the first commit.
func (s *setup) patience() time.Duration { return max(s.Duration, 20*s.Raft.ElectionTimeout) }
