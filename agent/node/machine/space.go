package machine

import (
	"sync/atomic"
	"time"

	"concord/store"
)

// shortIdle is how long a list or a backup may go unread while the disk is short of space.
const shortIdle = 30 * time.Second

// idleClock ages these readers by time while the disk is short of space. Flushes may then follow each other at once, or
// never come, although an abandoned reader keeps deleted data on the disk.
type idleClock struct {
	runs atomic.Bool
	next time.Duration
}

func (m *Machine) onDisk() store.OnDisk { return (*m.inUse.Load()).(store.OnDisk) }

// Usage is that of the store in use, which must be on a disk.
func (m *Machine) Usage() store.Usage { return m.onDisk().Usage() }

// SetShort passes each measurement of the disk on to that store. One goroutine calls it, beside all others.
func (m *Machine) SetShort(now time.Duration, short bool, room int64) {
	m.onDisk().SetShort(short, room)
	m.ageReaders(now, short)
}

// ageReaders also ends finished saves while the disk has room, because a quiet server may not flush for days.
func (m *Machine) ageReaders(now time.Duration, short bool) {
	if m.idle.runs.Store(short); now < m.idle.next {
		return
	}
	m.idle.next = now + shortIdle/maxIdle
	if short {
		m.closeIdleReaders()
	} else {
		m.sending.closeIdleSaves(false)
	}
}

func (m *Machine) closeIdleReaders() {
	m.sending.closeIdleSaves(true)
	m.lists.closeIdle()
}
