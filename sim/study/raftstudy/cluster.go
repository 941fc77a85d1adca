package raftstudy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"concord/prng"
	"concord/raft"
	"concord/sim/study"
	"concord/sim/study/ownnode"
	"concord/sim/virtual"
)

// cluster is one run.
type cluster struct {
	*virtual.Timeline
	*setup
	rng     *prng.Rand
	net     *virtual.Network
	hosts   []*host
	servers []*server // the programs of the hosts, if they run Raft
	clients *clients
	roles   study.Roles
	player  *study.Player // nil before time zero

	// ideal makes messages and disks take no time, for what is not measured.
	ideal    bool
	withheld func(*raft.Message) bool // tells whether the scenario keeps a message back; may be nil
	lanes    map[lane]*connection
	links    *virtual.Network // has only the limits of bandwidth; nil: there are none
	encoded  []byte

	watchers   []func(*server) // see each server whose state may have changed
	succession *succession     // nil until the leader has crashed
	newcomers  []*server       // that have asked to join
	verdict    verdict
	histories  map[int]*history // of a protocol of the lab, by key
	group      *ownnode.Group   // of such a protocol in the simulator
	drawing    *drawing         // nil: the run is not drawn
	sockets    *sockets         // nil: the hosts are simulated
	progress   func(share float64)

	commits                bool          // something has been committed
	began, ends            time.Duration // of the measurement; forever until it begins
	term                   uint64        // the highest when it began
	messages, bytes, syncs int
	tally                  *ownnode.Tally
	dropped                int
	longestTurn            time.Duration // of a host with costs
	result                 study.Result
	err                    error
}

const forever = raft.Never

// idOf has two digits, so that IDs sort as the indexes do.
func idOf(index int) raft.ID { return raft.ID(fmt.Sprintf("%02d", index)) }

func (c *cluster) server(id raft.ID) *server {
	index, _ := strconv.Atoi(string(id))
	return c.servers[index]
}

func members(count int) (c raft.Configuration) {
	for i := range count {
		c.Servers = append(c.Servers, raft.Server{ID: idOf(i), Suffrage: raft.Voter})
	}
	return c
}

func newCluster(s *setup, seed uint64) *cluster {
	c := &cluster{Timeline: virtual.NewTimeline(), setup: s, rng: prng.New(seed), ideal: true, began: forever,
		ends: forever, progress: func(float64) {}, lanes: map[lane]*connection{}, result: study.Result{Values: map[string]float64{}}}
	c.tally = ownnode.NewTally(s.Own())
	c.net = virtual.NewNetwork(c.Timeline, c.rng.Fork("network"))
	c.net.Matrix, c.clients = s.Latency.Matrix, newClients(c)
	if s.program == nil {
		c.startChecks()
	}
	for range s.Servers + s.joiners() {
		c.addHost()
	}
	return c
}

// fail ends the run with an error.
func (c *cluster) fail(err error) {
	c.err = cmp.Or(c.err, err)
	c.Stop()
}

// found starts the servers, and waits until a leader has brought all followers up to date.
func (c *cluster) found() {
	if c.InRealTime() {
		if err := c.launch(); err != nil {
			c.fail(err)
			return
		}
	}
	for _, h := range c.hosts {
		if err := h.start(); err != nil {
			c.fail(err)
			return
		}
		if c.program != nil {
			h.finishInput()
		}
	}
	if c.leaderless {
		return
	}
	if err := c.electFirst(c.hosts[c.mayLead[c.rng.Fork("leader").IntN(len(c.mayLead))]]); err != nil {
		c.fail(err)
	}
}

// electFirst lets a server campaign before all others. In a variant of Raft, they may refuse it and elect another.
func (c *cluster) electFirst(first *host) error {
	const attempts = 20
	first.finishInput() // the timers of the others start with its first message
	cfg := c.configOf(first.index)
	if !c.until(attempts*(cfg.ElectionTimeout+cfg.ElectionSpread), func() bool { return c.leader() != nil }) {
		return errors.New("a new cluster has no leader")
	}
	leader := c.leader().index
	if !slices.Contains(c.mayLead, leader) {
		return errors.New("the servers have elected a leader outside of leader-region")
	}
	if region := c.RegionOf(leader); region != "" {
		c.result.Drawn = study.Pairs{{Name: "leader-region", Value: region}}
	}
	c.run(0)
	return nil
}

func (c *cluster) highestTerm() (term uint64) {
	for _, h := range c.hosts {
		term = max(term, h.role().term)
	}
	return term
}

// leader returns the running leader with the highest term, or nil.
func (c *cluster) leader() (leader *host) {
	for _, h := range c.hosts {
		if !h.down && h.role().leads && (leader == nil || h.role().term > leader.role().term) {
			leader = h
		}
	}
	return leader
}

// others returns the first servers, except one.
func (c *cluster) others(one *host) []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts[:c.Servers]), func(h *host) bool { return h == one })
}

// until lets time pass until ok holds, and tells whether that was within d.
func (c *cluster) until(d time.Duration, ok func() bool) bool {
	for end := c.Now() + d; !ok(); {
		if !c.step(end) {
			return false
		}
	}
	return true
}

func (c *cluster) run(d time.Duration) { c.until(d, func() bool { return false }) }

// runWatched is run, for the warm-up or the duration. The time of the run that has passed before is done.
func (c *cluster) runWatched(d, done time.Duration) {
	const every = 64 // events
	from := c.Now()
	c.until(d, func() bool {
		if c.Timeline.Events()%every == 0 {
			c.progress((done + c.Now() - from).Seconds() / (c.WarmUp + c.Duration).Seconds())
		}
		return false
	})
}

func (c *cluster) step(end time.Duration) bool {
	if c.sockets != nil {
		return c.sockets.step(end)
	}
	return c.Step(end)
}
