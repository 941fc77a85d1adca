package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// impatientWriter gives up on writes that take long, and then writes something else through another agent. Once that is
// acknowledged, the first write must not come any more. Each pair of writes has a key of its own.
type impatientWriter struct {
	idle
	w     *World
	id    int
	rng   *prng.Rand
	round int
	again []string // the keys whose second write was acknowledged
	over  bool
}

const (
	impatientPrefix = "hurried/"
	// patience is how long it waits for an answer at least, and then how long until its next write.
	patience = 700 * ms
	older    = "older"
	newer    = "newer"
)

func impatientWriters(w *World) (all []actor) {
	for id := range 3 {
		all = append(all, &impatientWriter{w: w, id: id, rng: w.rng.Fork("hurried-" + strconv.Itoa(id))})
	}
	return all
}

func (x *impatientWriter) start() { x.later() }
func (x *impatientWriter) stop()  { x.over = true }
func (x *impatientWriter) later() {
	x.w.After(x.w.paced(x.rng.Duration(10*ms, 500*ms)), "hurried", -1, x.next)
}

func (x *impatientWriter) next() {
	h := x.w.hosts[x.rng.IntN(len(x.w.hosts))]
	switch {
	case x.over:
		return
	case h.state != hostUp:
		x.later()
		return
	}
	x.round++
	key, answered := fmt.Sprintf("%s%d/%d", impatientPrefix, x.id, x.round), false
	asked := x.w.Now()
	giveUp := h.request(set(key, older), func(*wire.Response) { answered = true })
	x.w.After(patience*time.Duration(1+x.rng.IntN(2)*x.rng.IntN(5)), "hurried", -1, func() {
		if answered {
			x.later()
			return
		}
		giveUp()
		x.w.After(patience+x.clockError(), "hurried", -1, func() { x.write(key, asked) })
	})
}

// clockError is how wrong servers may be about the time that a write was on its way. It passes two of them at most.
func (x *impatientWriter) clockError() time.Duration {
	return 2 * patience * time.Duration(4*x.w.faults.DriftPercent) / 100
}

// write makes the second write. A server whose clocks have both been wrong cannot tell that the first one is too old.
func (x *impatientWriter) write(key string, first time.Duration) {
	x.w.askAny(x.rng, set(key, newer), func(resp *wire.Response) {
		if resp.Code == wire.OK && !x.w.clocksWrongSince(first) {
			x.w.cover("a write after one that was given up")
			x.again = append(x.again, key)
		}
		x.later()
	})
}

// rest looks at all keys. By then each write has come that ever will.
func (x *impatientWriter) rest() {
	looked := false
	var look func()
	all := &wire.Read{Query: &catalog.KVListQuery{Prefix: impatientPrefix}, Consistency: wire.Consistent}
	look = func() {
		written := slices.Clone(x.again) // others are under way
		x.w.askAny(x.rng, &wire.Request{Read: all}, func(resp *wire.Response) {
			if resp.Code != wire.OK {
				x.w.After(second, "hurried", -1, look)
				return
			}
			x.check(written, resp.Answer.Value.([]*catalog.DirEntry))
			looked = true
		})
	}
	look()
	x.w.expect("what impatient clients wrote", time.Minute, func() bool { return looked })
}

func (x *impatientWriter) check(written []string, entries []*catalog.DirEntry) {
	values := map[string]string{}
	for _, e := range entries {
		values[e.Key] = string(e.Value)
	}
	for _, key := range written {
		if values[key] != newer {
			x.w.fail("late writes", "%s is %q, which its client gave up before it wrote %q", key, values[key], newer)
		}
	}
}

func set(key, value string) *wire.Request {
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte(value)}
	return command(write)
}
