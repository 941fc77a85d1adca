package sim

import (
	"fmt"
	"time"

	"concord/agent/wire"
)

type readerKind struct {
	name   string
	mode   wire.Consistency
	blocks bool
}

var readerKinds = []readerKind{{"stale reader", wire.Stale, false}, {"stale watcher", wire.Stale, true},
	{"default reader", wire.Default, false}, {"default watcher", wire.Default, true}}

// bulletinReader reads the bulletin at one agent, again and again. It retries after an error, and never gives up a
// request.
type bulletinReader struct {
	loop
	readerKind
	b      *bulletin
	host   *Host
	seen   uint64        // the version in the last response
	index  uint64        // of that response
	trying time.Duration // since when it has wanted a response; never: it pauses
	began  time.Duration // its open request, on the host's clock; never: there is none
}

func newBulletinReader(b *bulletin, h *Host, kind readerKind) *bulletinReader {
	x := &bulletinReader{readerKind: kind, b: b, host: h, trying: never, began: never}
	pause := 10 * ms
	if !kind.blocks { // a rare read finds an agent that has noticed nothing yet
		pause = pick(b.rng, 3*second, 20*second)
	}
	x.loop = b.w.newLoop("reader", x.String(), 0, pause, x.ask)
	return x
}

func (x *bulletinReader) String() string {
	return fmt.Sprintf("the %s at %s of %s", x.name, x.host.name, x.host.w.Datacenter)
}

// start lets only some watchers ask for confirmations, whose probes would hide a lack of the regular ones.
func (x *bulletinReader) start() {
	if x.later(); x.blocks && x.mode == wire.Stale && x.rng.Chance(1, 2) {
		x.confirm()
	}
}

func (x *bulletinReader) ask() {
	w, h, asked := x.w, x.host, x.w.Now()
	if x.trying = min(x.trying, asked); h.state != hostUp {
		x.retry()
		return
	}
	req := asOperator(&wire.Request{Read: &wire.Read{Query: bulletinQuery(), Consistency: x.mode}})
	if x.blocks {
		req.Read.MinIndex, req.Read.Wait = x.index, watchFor
	}
	if h.w != w {
		req.Datacenter = w.Datacenter
	}
	x.began = h.Now()
	h.request(req, func(resp *wire.Response) { x.answered(asked, resp) })
}

func (x *bulletinReader) retry() { x.w.After(250*ms, "reader", -1, x.ask) }

func (x *bulletinReader) answered(asked time.Duration, resp *wire.Response) {
	w := x.w
	if x.began = never; resp.Code != wire.OK {
		w.Logf("%v fails: %s", x, resp.Err)
		x.retry()
		return
	}
	x.seen, x.index = x.b.versionIn(resp.Answer.Value), resp.Answer.Index
	w.Logf("%v gets version %d from %q, of age %v", x, x.seen, resp.From, resp.LastContact)
	w.checkAge(x.host, resp, asked)
	if err := x.b.overdue(x.seen, x.b.excused[x.host], asked); err != nil {
		w.fail("fresh reads", "%v gets a response that %v", x, err)
	}
	if !x.blocks {
		x.trying = never
	}
	x.later()
}

// confirm asks up to when the open request has missed nothing, as the agent's cache does.
func (x *bulletinReader) confirm() {
	w, h := x.w, x.host
	if x.over {
		return
	}
	if w.After(x.rng.Duration(400*ms, 3*second), "confirm", -1, x.confirm); h.state != hostUp {
		return
	}
	h.input(func() {
		h.node.Confirm(w.Datacenter, func(until time.Duration) {
			h.later(0, "confirmed", func() { x.confirmed(until) }) // a response that the node has given comes first
		})
	})
}

func (x *bulletinReader) confirmed(until time.Duration) {
	if x.began >= until || x.index == 0 || !x.w.checksAges() {
		return
	}
	x.w.cover("confirmation of a waiting read checked")
	at := x.host.clock.When(until)
	if err := x.b.versions.Complete(x.seen, at-ageSlack); err != nil {
		x.w.fail("true age", "%v is confirmed until %v, but %v", x, at, err)
	}
}
