package runner

import (
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/internal/loglimit"
	"concord/internal/sys/sleep"
)

// A disk is measured after entries were applied, but not sooner than a pause after the last time. Other programs and
// compactions change it too, so it is also measured after eight pauses without entries.
const (
	amplePause = 250 * time.Millisecond
	tightPause = 25 * time.Millisecond
	// ampleRoom is more than a server writes in amplePause.
	ampleRoom = 1 << 30
)

// watchSpace makes a server with a disk wait for space from now on, and tells its node how much there is.
func (r *Runner) watchSpace() {
	d := r.opts.Disk
	if d == nil || d.fs == nil {
		return
	}
	log := loglimit.New(r.log)
	d.fs.waits.Store(new(func(err error) {
		log.Hint(hclog.Error, "full",
			"agent: the disk is full and the reserve is used up, so this server waits for space: "+
				"delete other files, or enlarge the disk", "error", err)
	}))
	r.changed = make(chan struct{}, 1)
	pause := r.measure()
	r.goWorker(func() {
		for ; sleep.For(r.proofs, pause); pause = r.measure() {
			select {
			case <-r.changed:
			case <-time.After(7 * pause):
			case <-r.proofs.Done():
				return
			}
		}
	})
}

// spaceChanged asks for a measurement.
func (r *Runner) spaceChanged() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// measure returns the next pause. In this order, what is applied or flushed meanwhile counts twice rather than never.
func (r *Runner) measure() time.Duration {
	d := r.opts.Disk
	applied := d.Machine.Index()
	usage := d.Machine.Usage()
	m := &node.Measured{Space: d.fs.reserve.refill(), State: usage.Live + usage.Unflushed}
	if m.Total == 0 {
		return amplePause
	}
	m.Applied, m.Free, m.Compaction = applied, m.Free-usage.Unflushed, usage.Compaction
	d.Machine.SetShort(r.now(), m.IsShort(), m.Free-m.Reserve/reserveFiles*keptFromCompaction)
	pause := tightPause
	if m.Room() >= ampleRoom {
		pause = amplePause
	}
	r.complete(m)
	return pause
}
