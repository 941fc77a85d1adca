package node

import (
	"cmp"
	"slices"

	"concord/catalog"
	"concord/node/machine"
	"concord/wire"
)

// historyKeeper is the leader's part in the history (catalog/DESIGN.md). It adds the origin to each command, and turns
// the history on in a new cluster. While the history is off it writes nothing that an earlier release cannot apply.
type historyKeeper struct {
	s         *server
	used, on  bool   // as of the applied state, as is byDefault
	byDefault bool   // it is on without its config entry
	maxBytes  uint64 // of its settings
	keyBytes  uint64 // its budget for keys, which is smaller while the disks are full
	opening   uint64 // the index of a proposed command that may turn the history on
	founded   uint64 // the term in which this server has decided whether its cluster is new
}

func newHistoryKeeper(s *server, a *machine.Applied) *historyKeeper {
	return &historyKeeper{s: s, used: a.Used, on: a.History, byDefault: a.Founded, maxBytes: a.HistoryBytes,
		keyBytes: a.KeyHistoryBytes}
}

// applied follows the state.
func (h *historyKeeper) applied(a *machine.Applied) {
	if h.on && !a.History && h.s.replay.done {
		h.s.n.log(Warn, "server", "history is off, and its records are deleted")
	}
	h.used, h.on, h.byDefault, h.maxBytes, h.keyBytes = a.Used, a.History, a.Founded, a.HistoryBytes, a.KeyHistoryBytes
	h.s.led.History.OnApplied(h.on, h.s.dedup.ready())
}

// undecided tells that the cluster may be new, or that an entry of an earlier term may turn the history on. A leader
// knows once it has applied those. Its commands wait until then.
func (h *historyKeeper) undecided() bool { return !h.on && h.s.leads() && !h.s.dedup.ready() }

// found puts the command that marks a new cluster before its first commands. Every leader of an unused state does so,
// so a log with any command begins with that one.
func (h *historyKeeper) found(queue []*call) []*call {
	s := h.s
	if !s.n.cfg.HistoryByDefault || h.used || h.founded == s.term || !s.dedup.ready() {
		return queue
	}
	if h.founded = s.term; !s.levels.Permits(catalog.SinceHistory) {
		return queue
	}
	return slices.Insert(queue, 0, s.insertedCall(&catalog.TendHistory{Found: true, Elected: true}))
}

// admits refuses the commands that need a history while there is none. In the log they would prevent a downgrade.
func (h *historyKeeper) admits(command []byte) error {
	if !h.on && h.s.dedup.ready() && catalog.NeedsHistory(wire.CommandKind(command)) {
		return catalog.ErrHistoryOff
	}
	return nil
}

// setOrigin completes the log entry of a call, which so many others precede in its proposal. rehearsed may be nil.
func (h *historyKeeper) setOrigin(e *wire.Entry, c *call, command []byte, place int, rehearsed *catalog.Rehearsed) {
	s := h.s
	// Such a command counts even while the history is on, because one that turns it off may be under way.
	if catalog.MayEnableHistory(wire.CommandKind(command), h.byDefault) {
		h.opening = s.raft.LastIndex() + uint64(place) + 1
	}
	if !h.on && h.opening <= s.applied {
		return
	}
	origin := h.origin(c)
	if rehearsed != nil {
		origin.Rows = rehearsed.Rows
	}
	if rehearsed != nil && rehearsed.Exceeds || h.mayExceed(command) {
		origin.Limited = s.levels.Permits(catalog.SinceAllowance)
	}
	if client := s.n.Client(c.Req); client != nil && wire.IsRestore(command) {
		origin.Token = client.Token
	}
	e.SetOrigin(&origin)
}

// mayExceed tells whether a command may be too large for the history. Whether it is, the servers find out as they apply
// it, so the limit changes nothing for one that fits.
func (h *historyKeeper) mayExceed(command []byte) bool {
	if wire.IsKVWrite(command) || wire.IsRestore(command) {
		return false
	}
	size := h.maxBytes
	if h.keyBytes < catalog.LargestBudget(size) {
		size = h.keyBytes
	}
	cmd, err := wire.DecodeCommand(command)
	return err == nil && catalog.MayExceed(cmd, size)
}

// warnTooLarge says what the history has lost to an entry that was beyond its allowance.
func (h *historyKeeper) warnTooLarge(entry []byte, c *call, index uint64) {
	outcome := "is recorded without old values"
	if origin, _ := wire.CutOrigin(entry); !origin.Limited {
		if !h.mayExceed(c.Req.Command) { // finishing the upgrade would not help
			return
		}
		outcome = "pushes out the older records of its budget: to keep them next time, " +
			runFinish(h.s.n.cfg.Datacenter)
	}
	h.s.n.log(Warn, "server", "a write is too large for the history, and "+outcome, "index", index)
}

func (h *historyKeeper) origin(c *call) catalog.Origin {
	from := c.Req.Origin
	h.s.n.origins.sign(&from, false)
	o := catalog.Origin{Time: h.s.n.wallTime(), Agent: from.Agent, Address: cmp.Or(from.Address, from.For),
		Checks: h.s.levels.Stored() >= catalog.SinceUndo && !wire.IsKVWrite(c.Req.Command)}
	o.NoExpiry = h.s.levels.Stored() >= catalog.SinceNoExpiry && h.postponesExpiry(tendsHistory(c))
	if o.Checks && from.Definitions != "" {
		o.Definitions = catalog.AcceptDefinitions(c.Req.Subject(), from.Definitions)
	}
	return o
}

// expiresByAge tells whether a command is the history's usual upkeep, which can wait. That for full disks cannot.
func expiresByAge(cmd catalog.Command) bool {
	tend, is := cmd.(*catalog.TendHistory)
	return is && tend.Limit == 0
}

func tendsHistory(c *call) bool { return notesOf(c).tendsHistory }

// postponesExpiry tells whether a search among old records could stop a quorum of the servers. The expiry by age also
// waits for their first verification. That by size waits only for known damage, and only while the disks have room.
func (h *historyKeeper) postponesExpiry(byAge bool) bool {
	if byAge {
		return h.s.repair.QuorumNeedsUnverified(h.s.members(), h.s.n.Verification())
	}
	return !h.s.space.IsRefusing() && h.s.repair.QuorumNeedsDamaged(h.s.members())
}

// withholds tells whether a command of the leader must wait, because an earlier release would ignore Origin.NoExpiry.
func (h *historyKeeper) withholds(cmd catalog.Command) bool {
	return expiresByAge(cmd) && h.s.levels.Stored() < catalog.SinceNoExpiry && h.postponesExpiry(true)
}
