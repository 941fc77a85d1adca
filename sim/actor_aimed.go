package sim

import (
	"fmt"
	"strconv"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	lin "concord/linearizability"
)

// aimedClients write on one side of a partition, and read on the other. Ordinary clients soon all wait for the side
// without a quorum. These reads keep their pace: if no client is free, there is one more.
type aimedClients struct {
	w                *World
	rng              *prng.Rand
	readers, writers []*Host // the agents that they ask; the first of the readers gets at least half of the reads
	free             []*client
	over             bool
}

const (
	// firstAimed is the number of the first such client, above those of all others.
	firstAimed = 30_000
	// aimedPatience is how long a read may take. Each that overlaps the others doubles the search for a linearization.
	aimedPatience = 60 * ms
)

func (w *World) aimClients(rng *prng.Rand, readers, writers []*Host) *aimedClients {
	return &aimedClients{w: w, rng: rng, readers: readers, writers: writers}
}

// write makes one write after the other, because concurrent ones make the search for a linearization hard.
func (x *aimedClients) write() {
	if x.over {
		return
	}
	c, key := x.client(), x.key()
	c.count++
	value := fmt.Sprintf("%d.%d", c.id, c.count)
	x.do(c, x.writers[x.rng.IntN(len(x.writers))], lin.Op{Kind: lin.Put, Key: key, Value: value}, set(key, value),
		func() { x.w.After(x.rng.Duration(50*ms, 200*ms), "aimed", -1, x.write) })
}

// read reads in either mode. A third of the reads are blocking queries, with an index that is long past.
func (x *aimedClients) read() {
	if x.over {
		return
	}
	r, h, key := x.rng, x.readers[0], x.key()
	if r.Chance(1, 2) {
		h = x.readers[r.IntN(len(x.readers))]
	}
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: key}}
	if r.Chance(1, 2) {
		read.Consistency = wire.Consistent
	}
	if r.Chance(1, 3) {
		read.MinIndex, read.Wait = 1, 100*ms
	}
	x.do(x.client(), h, lin.Op{Kind: lin.Get, Key: key}, &wire.Request{Read: read}, func() {})
	x.w.After(r.Duration(5*ms, 40*ms), "aimed", -1, x.read)
}

func (x *aimedClients) key() string { return "k" + strconv.Itoa(x.rng.IntN(x.w.Options.Keys)) }

func (x *aimedClients) client() (c *client) {
	if last := len(x.free) - 1; last >= 0 {
		c, x.free = x.free[last], x.free[:last]
		return c
	}
	x.w.aimed++
	return &client{w: x.w, at: x.w, id: firstAimed + x.w.aimed - 1, seen: map[string]lastRead{}}
}

func (x *aimedClients) do(c *client, h *Host, op lin.Op, req *wire.Request, then func()) {
	if h.state != hostUp {
		x.free = append(x.free, c)
		then()
		return
	}
	op.Client, op.Call, op.Node = c.id, x.w.Now(), h.name
	x.w.tracer.operation(h, &op)
	over := false
	finish := func(resp *wire.Response) {
		if !over {
			over, op.Return = true, x.w.Now()
			c.finish(&op, resp, false)
			x.w.tracer.operation(h, &op)
			x.free = append(x.free, c)
			then()
		}
	}
	giveUp := h.request(req, finish)
	if req.Read != nil {
		x.w.After(aimedPatience, "aimed", -1, func() {
			giveUp()
			finish(&wire.Response{Code: wire.Unknown})
		})
	}
}

// hasAimedClients tells whether a fault of the run brings such clients.
func (o Options) hasAimedClients() bool { return o.hasFault("vm-pause", "slow-clocks") }
