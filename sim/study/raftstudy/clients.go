package raftstudy

import (
	"errors"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/sim/virtual"
)

// maxBackoff bounds the further pause of a client whose request has failed.
const maxBackoff = 50 * time.Millisecond

// clients send the requests of a run: at their rates, or each after the response to the one before.
type clients struct {
	c                    *cluster
	keys, routes, pauses *prng.Rand
	awaiting             []*client

	sent              uint64
	measured, pending int // requests from time zero on, and those of them that have not ended
	writes, reads     successes
	metDeposed        bool
	sparedDeposed     bool // a read went to the newest leader by rule, while another server took itself for the leader
}

type successes struct {
	at        []time.Duration
	latencies []time.Duration // of the requests from time zero on
}

// client awaits each response.
type client struct{ open *request }

type request struct {
	id   uint64 // from 1
	read bool
	key  int
	sent time.Duration

	at              *host
	epoch           int     // of that host
	by              *client // nil: nobody waits for it
	measured, ended bool
	term, index     uint64 // of its entry in Raft's log; a read may have only an index
	mustSee         uint64 // see register.known

	call *protocol.Call // at a node of the lab
}

func (l *clients) start() {
	c := l.c
	l.keys, l.routes, l.pauses = c.rng.Fork("keys"), c.rng.Fork("routes"), c.rng.Fork("clients")
	if c.Load.Clients == 0 || !c.hasLoad() {
		l.repeat("write", c.Load.Writes)
		l.repeat("read", c.Load.Reads)
		return
	}
	for range c.Load.Clients {
		one := &client{}
		l.awaiting = append(l.awaiting, one)
		l.think(one, 0)
		l.watchTimeout(one)
	}
}

// repeat sends requests after random pauses.
func (l *clients) repeat(kind string, rate float64) {
	c, rng := l.c, l.c.rng.Fork(kind)
	var plan func()
	plan = func() {
		pause := rng.Duration(0, 2*time.Second).Seconds() / rate
		if rate == 0 || pause >= (c.ends-c.Now()).Seconds() {
			return
		}
		c.After(time.Duration(pause*float64(time.Second)), kind, virtual.NoHost, func() {
			l.send(&request{read: kind == "read"})
			plan()
		})
	}
	plan()
}

// think sends a client's next request after a random pause.
func (l *clients) think(one *client, backoff time.Duration) {
	const parts = 1 << 30
	load := &l.c.Load
	l.c.After(l.pauses.Duration(0, 2*load.ThinkTime+backoff), "request", virtual.NoHost, func() {
		l.send(&request{by: one, read: l.pauses.Chance(uint64(load.Reads/(load.Reads+load.Writes)*parts), parts)})
	})
}

// watchTimeout keeps one timer for a client, where one for each request would fill the agenda.
func (l *clients) watchTimeout(one *client) {
	c, since := l.c, l.c.Now()
	if r := one.open; r != nil && r.sent+c.Load.ClientTimeout <= c.Now() {
		c.respond(r, false)
	} else if r != nil {
		since = r.sent
	}
	c.At(since+c.Load.ClientTimeout, "timeout", virtual.NoHost, func() { l.watchTimeout(one) })
}

// redirect makes the clients that wait at another server turn to a new leader.
func (l *clients) redirect() {
	leader := l.c.leader()
	for _, one := range l.awaiting {
		if r := one.open; r != nil && (r.at != leader || r.epoch != leader.epoch) && l.c.Load.Route == toNewest {
			l.c.respond(r, false)
		}
	}
}

func (l *clients) send(r *request) {
	c := l.c
	if c.Now() >= c.ends {
		return
	}
	if l.sent++; l.sent*uint64(c.Servers) > maxMessages {
		c.fail(errors.New("the clients have sent too many requests: lower duration, writes, reads or clients"))
	}
	r.id, r.sent, r.measured = l.sent, c.Now(), c.began != forever
	if r.measured {
		l.measured, l.pending = l.measured+1, l.pending+1
	}
	if r.by != nil {
		r.by.open = r
	}
	if c.Load.Keys > 1 {
		r.key = l.keys.IntN(c.Load.Keys)
		c.Note("key", uint64(r.key))
	}
	if r.at = l.route(r); r.at == nil {
		c.respond(r, false)
		return
	}
	r.epoch = r.at.epoch
	c.drawing.request(r, "begins")
	r.at.request(r)
	r.at.finishInput()
}

// route returns the server for a request, or nil.
func (l *clients) route(r *request) *host {
	c, to := l.c, l.c.leader()
	if c.leaderless || c.Load.Route != toNewest {
		able := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.down || !c.leaderless && !h.role().leads })
		if len(able) > 0 {
			to = able[l.routes.IntN(len(able))]
			l.metDeposed = l.metDeposed || len(able) > 1
		}
	} else if r.read && c.Load.ReadAt != "follower" && !l.sparedDeposed {
		l.sparedDeposed = slices.ContainsFunc(c.hosts, func(h *host) bool { return h != to && !h.down && h.role().leads })
	}
	if to == nil || !r.read || c.Load.ReadAt != "follower" {
		return to
	}
	followers := slices.DeleteFunc(c.others(to), func(h *host) bool { return h.down })
	if len(followers) == 0 {
		return nil
	}
	return followers[r.id%uint64(len(followers))]
}

// respond ends a request, unless its client has given up.
func (c *cluster) respond(r *request, ok bool) {
	if r.ended {
		return
	}
	if r.call != nil {
		r.call.Abandon()
	}
	l, backoff := c.clients, maxBackoff
	if r.ended = true; r.measured {
		l.pending--
	}
	if ok {
		backoff = 0
		l.count(r)
		c.drawing.request(r, "succeeds")
	}
	if r.by != nil {
		r.by.open = nil
		l.think(r.by, backoff)
	}
}

func (l *clients) count(r *request) {
	kind := &l.writes
	if r.read {
		kind = &l.reads
	}
	if kind.at = append(kind.at, l.c.Now()); r.measured {
		kind.latencies = append(kind.latencies, l.c.Now()-r.sent)
	}
}

// busySince is when the first write succeeded, or the first read of a load without writes.
func (l *clients) busySince() time.Duration {
	at := l.writes.at
	if l.c.Load.Writes == 0 {
		at = l.reads.at
	}
	if len(at) == 0 {
		return forever
	}
	return at[0]
}
