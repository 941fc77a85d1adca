package node

import (
	"cmp"
	"math"
	"slices"
	"time"

	"concord/catalog"
	"concord/raft"
	raftquorum "concord/raft/quorum"
	"concord/wire"
)

// Measured tells a server how full its disk is. A driver that has a disk sends it unasked, often while entries are
// applied, and every few seconds otherwise. A server that gets none takes all disks for infinite.
type Measured struct {
	wire.Space
	// State is the size of the state, with what is not flushed yet.
	State int64
}

func (m *Measured) tell(n *Node) { n.server.space.measured(m) }

// space is the duty that knows how much room the disks of a quorum have. See "Full disks" in datadir/DESIGN.md.
type space struct {
	timer
	s   *server
	own *Measured // nil: nothing is measured
	// leastState is the least size of the state since this server has had no room.
	leastState int64
	replayed   bool // the state had caught up with the log when that was measured
	// refusing is the leader's decision. Followers copy it, so that an election does not end it.
	refusing bool

	// Only a leader has the rest.
	reports    map[raft.ID]*wire.Space // of this term; nil: that server measures nothing
	ledger     ledger
	ampleUntil int64         // no command needs a look before the ledger has reached this total
	lackSince  time.Duration // since when the quorum has had no room; 0: it has some
	limitAt    time.Duration // before which the limit of the history is not raised
	limiting   bool          // a change of that limit is under way
	handOverAt time.Duration
	gate       spaceGate
}

const (
	unlimited = math.MaxInt64 / 2
	// spaceInterval is the time between a leader's questions while writes depend on them.
	spaceInterval = 50 * time.Millisecond
	// spacePatience is how long the servers get to reclaim space before a write is refused. They give up the history
	// last, after historyPatience.
	spacePatience   = 4 * time.Second
	historyPatience = time.Second
	// spaceRetry is the time before the leader hands over again, or gives the history room back.
	spaceRetry = 10 * time.Second
	// smallCost is the most that a command may cost to get into the last part of the reserve.
	smallCost = 32 << 10
)

func newSpace(s *server) *space {
	return &space{timer: timer{never}, s: s, reports: map[raft.ID]*wire.Space{}, ampleUntil: unlimited,
		gate: spaceGate{s: s, slow: map[reservation]slowWeight{}}}
}

// Space is how full this server's disk is; nil: that is not measured.
func (n *Node) Space() *wire.Space {
	if n.server == nil || n.server.space.own == nil {
		return nil
	}
	own := n.server.space.own.Space
	own.Refusing = n.server.space.refusing
	return &own
}

func (k *space) isShort() bool { return k.own != nil && k.own.IsShort() }

// fitsCopy tells whether this server's disk has room for a second state.
func (k *space) fitsCopy() bool { return k.own == nil || k.own.Free-k.own.Reserve/2 >= k.own.State }

func (k *space) measured(m *Measured) {
	// What the log or a snapshot adds to the state after a start is not the fault of the writes that go on.
	if !k.replayed || k.own.Room() >= 0 || m.Room() >= 0 || m.State < k.leastState {
		k.leastState, k.replayed = m.State, k.s.replay.done && m.Applied > 0
	}
	if m.Grown, k.own = m.State-k.leastState, m; m.IsShort() {
		k.s.compact.shrink(int(m.Reserve / 8))
	}
	k.tick()
}

// reported takes another server's response to a checkup.
func (k *space) reported(id raft.ID, report *wire.Space) {
	switch {
	case k.own == nil:
	case k.s.leads():
		k.reports[id] = report
		k.tick()
	case id == k.s.leader:
		k.refusing = report != nil && report.Refusing
	}
}

func (k *space) lead(leadership) {
	if k.own != nil {
		k.ampleUntil, k.at = 0, k.s.n.now
	}
}

func (k *space) follow() {
	clear(k.reports)
	k.at, k.ledger, k.ampleUntil, k.lackSince = never, ledger{}, unlimited, 0
	k.gate.release()
}

func (k *space) tick() {
	l, leads := k.s.leadership()
	if k.at = never; !leads {
		return
	}
	now, room := l.n.now, k.room(catalog.Adds, 0)
	// A command that is not weighed may copy a whole budget into the history.
	k.ampleUntil = k.ledger.total + room - 2*int64(l.history.maxBytes) - 8*wire.Margin(k.own.Total)
	if k.lackSince = cmp.Or(k.lackSince, now); room >= 0 {
		k.lackSince = 0
	}
	switch {
	case k.refusing && room >= k.resumeRoom():
		k.refusing = false
		l.n.log(Info, "server", "the servers' disks have room again, so all writes are accepted")
	case k.lacksFor(spacePatience):
		k.refuseGrowth()
	}
	k.gate.release()
	k.limitHistory(l, room)
	k.handOver(room)
	k.askVoters()
}

func (k *space) lacksFor(d time.Duration) bool { return k.lackSince != 0 && k.s.n.now-k.lackSince >= d }

// resumeRoom is the room from which new data is accepted again. With less, that would soon end again.
func (k *space) resumeRoom() int64 { return k.own.Reserve / 4 }

// refuseGrowth begins to refuse all new data, unless only a large write has lacked room.
func (k *space) refuseGrowth() {
	if !k.refusing && k.room(catalog.Adds, 0) < k.resumeRoom() {
		k.refusing = true
		k.s.n.log(Error, "server", "the servers' disks are full, so writes that add data are refused: "+spaceRemedy)
	}
}

// askVoters gets new reports while the usual checkups are too rare.
func (k *space) askVoters() {
	s, waited := k.s, len(k.gate.held) > 0
	if waited {
		k.at = s.n.now + spaceInterval
	}
	for _, id := range s.config.VoterIDs() {
		p := s.checkups.of(id)
		report, known := k.reports[id]
		outdated := report != nil && k.ledger.total >= k.ampleUntil && (waited || k.ledger.after(report.Applied) > smallCost)
		if (!known || outdated) && !p.missed && s.n.now-p.asked >= spaceInterval {
			s.checkups.ask(id)
		}
	}
}

// room is how many bytes each server of the best quorum has for a command of some growth and cost. A server that does
// not respond is in no quorum.
func (k *space) room(growth catalog.Growth, cost int64) int64 {
	s := k.s
	var rooms []int64
	for _, id := range s.config.VoterIDs() {
		if id == s.n.cfg.Raft.ID || s.checkups.of(id).responds(s.n.now) {
			rooms = append(rooms, k.roomOf(id, growth, cost))
		}
	}
	if len(rooms) == 0 { // this leader is being removed
		return unlimited
	}
	slices.Sort(rooms)
	return rooms[max(0, len(rooms)-raftquorum.Size(s.config.Voters()))]
}

// roomOf is the same for one server. Until that has reported, it counts as equal to the leader.
func (k *space) roomOf(id raft.ID, growth catalog.Growth, cost int64) int64 {
	report, known := k.reports[id]
	switch {
	case !known:
		report = &k.own.Space
	case report == nil:
		return unlimited
	}
	return roomIn(report, growth, cost) - k.ledger.after(report.Applied)
}

// roomIn is the room on one disk. The writes that go on must leave the room for compactions, or no deletion could free
// any. But another program may have taken that room already. So the bound is on what they have added themselves.
// Large overwrites reach it first, so that they cannot stop discovery, and small ones last, because those are the checks.
func roomIn(disk *wire.Space, growth catalog.Growth, cost int64) int64 {
	last := disk.Free - disk.Reserve/2
	if cost <= smallCost {
		last += disk.Reserve / 4
	}
	switch left, margin := max(0, disk.Room())-disk.Grown, wire.Margin(disk.Total); {
	case growth == catalog.Adds:
		return disk.Room()
	case growth == catalog.Keeps && cost > smallCost:
		return min(last, left+margin)
	case growth == catalog.Essential:
		return min(last-disk.Reserve/8, left+margin+disk.Reserve/8)
	case growth == catalog.Keeps:
		return min(last, left+margin+disk.Reserve/4)
	}
	return last
}

// limitHistory shrinks the history while there is no room, because it has a copy of each value that is deleted.
// Afterwards it lets the history have a quarter of the room, until that is all that its settings ask for.
func (k *space) limitHistory(l leadership, room int64) {
	h := l.history
	if !h.on || k.limiting || !l.dedup.ready() || !l.Permits(catalog.SinceHistoryLimit) {
		return
	}
	limit, wanted := max(uint64(k.own.Reserve/8), catalog.MinHistoryLimit), catalog.LargestBudget(h.maxBytes)
	switch offered := uint64(max(0, room/4)); {
	case k.refusing || k.lacksFor(historyPatience) || k.gate.waitsFor(historyPatience):
		if k.limitAt = l.n.now + spaceRetry; h.keyBytes <= limit {
			return
		}
		l.n.log(Warn, "server", "dropping older records of the history, because the servers' disks are almost full",
			"bytes_per_budget", limit)
	case h.keyBytes < wanted && offered >= min(2*h.keyBytes, wanted) && l.n.now >= k.limitAt:
		limit = offered
	default:
		return
	}
	k.limiting = true
	l.Propose(&catalog.TendHistory{Limit: limit}, func(*wire.Response) { k.limiting = false })
}

// handOver gives up the leadership if this disk is full, and those of a quorum are far from it. Writes go on then, and
// this server will not be able to store them.
func (k *space) handOver(room int64) {
	s, plenty := k.s, 2*wire.Margin(k.own.Total)
	hasRoom := func(id raft.ID) bool { return k.roomOf(id, catalog.Adds, 0) > plenty && s.repair.isWhole(id) }
	if k.own.Room() < -plenty/4 && room > plenty && s.n.now >= k.handOverAt && s.handOver(hasRoom) {
		k.handOverAt = s.n.now + spaceRetry
		s.n.log(Warn, "raft", "transferring leadership because of the full disk")
	}
}

// ledger adds up what a leader's entries cost each disk. A fast writer could fill one between two reports.
type ledger struct {
	total     int64
	marks     []ledgerMark
	forgotten int64 // the total before the first mark
}

// ledgerMark is the total up to an entry.
type ledgerMark struct {
	index uint64
	total int64
}

const maxLedgerMarks = 4096

// mark notes the last entry so far. Small proposals share a mark.
func (l *ledger) mark(index uint64) {
	if n := len(l.marks); n > 1 && l.total-l.marks[n-2].total <= smallCost {
		l.marks = l.marks[:n-1]
	} else if n == maxLedgerMarks {
		l.forgotten, l.marks = l.marks[0].total, l.marks[1:]
	}
	l.marks = append(l.marks, ledgerMark{index, l.total})
}

// after is the cost of the entries after an index.
func (l *ledger) after(index uint64) int64 {
	i, _ := slices.BinarySearchFunc(l.marks, index+1, func(m ledgerMark, i uint64) int { return cmp.Compare(m.index, i) })
	if i == 0 {
		return l.total - l.forgotten
	}
	return l.total - l.marks[i-1].total
}
