package node

import (
	"hash/crc64"
	"time"

	"concord/catalog"
	"concord/node/clock"
	"concord/node/forward"
	"concord/node/machine"
	"concord/wire"
)

// dedup keeps a leader from proposing a write again that has a receipt (forward/DESIGN.md). The forwarder does so for writes
// that have none yet, because they are still running.
type dedup struct {
	s        *server
	receipts *machine.Receipts
	term     uint64        // of the last applied entry
	stamped  time.Duration // when this server made or applied the last stamp, by Clock.Counted
}

func newDedup(s *server, receipts *machine.Receipts) *dedup {
	if receipts == nil {
		receipts = new(machine.Receipts)
	}
	return &dedup{s: s, receipts: receipts, stamped: s.n.clock.Counted(s.n.now)}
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
		d.s.n.calls.WakeSoon()
	}
}

func (d *dedup) sinceStamp() time.Duration { return max(0, d.s.n.clock.Counted(d.s.n.now)-d.stamped) }

// takes responds to a write that is not new, or may not be. It reports false if the write may begin.
func (d *dedup) takes(c *call) bool {
	n := d.s.n
	write := c.Write
	write.Age = n.calls.Age(c)
	receipt, covered, err := d.find(write, ownerOf(c))
	covered += d.sinceStamp()
	switch age := write.Age; {
	case err != nil:
		n.calls.Respond(c, forward.Unknown(err.Error()))
	case receipt != nil:
		d.replay(c, receipt)
	case c.Req.Command == nil && c.Req.Procedure == nil:
		n.calls.Respond(c, notSeen())
	case c.Write.Key != nil && d.s.levels.Lacking(catalog.SinceWriteIDs) != "": // a follower would not keep it
		n.calls.Respond(c, forward.NoKeys())
	case c.Write.Key != nil && !d.receipts.TakesKeys(ownerOf(c), d.sinceStamp()):
		n.calls.Respond(c, &wire.Response{Code: wire.Busy,
			Err: "the servers have no room for more idempotency keys of this token: try again later, or without a key"})
	case c.Write.Key == nil && age > 0 && covered-covered/clock.MaxDrift*2-forward.MaxTransit < age:
		n.calls.Respond(c, final(forward.Unknown("the write is too old to look up")))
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
	if c.Req.Token == "" {
		return 0
	}
	return crc64.Checksum([]byte(c.Req.Token), ownerTable)
}

// stamp adds the ID of a write to its entry.
func (d *dedup) stamp(e *wire.Entry, c *call) {
	if !c.Write.HasID() {
		return
	}
	tick := d.sinceStamp()
	d.stamped += tick
	e.Stamp(&wire.Stamp{ID: c.Write.ID, Owner: ownerOf(c), Tick: tick, Key: c.Write.Key, Retry: d.s.n.calls.Age(c) > 0})
}
