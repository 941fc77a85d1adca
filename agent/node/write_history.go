package node

import (
	"cmp"
	"time"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
)

// historyKeeper is the leader's part in the history (catalog/DESIGN.md). It adds the origin to each command, and turns
// the history on in a new cluster.
type historyKeeper struct {
	cfg   *Config
	log   logger
	dedup *dedup
	// postponesExpiry is server.postponesExpiry.
	postponesExpiry func(byAge bool) bool

	used, on  bool   // as of the applied state, as is byDefault
	byDefault bool   // it is on without its config entry
	maxBytes  uint64 // of its settings
	keyBytes  uint64 // its budget for keys, which is smaller while the disks are full
	opening   uint64 // the index of a proposed command that may turn the history on
	founded   uint64 // the term in which this server has decided whether its cluster is new
}

func newHistoryKeeper(s *server, a *machine.Applied) *historyKeeper {
	h := &historyKeeper{cfg: &s.n.cfg, log: s.n.log, dedup: s.dedup,
		postponesExpiry: s.postponesExpiry}
	h.applied(a)
	return h
}

// applied follows the state.
func (h *historyKeeper) applied(a *machine.Applied) {
	h.used, h.on, h.byDefault, h.maxBytes, h.keyBytes = a.Used, a.History, a.Founded, a.HistoryBytes, a.KeyHistoryBytes
}

// undecided tells a leader that the cluster may be new, or that an entry of an earlier term may turn the history on. Its
// commands wait until it has applied the entries of earlier terms.
func (h *historyKeeper) undecided() bool { return !h.on && !h.dedup.ready() }

// foundsCluster tells, once in a term, that the next batch must begin with the command that marks a new cluster. Every
// leader of an unused state proposes that command, so it comes first in any log.
func (h *historyKeeper) foundsCluster(term uint64) bool {
	if !h.cfg.HistoryByDefault || h.used || h.founded == term || !h.dedup.ready() {
		return false
	}
	h.founded = term
	return true
}

// isMissingFor tells whether a command needs a history, and there is none.
func (h *historyKeeper) isMissingFor(command []byte) bool {
	return !h.on && h.dedup.ready() && catalog.NeedsHistory(wire.CommandKind(command))
}

// needsOrigin notes that a command is proposed at an index, and tells whether the history may be on when it is applied.
func (h *historyKeeper) needsOrigin(command []byte, index, applied uint64) bool {
	// Such a command counts even while the history is on, because one that turns it off may be under way.
	if catalog.MayEnableHistory(wire.CommandKind(command), h.byDefault) {
		h.opening = index
	}
	return h.on || h.opening > applied
}

// loggedOrigin is the origin of a write with the limits that its log entry gets.
func (h *historyKeeper) loggedOrigin(w *write, wall time.Time) catalog.Origin {
	origin := h.origin(w, wall)
	if w.rehearsed != nil {
		origin.Rows = w.rehearsed.Rows
	}
	origin.Limited = w.rehearsed != nil && w.rehearsed.Exceeds || h.mayExceed(w.command)
	return origin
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
func (h *historyKeeper) warnTooLarge(entry []byte, index uint64) {
	if origin, _ := wire.CutOrigin(entry); origin.Limited {
		h.log(Warn, "server", "a write is too large for the history, and is recorded without old values", "index", index)
	}
}

// origin says who has made a write, and when.
func (h *historyKeeper) origin(w *write, wall time.Time) catalog.Origin {
	from := &w.Req.Origin
	o := catalog.Origin{Time: wall, Agent: cmp.Or(from.Agent, h.cfg.Name), Address: cmp.Or(from.Address, from.For),
		Checks: !wire.IsKVWrite(w.Req.Command)}
	o.NoExpiry = h.postponesExpiry(w.tendsHistory)
	if o.Checks && from.Definitions != "" {
		o.Definitions = catalog.AcceptDefinitions(w.Req.Subject(), from.Definitions)
	}
	return o
}

// expiresByAge tells whether a command is the history's usual upkeep, which can wait. That for full disks cannot.
func expiresByAge(cmd catalog.Command) bool {
	tend, is := cmd.(*catalog.TendHistory)
	return is && tend.Limit == 0
}

// postponesExpiry tells whether a search among old records could stop a quorum of the servers. The expiry by age also
// waits for their first verification. That by size waits only for known damage, and only while the disks have room.
func (s *server) postponesExpiry(byAge bool) bool {
	if byAge {
		return s.repair.QuorumNeedsUnverified(s.members(), s.n.Verification())
	}
	return !s.space.IsRefusing() && s.repair.QuorumNeedsDamaged(s.members())
}
