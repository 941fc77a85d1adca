package raftstudy

import (
	"time"

	"concord/internal/setting"
	"concord/prng"
	"concord/protocol"
	"concord/sim/trace"
	"concord/sim/virtual"
)

// program is what runs on a host: Raft, or another protocol. It outlives a crash, because it has the disk's contents.
type program interface {
	// start begins a life. After a crash, it drops what was not synced.
	start() error
	role() role
	receive(from int, message any)
	// wake passes the timer, if its time has come.
	wake()
	// refused tells that a message did not reach a peer, and closed that the peer's process has ended. These two are
	// events, which the program may add to its inputs.
	refused(peer int)
	closed(peer int)
	// request is called when a client sends a request, and returns the input for its arrival. That input ends in a call
	// of host.reply: now, later or never.
	request(*request) (serve func())
	// flush ends each turn. fed tells whether the turn had an input.
	flush(fed bool)
	// typeOf returns the name under which a message is counted.
	typeOf(message any) string
	// describe and status are for a drawing.
	describe(message any) trace.Detail
	status() trace.Status
}

// role is what a server believes of itself.
type role struct {
	term  uint64
	leads bool
	protocol.Role
}

// host is a machine with a processor, a disk and a link.
type host struct {
	program
	processor
	c         *cluster
	index     int
	name      string
	rng, disk *prng.Rand

	down    bool
	stopped time.Duration // when it last went down
	killed  bool          // only its process ended last, so it refuses connections while it is down
	epoch   int           // rises when it stops or starts
	was     role          // after its last input
	open    int           // requests of this life that have not ended

	processorUse, diskUse meter
}

func (c *cluster) addHost() {
	index := len(c.hosts)
	h := &host{c: c, index: index, name: nameOf(index), rng: c.rng.Fork(string(idOf(index)))}
	h.disk, c.hosts = h.rng.Fork("disk"), append(c.hosts, h)
	if c.program != nil {
		h.program = c.program(h)
	} else {
		h.program = newServer(h)
	}
}

func nameOf(index int) string {
	if index < 26 {
		return string(rune('a' + index))
	}
	return setting.Numbered(index)
}

// after plans an event of the host, which happens if the host runs until then.
func (h *host) after(d time.Duration, kind string, event func()) {
	epoch := h.epoch
	h.c.After(d, kind, h.index, func() {
		if !h.down && h.epoch == epoch {
			h.c.drawing.input(h, kind)
			event()
			h.finishInput()
		}
	})
}

func (h *host) finishInput() {
	h.takeTurn()
	was := h.was
	h.was = h.role()
	h.c.drawing.state(h, h.was != was)
	if h.was != was && (h.c.specialists || h == h.c.leader()) {
		h.c.clients.redirect()
	}
}

// diskTime draws the time of a read or a write.
func (h *host) diskTime() time.Duration {
	if h.c.ideal {
		return 0
	}
	return h.c.player.Disk(h.index, h.c.Disk).Draw(h.disk)
}

// syncTime draws the time of a sync that begins at a time.
func (h *host) syncTime(from time.Duration) time.Duration {
	h.c.syncs++
	takes := h.diskTime()
	h.diskUse.add(h.c.Now(), from, takes)
	return takes
}

func (h *host) stop(killed bool) {
	c := h.c
	h.down, h.killed, h.stopped = true, killed, c.Now()
	h.epoch++
	h.processor, h.open = processor{}, 0
	h.processorUse.cancel(c.Now())
	h.diskUse.cancel(c.Now())
	c.closeConnections(h)
	c.drawing.add(trace.Crash, h)
	if !killed || c.is(failover) && h.index != c.roles.Leader { // in that scenario only the leader is missed
		return
	}
	for _, peer := range c.hosts {
		if l := (virtual.Link{From: h.index, To: peer.index}); !peer.down && c.net.Connected(l) {
			// The connection is closed, and the next one is refused.
			peer.after(c.net.Delay(l)+c.net.RoundTrip(l), "refused", func() { peer.closed(h.index) })
		}
	}
}

func (h *host) restart() {
	h.down = false
	h.epoch++
	h.c.drawing.add(trace.Start, h)
	if err := h.start(); err != nil {
		h.c.fail(err)
		return
	}
	h.finishInput()
}
