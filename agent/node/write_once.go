package node

import (
	"hash/crc64"
	"time"

	"concord/agent/node/clock"
	"concord/agent/node/forward"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog/level"
)

// dedup keeps a leader from proposing a write again that has a receipt (forward/DESIGN.md). The forwarder does so for writes
// that have none yet, because they are still running.
type dedup struct {
	calls    *forward.Forwarder
	leadsIn  func(term uint64) bool
	counted  func() time.Duration // the present time, by Clock.Counted
	position func() wire.Position
	finished func() bool // the upgrade from concord.7

	receipts *machine.Receipts
	term     uint64        // of the last applied entry
	stamped  time.Duration // when this server made or applied the last stamp, by Clock.Counted
}

func newDedup(s *server, receipts *machine.Receipts) *dedup {
	if receipts == nil {
		receipts = new(machine.Receipts)
	}
	counted := func() time.Duration { return s.n.clock.Counted(s.n.now) }
	finished := func() bool { return s.levels.Stored() >= level.Concord8 }
	return &dedup{calls: s.n.calls, leadsIn: s.leadsIn, counted: counted, position: s.position, finished: finished,
		receipts: receipts, stamped: counted()}
}

// ready tells whether this server leads, and has the receipts of all earlier terms.
func (d *dedup) ready() bool { return d.leadsIn(d.term) }

// applied notes the term of the last applied entry, and whether the receipts have new stamps.
func (d *dedup) applied(term uint64, stamps bool) {
	was := d.ready()
	if d.term = term; stamps && !was {
		d.stamped = d.counted()
	}
	if !was && d.ready() {
		d.calls.WakeSoon()
	}
}

func (d *dedup) sinceStamp() time.Duration { return max(0, d.counted()-d.stamped) }

// lookUp returns the receipt of a write, or a refusal if the write has none and still must not begin. It returns neither
// for a new write. A refusal with the code Late asks for a newer position.
func (d *dedup) lookUp(c *call) (_ *wire.Receipt, refusal *wire.Response) {
	id := c.Write
	id.Age = d.calls.Age(c)
	receipt, covered, err := d.find(id, ownerOf(c))
	switch {
	case err != nil:
		return nil, forward.Unknown(err.Error())
	case receipt != nil:
		return receipt, nil
	case c.Req.Command == nil && c.Req.Procedure == nil:
		return nil, notSeen()
	case id.Key != nil && !d.receipts.TakesKeys(ownerOf(c), d.sinceStamp()):
		return nil, &wire.Response{Code: wire.Busy,
			Err: "the servers have no room for more idempotency keys of this token: try again later, or without a key"}
	}
	return nil, d.uncovered(&id, covered)
}

// uncovered refuses a write that may have been applied before the receipts begin. Only the age can tell if the write, or
// an earlier attempt of it, may have met concord.7.
func (d *dedup) uncovered(w *wire.Write, covered machine.Coverage) *wire.Response {
	here := d.position()
	after, dated := w.In(here.Datacenter), len(w.After) > 0 && d.finished()
	switch {
	case (!dated || after.Added) && d.tooOld(w, covered.Time):
	case !dated || after.Cluster == here.Cluster && after.Index >= max(1, covered.After):
		return nil
	case after.Index == 0 || w.Age == 0:
		return &wire.Response{Code: wire.Late}
	}
	return final(forward.Unknown("the write is too old to look up"))
}

func (d *dedup) tooOld(w *wire.Write, covered time.Duration) bool {
	if covered = min(covered+d.sinceStamp(), maxWriteAge); w.Key != nil {
		covered = machine.KeyRetention
	}
	return w.Age > 0 && covered-covered/clock.MaxDrift*2-forward.MaxTransit < w.Age
}

// position is the last entry that this server has applied.
func (s *server) position() wire.Position {
	return wire.Position{Datacenter: s.n.cfg.Datacenter, Cluster: machine.EpochOfCluster(s.config.Cluster), Index: s.applied}
}

// find is Receipts.Find. The denial of another token says nothing about this one.
func (d *dedup) find(w wire.Write, owner uint64) (r *wire.Receipt, covered machine.Coverage, err error) {
	r, covered, err = d.receipts.Find(&w)
	if err == nil && r != nil && w.Key != nil && r.Owner != owner && r.Result != nil && r.Result.IsDenial() {
		r = nil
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
	e.Stamp(&wire.Stamp{ID: c.Write.ID, Owner: ownerOf(c), Tick: tick, Key: c.Write.Key, Retry: d.calls.Age(c) > 0})
}
