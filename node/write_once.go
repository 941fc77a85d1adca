package node

import (
	"cmp"
	"hash/crc64"
	"time"

	"concord/catalog"
	"concord/node/clock"
	"concord/node/machine"
	"concord/wire"
)

// dedup keeps a leader from proposing a write twice (DESIGN.md). A write is running here, or has a receipt, or is new.
type dedup struct {
	s        *server
	receipts *machine.Receipts
	running  map[wire.WriteID]*call // in this term
	term     uint64                 // of the last applied entry
	stamped  time.Duration          // when this server made or applied the last stamp, by Clock.Counted
}

func newDedup(s *server, receipts *machine.Receipts) *dedup {
	if receipts == nil {
		receipts = new(machine.Receipts)
	}
	return &dedup{s: s, receipts: receipts, running: map[wire.WriteID]*call{}, stamped: s.n.clock.Counted(s.n.now)}
}

// ready tells whether this server leads, and has the receipts of all earlier terms.
func (d *dedup) ready() bool { return d.s.leadsIn(d.term) }

// applied notes the term of the last applied entry, and whether the receipts have new stamps.
func (d *dedup) applied(term uint64, stamps bool) {
	was := d.ready()
	if d.term = term; stamps && !was {
		d.stamped = d.s.n.clock.Counted(d.s.n.now)
	}
	if !was && d.ready() {
		d.s.n.calls.retry = d.s.n.now
	}
}

func (d *dedup) sinceStamp() time.Duration { return max(0, d.s.n.clock.Counted(d.s.n.now)-d.stamped) }

// takes answers a write that is not new, or lets it wait. It reports false if the write may begin.
func (d *dedup) takes(c *call) bool {
	n := d.s.n
	if !d.ready() {
		n.hold(c)
		return true
	}
	if first := cmp.Or(d.running[c.write.ID], d.running[c.write.OtherID]); first != nil {
		first.repeats = append(first.repeats, c)
		n.calls.wait(c, c.deadline)
		return true
	}
	write := c.write
	write.Age = n.ageOf(c)
	receipt, covered, err := d.find(write, ownerOf(c))
	covered += d.sinceStamp()
	switch age := write.Age; {
	case err != nil:
		n.answer(c, unknown(err.Error()))
	case receipt != nil:
		d.replay(c, receipt)
	case c.req.Command == nil && c.req.Procedure == nil:
		n.answer(c, notSeen())
	case c.write.Key != nil && d.s.allKnow(catalog.SinceWriteIDs) != nil: // a follower would not keep it
		n.answer(c, noKeys())
	case c.write.Key != nil && !d.receipts.TakesKeys(ownerOf(c), d.sinceStamp()):
		n.answer(c, &wire.Response{Code: wire.Busy,
			Err: "the servers have no room for more idempotency keys of this token: try again later, or without a key"})
	case c.write.Key == nil && age > 0 && covered-covered/clock.MaxDrift*2-promptly < age:
		n.answer(c, final(unknown("the write is too old to look up")))
	default:
		return false
	}
	return true
}

// find is Receipts.Find for both IDs of a write. The denial of another token says nothing about this one.
func (d *dedup) find(w wire.Write, owner uint64) (r *wire.Receipt, covered time.Duration, err error) {
	r, covered, err = d.receipts.Find(&w)
	if err == nil && r != nil && w.Key != nil && r.Owner != owner && r.Result != nil && r.Result.IsDenial() {
		r = nil
	}
	if err == nil && r == nil && w.OtherID != (wire.WriteID{}) {
		w.ID, w.OtherID = w.OtherID, wire.WriteID{}
		return d.find(w, owner)
	}
	return r, covered, err
}

func final(resp *wire.Response) *wire.Response {
	resp.Final = true
	return resp
}

var ownerTable = crc64.MakeTable(crc64.ECMA)

func ownerOf(c *call) uint64 {
	if c.req.Token == "" {
		return 0
	}
	return crc64.Checksum([]byte(c.req.Token), ownerTable)
}

// begin notes that the leader works on a write, until end.
func (d *dedup) begin(c *call) {
	if c.write.HasID() && d.ready() {
		d.running[c.write.ID], c.running = c, true
	}
}

// end lets the repetitions of a write look again.
func (d *dedup) end(c *call) {
	if c.running = false; d.running[c.write.ID] == c {
		delete(d.running, c.write.ID)
	}
	for _, r := range c.repeats {
		if cs := d.s.n.calls; r.timer != nil {
			cs.held, cs.retry = append(cs.held, r), d.s.n.now
		}
	}
	c.repeats = nil
}

// mayPropose tells whether a write is still known to be new. It is not if this server has lost its leadership since.
func (d *dedup) mayPropose(c *call) bool { return !c.write.HasID() || d.running[c.write.ID] == c }

// stamp adds the ID of a write to its entry.
func (d *dedup) stamp(c *call, entry []byte) []byte {
	if !c.write.HasID() {
		return entry
	}
	tick := d.sinceStamp()
	d.stamped += tick
	return wire.Stamped(entry, &wire.Stamp{ID: c.write.ID, Owner: ownerOf(c), Tick: tick, Key: c.write.Key,
		Retry: d.s.n.ageOf(c) > 0})
}
