package raftstudy

import (
	"errors"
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
	routes, pauses, ways *prng.Rand
	keys                 keys
	sites                []*site // to which the clients are assigned in turn; nil: they have none
	awaiting             []*client

	outcomes
	sent               uint64
	pending            int // requests from time zero on that have not ended
	timeouts, refusals int // of the requests from time zero on
	messages, bytes    int // of the requests and responses since time zero
	stored             int // bytes of all writes at all nodes of the lab
	backlog            backlog
	metDeposed         bool
	sparedDeposed      bool // a read went to the newest leader by rule, while another server took itself for the leader
}

// client awaits each response.
type client struct {
	number int // from 1
	site   *site
	open   *request
}

type request struct {
	id   uint64 // from 1
	read bool
	key  int
	site *site // nil: its client is beside its server
	sent time.Duration

	at                  *host
	epoch               int     // of that host
	by                  *client // nil: nobody waits for it
	measured, ended     bool
	preloads            bool // it is in no measure
	succeeded, timedOut bool
	term, index         uint64 // of its entry in Raft's log; a read may have only an index
	mustSee             knowledge

	call     *protocol.Call // at a node of the lab
	response string         // of that node, without padding
}

func newClients(c *cluster) *clients {
	return &clients{c: c, routes: c.rng.Fork("routes"), pauses: c.rng.Fork("clients"), ways: c.rng.Fork("ways"),
		keys:  keys{keySettings: c.Keys, rng: c.rng.Fork("keys"), idle: map[*site][]int{}, wasRead: map[int]bool{}},
		sites: newSites(c.clientRegions)}
}

func (l *clients) start() {
	c := l.c
	if c.Load.Clients == 0 || !c.hasLoad() {
		l.repeat("write", c.Load.Writes)
		l.repeat("read", c.Load.Reads)
		return
	}
	for i := range c.Load.Clients {
		one := &client{number: i + 1, site: l.siteOf(i)}
		l.awaiting = append(l.awaiting, one)
		l.think(one, 0)
		l.watchTimeout(one)
	}
}

// repeat sends requests after random pauses.
func (l *clients) repeat(kind string, rate float64) {
	c, rng, sites := l.c, l.c.rng.Fork(kind), l.c.rng.Fork("sites of "+kind)
	var plan func()
	plan = func() {
		pause := c.Load.pause(rng, time.Second, 0).Seconds() / rate
		if rate == 0 || pause >= (c.ends-c.Now()).Seconds() {
			return
		}
		c.After(time.Duration(pause*float64(time.Second)), kind, virtual.NoHost, func() {
			l.send(&request{read: kind == "read", site: l.drawSite(sites)})
			plan()
		})
	}
	plan()
}

// think sends a client's next request after a random pause.
func (l *clients) think(one *client, backoff time.Duration) {
	const parts = 1 << 30
	load := &l.c.Load
	l.c.After(load.pause(l.pauses, load.ThinkTime, backoff), "request", virtual.NoHost, func() {
		l.send(&request{by: one, site: one.site, read: l.pauses.Chance(uint64(load.Reads/(load.Reads+load.Writes)*parts), parts)})
	})
}

// watchTimeout keeps one timer for a client, where one for each request would fill the agenda.
func (l *clients) watchTimeout(one *client) {
	c, since := l.c, l.c.Now()
	if r := one.open; r != nil && r.sent+c.Load.ClientTimeout <= c.Now() {
		r.timedOut = true
		c.respond(r, false)
	} else if r != nil {
		since = r.sent
	}
	c.At(since+c.Load.ClientTimeout, "timeout", virtual.NoHost, func() { l.watchTimeout(one) })
}

func (l *clients) send(r *request) {
	c := l.c
	if c.Now() >= c.ends {
		return
	}
	if l.sent++; l.sent*uint64(c.Servers) > maxMessages {
		c.fail(errors.New("the clients have sent too many requests: lower duration, writes, reads or clients"))
	}
	if !r.read && c.program != nil && c.sizeIsOpen() {
		if l.stored += c.Servers * c.Load.WriteBytes; l.stored > maxOwnBytes {
			c.fail(errStoresTooMuch)
		}
	}
	r.id, r.sent, r.measured = l.sent, c.Now(), c.began != forever
	if r.measured {
		l.pending++
		l.eachOutcomes(r, func(o *outcomes) { o.kindOf(r).measured++ })
		if r.by == nil {
			l.backlog.sample(c.Now(), l.open())
		}
	}
	if r.by != nil {
		r.by.open = r
	}
	if c.keyed() && !r.preloads {
		r.key = l.keys.draw(r.site)
		c.Note("key", uint64(r.key))
	}
	if r.at = l.route(r); r.at == nil {
		c.respond(r, false)
		return
	}
	r.epoch = r.at.epoch
	r.at.open++
	c.drawing.begin(r)
	l.carry(r, r.at.request(r))
}

// open counts the requests that wait at running servers.
func (l *clients) open() (requests int) {
	for _, h := range l.c.hosts {
		requests += h.open
	}
	return requests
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
	if r.ended, r.succeeded = true, ok; r.at != nil && r.at.epoch == r.epoch {
		r.at.open--
	}
	if l.count(r); ok {
		backoff = 0
		l.keys.release(r)
	}
	if r.by != nil {
		r.by.open = nil
		l.think(r.by, backoff)
	}
}

func (l *clients) count(r *request) {
	if r.measured {
		l.pending--
	}
	if r.measured && r.timedOut {
		l.timeouts++
	} else if r.measured && !r.succeeded {
		l.refusals++
	}
	if r.succeeded && !r.preloads {
		l.eachOutcomes(r, func(o *outcomes) { o.succeed(r, l.c.Now()) })
		l.keys.noteSuccess(r)
	}
}

// eachOutcomes visits the outcomes of all clients, and those of the request's site.
func (l *clients) eachOutcomes(r *request, visit func(*outcomes)) {
	if visit(&l.outcomes); r.site != nil {
		visit(&r.site.outcomes)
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
