package sim

import (
	"slices"

	"concord/raft"
)

// checkAlarm sees each hard state before it replaces the one on a disk. A server notices a rollback once. A second
// machine with its ID may do the same to it, because the witnesses cannot tell the two disks apart.
func (c *checkers) checkAlarm(h *Host, hs raft.HardState) {
	d := h.disk
	if hs.Admission != raft.RolledBack || d.hard.Admission == raft.RolledBack {
		return
	}
	if !d.unaware && !slices.Contains(c.w.copiedIDs, h.id) {
		c.w.fail("no false alarm", "%s takes itself for rolled back, although no fault has done that", h.name)
	}
	c.w.cover("a server notices its rollback")
	if d.unaware = false; d.onNoticed != nil {
		d.onNoticed()
	}
}

// opened sees each start of a server, with what it has stored of the others' disks. Removed servers drop out of a
// testimony, so only its newest entry counts.
func (c *checkers) opened(h *Host, stored raft.Testimony) {
	if h.index >= twinBase {
		c.w.copiedIDs = append(c.w.copiedIDs, h.id)
	}
	floor := h.disk.marked.testified
	if floor.Index > 0 && !c.forked && !slices.ContainsFunc(stored.Disks, func(r raft.Reach) bool { return !r.Before(floor) }) {
		c.w.fail("witness", "%s has testified to entry %d long before it was killed, and has stored less", h.name, floor.Index)
	}
}
