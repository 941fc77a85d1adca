package node

import (
	"time"

	"concord/replica/logwriter"
)

// busyFrom is how many entries must be uncommitted before commands wait for them.
const busyFrom = 8

// pacer makes a busy leader propose fewer and larger batches (DESIGN.md). Each batch costs every server an fsync, two
// messages and several wake-ups, whatever its size.
//
// Commands wait until the last batch is committed. But they wait at most twice as long as the leader's own disk took
// for it, so that batches still overlap on a slow network.
type pacer struct {
	last  uint64        // index at which the last batch ends
	begun time.Duration // when it was proposed
	until time.Duration // never: it is not on the disk yet
}

// holds tells whether commands should wait.
func (p *pacer) holds(now time.Duration, committed uint64) bool {
	return committed+busyFrom <= p.last && now < p.until
}

func (p *pacer) proposed(now time.Duration, last uint64) { *p = pacer{last, now, never} }

func (p *pacer) persisted(now time.Duration, w *logwriter.Write) {
	if p.until == never && w.LastIndex >= p.last {
		p.until = now + (now - p.begun)
	}
}
