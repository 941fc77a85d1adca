package disks

import (
	"cmp"
	"math"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// Space knows how much room the disks of a quorum have. See "Full disks" in ../datadir/DESIGN.md.
type Space struct {
	at  time.Duration
	own *Measurement // nil: nothing is measured
	// leastState is the least size of the state since this server has had no room.
	leastState int64
	replayed   bool // the state had caught up with the log when leastState was measured
	// refusing is the leader's decision to refuse new data. Followers copy it, so that an election does not end it.
	refusing bool
	// appended is the size of the entries that this follower has taken since the last measurement.
	appended int64

	// Only a leader uses the remaining fields.
	reports    map[raft.ID]*wire.Space // of this term; nil: that server measures nothing
	ledger     ledger
	ampleUntil int64 // no command needs to be weighed before the ledger has reached this total
	shortfall  int64
	lackSince  time.Duration // since when the quorum has had no room; 0: it has some
	limitAt    time.Duration // the limit of the history is not raised earlier
	limiting   bool          // a LimitHistory is under way
	handOverAt time.Duration
	// inReserveSince is since when the leader has been down to its reserve; 0: it is not.
	inReserveSince time.Duration
}

const (
	unlimited = math.MaxInt64 / 2
	// reportInterval is the time between a leader's requests for reports while writes depend on them.
	reportInterval = 50 * time.Millisecond
	// SpacePatience is how long the servers get to reclaim space before a write is refused. They give up the history
	// last, after HistoryPatience.
	SpacePatience   = 4 * time.Second
	HistoryPatience = time.Second
	// reservePatience is how long a leader tries to get out of its reserve, before it hands over to voters with little more.
	reservePatience = time.Second
	// SpaceRetry is the time before the leader hands over again, or gives the history room back.
	SpaceRetry = 10 * time.Second
	// SmallCost is the most that a command may cost to get into the last part of the reserve.
	SmallCost = 32 << 10
	// SpaceRemedy is what an operator can do about full disks.
	SpaceRemedy = "delete keys or other files, or enlarge the disks"
)

// NewSpace returns the Space of a follower that has measured nothing.
func NewSpace() Space {
	return Space{at: never, reports: map[raft.ID]*wire.Space{}, ampleUntil: unlimited}
}

// Deadline is when a leader's next Review is due.
func (s *Space) Deadline() time.Duration { return s.at }

// Disk is the last measurement of this server's disk; nil: there is none.
func (s *Space) Disk() *Measurement { return s.own }

// IsRefusing tells whether the leader refuses all writes that add data.
func (s *Space) IsRefusing() bool { return s.refusing }

// Shortfall is how many bytes the quorum lacked at the last Review to end a refusal of new data; negative: it had more.
func (s *Space) Shortfall() int64 { return s.shortfall }

// Report is what this server tells others about its disk; nil: the disk is not measured.
func (s *Space) Report() *wire.Space {
	if s.own == nil {
		return nil
	}
	report := s.own.Space
	report.Refusing, report.StateBytes = s.refusing, s.own.State
	return &report
}

// OnMeasured takes and keeps a measurement of this server's disk. replayed tells that the state has caught up with the
// log. Until then its growth comes from the log or a snapshot, and does not count against the writes that go on.
func (s *Space) OnMeasured(m *Measurement, replayed bool) {
	if !s.replayed || s.own.Room() >= 0 || m.Room() >= 0 || m.State < s.leastState {
		s.leastState, s.replayed = m.State, replayed && m.Applied > 0
	}
	m.Grown, s.own, s.appended = m.State-s.leastState, m, 0
}

// OnAppended takes the size of entries from the leader.
func (s *Space) OnAppended(bytes int) { s.appended += int64(bytes) }

// IsRunningOut tells whether a follower's disk is exhausted, or will be once it has applied its entries. unapplied is the
// size of those that wait for the applier. An entry may take its size in the log, in the state and in the history.
func (s *Space) IsRunningOut(unapplied int) bool {
	return s.own != nil && s.own.Free-3*s.appended-2*int64(unapplied) < s.own.Reserve/2
}

// OnReport takes another server's report from a checkup, and tells whether a Review is due at once.
func (s *Space) OnReport(from raft.ID, report *wire.Space, leader raft.ID, leads bool) (review bool) {
	switch {
	case s.own == nil:
	case leads:
		s.reports[from] = report
		return true
	case from == leader:
		s.refusing = report != nil && report.Refusing
	}
	return false
}

// OnLead has all commands weighed until the first Review.
func (s *Space) OnLead(now time.Duration) {
	if s.own != nil {
		s.ampleUntil, s.at, s.inReserveSince = 0, now, 0
		s.handOverAt = min(s.handOverAt, now+reservePatience) // its last hand-over has worked
	}
}

// OnStepDown forgets what only a leader knows.
func (s *Space) OnStepDown() {
	clear(s.reports)
	s.at, s.ledger, s.ampleUntil, s.lackSince = never, ledger{}, unlimited, 0
}

// IsAmple tells whether a command of at most some cost fits without being weighed.
func (s *Space) IsAmple(cost int64) bool {
	return s.ampleUntil == unlimited || !s.refusing && s.ledger.total+cost < s.ampleUntil
}

// Charge enters the cost of a command that is about to be proposed into the ledger.
func (s *Space) Charge(cost int64) { s.ledger.total += cost }

// OnProposed takes the index of the last entry that was charged.
func (s *Space) OnProposed(index uint64) { s.ledger.mark(index) }

// OnHeld notes that a write waits for room, which needs a Review soon.
func (s *Space) OnHeld(now time.Duration) { s.at = min(s.at, now+reportInterval) }

// Lacking is how many more bytes the disks need for a command of some growth and cost. The command fits unless the
// result is positive.
func (s *Space) Lacking(members Members, growth catalog.Growth, cost int64) int64 {
	room := s.Room(members, growth, cost)
	if growth == catalog.Adds && s.refusing {
		return max(1, cost-room, s.resumeRoom()-room)
	}
	return cost - room
}

// Room is how many bytes each server of the best quorum has for a command of some growth and cost. A server that does
// not respond is in no quorum, and a server that has to catch up is in none unless the quorum needs it. The leader stores
// each command, so none gets more room than a deletion has on the leader's disk.
func (s *Space) Room(members Members, growth catalog.Growth, cost int64) int64 {
	counts := Member.isReachable
	if members.areQuorum(Member.keepsUp) {
		counts = Member.keepsUp
	}
	var rooms []int64
	for _, m := range members {
		if m.Voter && counts(m) {
			rooms = append(rooms, s.roomOf(m.ID, growth, cost))
		}
	}
	if len(rooms) == 0 { // this leader is being removed
		return unlimited
	}
	slices.Sort(rooms)
	own := roomIn(&s.own.Space, catalog.Frees, cost) - s.ledger.after(s.own.Applied)
	return min(own, rooms[max(0, len(rooms)-members.quorum())])
}

// roomOf is Room for one server. A server that has not reported yet counts as having the leader's room.
func (s *Space) roomOf(id raft.ID, growth catalog.Growth, cost int64) int64 {
	report, known := s.reports[id]
	switch {
	case !known:
		report = &s.own.Space
	case report == nil:
		return unlimited
	}
	return roomIn(report, growth, cost) - s.ledger.after(report.Applied)
}

// roomIn is the room on one disk. The writes that go on while the disks are full must leave the room for compactions,
// or no deletion could free any space. But another program may have taken that room already. So the bound is on what
// these writes have added themselves. Large overwrites reach the bound first, so that they cannot stop discovery. Small
// overwrites reach it last, because they carry the results of health checks.
func roomIn(disk *wire.Space, growth catalog.Growth, cost int64) int64 {
	last := disk.Free - disk.Reserve/2
	if cost <= SmallCost {
		last += disk.Reserve / 4
	}
	switch left, margin := max(0, disk.Room())-disk.Grown, wire.Margin(disk.Total); {
	case growth == catalog.Adds:
		return disk.Room()
	case growth == catalog.Keeps && cost > SmallCost:
		return min(last, left+margin)
	case growth == catalog.Essential:
		return min(last-disk.Reserve/8, left+margin+disk.Reserve/8)
	case growth == catalog.Keeps:
		return min(last, left+margin+disk.Reserve/4)
	}
	return last
}

// resumeRoom is the room from which new data is accepted again. With less room, the refusals would soon begin again. The
// smallest disk sets it, so that a leader with a large disk asks no more of the quorum than another leader would.
func (s *Space) resumeRoom() int64 {
	reserve := s.own.Reserve
	for _, report := range s.reports {
		if report != nil {
			reserve = min(reserve, report.Reserve)
		}
	}
	return reserve / 4
}

func (s *Space) lacksFor(now, d time.Duration) bool { return s.lackSince != 0 && now-s.lackSince >= d }

// Review decides whether the leader refuses new data, and returns the quorum's room for such data. historyBytes is the
// history's setting MaxBytes. The leader then releases the writes that wait for room, and calls TendHistory, HandOver
// and AskVoters in that order.
func (s *Space) Review(now time.Duration, members Members, historyBytes uint64) (room int64, effects []Effect) {
	s.at, room = never, s.Room(members, catalog.Adds, 0)
	// A command that is not weighed may copy a whole budget into the history.
	s.ampleUntil = s.ledger.total + room - 2*int64(historyBytes) - 8*wire.Margin(s.own.Total)
	s.shortfall = s.resumeRoom() - room
	if s.lackSince = cmp.Or(s.lackSince, now); room >= 0 {
		s.lackSince = 0
	}
	switch {
	case s.refusing && room >= s.resumeRoom():
		s.refusing = false
		effects = logged(Info, "server", "the servers' disks have room again, so all writes are accepted")
	case s.lacksFor(now, SpacePatience):
		effects = s.RefuseGrowth(members)
	}
	return room, effects
}

// RefuseGrowth begins to refuse all new data, unless only a large write has lacked room.
func (s *Space) RefuseGrowth(members Members) []Effect {
	if s.refusing || s.Room(members, catalog.Adds, 0) >= s.resumeRoom() {
		return nil
	}
	s.refusing = true
	return logged(Error, "server", "the servers' disks are full, so writes that add data are refused: "+SpaceRemedy)
}

// History is the size of a history whose limit the leader may change.
type History struct {
	// MaxBytes is its setting, and KeyBytes its present budget for keys.
	MaxBytes, KeyBytes uint64
	// Awaited tells that a write has waited for room for HistoryPatience.
	Awaited bool
}

// TendHistory shrinks the history while there is no room, because the history has a copy of each value that is deleted.
// Afterwards the history gets a quarter of the room, up to what its settings ask for.
func (s *Space) TendHistory(now time.Duration, room int64, h History) (effects []Effect) {
	if s.limiting {
		return nil
	}
	limit, wanted := max(uint64(s.own.Reserve/8), catalog.MinHistoryLimit), catalog.LargestBudget(h.MaxBytes)
	switch offered := uint64(max(0, room/4)); {
	case s.refusing || s.lacksFor(now, HistoryPatience) || h.Awaited:
		if s.limitAt = now + SpaceRetry; h.KeyBytes <= limit {
			return nil
		}
		effects = logged(Warn, "server", "dropping older records of the history, because the servers' disks are almost full",
			"bytes_per_budget", limit)
	case h.KeyBytes < wanted && offered >= min(2*h.KeyBytes, wanted) && now >= s.limitAt:
		limit = offered
	default:
		return nil
	}
	s.limiting = true
	return append(effects, LimitHistory{limit})
}

// OnHistoryLimited notes that LimitHistory has ended, with any result.
func (s *Space) OnHistoryLimited() { s.limiting = false }

// HandOver gives up the leadership if the leader's disk is full, while the other voters are a quorum with more room.
// Writes could go on then, and the leader will not be able to store them. Until the leader is down to its reserve, the
// other voters need plenty of room, so that disks which fill together keep their leader.
func (s *Space) HandOver(now time.Duration, members Members) []Effect {
	if s.inReserveSince = cmp.Or(s.inReserveSince, now); s.own.Free >= s.own.Reserve {
		s.inReserveSince = 0
	}
	enough := 2 * wire.Margin(s.own.Total)
	if s.own.Room() >= -enough/4 || now < s.handOverAt {
		return nil
	}
	if s.inReserveSince != 0 && now-s.inReserveSince >= reservePatience {
		enough = s.own.Room() + s.own.Reserve/4
	}
	hasRoom := func(m Member) bool { return !m.Self && m.keepsUp() && s.roomOf(m.ID, catalog.Adds, 0) > enough }
	if !members.areQuorum(hasRoom) {
		return nil
	}
	eligible := members.ids(func(m Member) bool { return hasRoom(m) && m.isWhole() })
	if len(eligible) == 0 {
		return nil
	}
	return []Effect{HandOver{FullDisk, eligible}}
}

// OnHandOver notes that the transfer of the leadership has begun.
func (s *Space) OnHandOver(now time.Duration) []Effect {
	s.handOverAt = now + SpaceRetry
	return logged(Warn, "raft", "transferring leadership because of the full disk")
}

// AskVoters gets new reports while the usual checkups are too rare. held tells that writes wait for room.
func (s *Space) AskVoters(now time.Duration, members Members, held bool) (effects []Effect) {
	if held {
		s.at = now + reportInterval
	}
	for _, m := range members {
		report, known := s.reports[m.ID]
		outdated := report != nil && s.ledger.total >= s.ampleUntil && (held || s.ledger.after(report.Applied) > SmallCost)
		if m.Voter && !m.Self && (!known || outdated) && !m.Missed && now-m.Asked >= reportInterval {
			effects = append(effects, Checkup{m.ID})
		}
	}
	return effects
}
