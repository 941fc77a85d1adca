package sim

import (
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/store"
)

// volume is the file system of a server's disk, if that disk has a size. In other runs nothing is measured, so disks
// are infinite. A volume models what agent/node/runner does about space: the reserve, the measurements that the node gets,
// and the writes that wait because they would take the last part of the reserve. When you change one of these there,
// change this file too.
//
// These things take space:
//
//   - Each log entry, until the log drops its segment.
//   - Each row that is written, also by a deletion, until a sweep runs. The sweep needs room itself.
//   - A deleted or overwritten row, until no open snapshot has the row and a sweep runs.
//   - A snapshot that is being received, until it replaces the state or does not fit.
//
// The model has no compression, no rounding to blocks, and no compaction that fails. Tests of whole agents cover these
// three.
type volume struct {
	h    *Host
	size int64
	// other is what other programs have taken. They cannot take the reserve.
	other int64
	// chunkTime is how long each chunk of a snapshot takes, so that a small state arrives as slowly as a large state.
	chunkTime time.Duration
	sweeping  bool
}

const (
	measurePause = 100 * ms
	// So many eighths of the reserve are out of the reach of a sweep or a snapshot, of a flush, and of the log.
	keptFromSweep, keptFromFlush, keptFromLog = 3, 2, 1
	// sweepRoom is the most that a sweep takes before it frees anything.
	sweepRoom = 256 << 10
)

func (v *volume) reserve() int64 { return min(2*wire.Margin(v.size), 32<<20) }

// free includes the reserve.
func (v *volume) free() int64 {
	d := v.h.disk
	return v.size - v.other - d.logs.size() - filesOf(d.state.current) - filesOf(d.state.fresh)
}

// fits tells whether the disk takes so many bytes, and keeps so many eighths of its reserve. A nil volume takes all.
func (v *volume) fits(bytes, kept int64) bool {
	return v == nil || v.free()-bytes >= v.reserve()/8*kept
}

// patiently returns a function that calls write as soon as the disk has room for it.
func (v *volume) patiently(bytes func() int64, kept int64, write func()) func() {
	if v == nil {
		return write
	}
	var attempt func()
	attempt = func() {
		if v.fits(bytes(), kept) {
			write()
			return
		}
		v.h.w.cover("a write waits for space")
		v.h.later(measurePause, "full", attempt)
	}
	return attempt
}

// measure tells the node how full the disk is, until the node ends.
func (v *volume) measure() {
	h, st := v.h, v.h.disk.state.metered()
	m := &node.Measured{State: st.disk.files + st.unflushed, Space: wire.Space{Applied: h.disk.machine.Index(),
		Total: v.size, Free: v.free() - st.unflushed, Reserve: v.reserve(), Compaction: min(st.disk.files, sweepRoom)}}
	if dead := m.State - int64(st.Size()); dead >= sweepRoom && (m.IsShort() || dead >= m.State/4) {
		v.sweep(m.Compaction)
	}
	h.done(m)
	h.later(measurePause, "measure", v.measure)
}

// sweep frees the dead rows after a while, if it has the room for that.
func (v *volume) sweep(room int64) {
	if v.sweeping {
		return
	}
	v.sweeping = true
	v.h.later(v.h.rng.Duration(50*ms, 500*ms), "sweep", func() {
		v.sweeping = false
		if st := v.h.disk.state.metered(); v.fits(room, keptFromSweep) {
			st.sweep()
		}
	})
}

// start begins the measurements of a new life.
func (v *volume) start() {
	v.sweeping = false
	v.measure()
}

// Fits implements machine.Limited.
func (s *stateDisk) Fits(fresh store.Store, bytes int) bool {
	if s.volume == nil {
		return true
	}
	needed := int64(bytes) + s.metered().unflushed
	if fresh != nil {
		needed += s.receiving.(*meteredStore).unflushed
	}
	return s.volume.fits(needed, keptFromSweep)
}

// Discard implements machine.Limited. Without a volume the store stays, as it does if its removal fails.
func (s *stateDisk) Discard(fresh store.Store) {
	if s.volume != nil && fresh == s.receiving {
		s.fresh, s.receiving = nil, nil
	}
}

func (s *stateDisk) metered() *meteredStore { return s.open.(*meteredStore) }

// giveVolume gives the empty disk of a server a size.
func (h *Host) giveVolume(size int64, chunkTime time.Duration) {
	h.disk.volume = &volume{h: h, size: size, chunkTime: chunkTime}
	h.disk.state = &stateDisk{make: newMeteredDisk, current: newMeteredDisk(), volume: h.disk.volume}
}

// dropState deletes the state of a server that has stopped for that purpose.
func (d *disk) dropState() {
	s := d.state
	d.state = &stateDisk{make: s.make, current: s.make(), volume: s.volume, dropped: true}
}
