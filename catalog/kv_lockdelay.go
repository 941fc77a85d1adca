package catalog

import (
	"fmt"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// MaxLockDelay bounds for how long a key is delayed, whatever its session said.
const MaxLockDelay = time.Minute

// DefaultLockDelay is that of sessions that do not say theirs.
const DefaultLockDelay = 15 * time.Second

// MaxLockDelays is how many delays there may be in one EndLockDelays.
const MaxLockDelays = 1024

// ErrLockDelays refuses an EndLockDelays.
var ErrLockDelays = fmt.Errorf("Too many delays: the limit is %d", MaxLockDelays)

// LockDelay keeps a key from being locked, because the session that held it has ended. Its holder may not know yet. The
// leader ends it when its time is over: the state knows no time.
type LockDelay struct {
	Key   string
	Delay time.Duration
	RaftIndex
}

func (d *LockDelay) Fields(c *field.Coder) {
	c.String(&d.Key)
	c.Int64((*int64)(&d.Delay))
	d.indexes(c)
}

// addLockDelay keeps a key from being locked for a time. A restore may find several delays for one key, and the longest
// one counts.
func (a *applier) addLockDelay(name string, delay time.Duration) {
	if delay <= 0 {
		return
	}
	if other := find[LockDelay](&a.reader, key(tableLockDelays, name)); other != nil && a.format >= SinceReplacements {
		delay = max(delay, other.Delay)
	}
	d := &LockDelay{name, min(delay, MaxLockDelay), RaftIndex{CreateIndex: a.index, ModifyIndex: a.index}}
	a.setRecord(key(tableLockDelays, name), d)
	a.touch(Topic{Kind: TopicLockDelays})
}

// lockDelayed tells whether a key cannot be locked yet.
func (r *reader) lockDelayed(name string) bool {
	_, delayed := r.get(key(tableLockDelays, name))
	return delayed
}

// EndLockDelays ends delays, each if it is still the one that began at that index.
type EndLockDelays struct{ Delays []LockDelay }

func (c *EndLockDelays) Fields(f *field.Coder) { field.List(f, &c.Delays, field.Value) }

func (c *EndLockDelays) validate() error {
	if len(c.Delays) > MaxLockDelays {
		return ErrLockDelays
	}
	return nil
}

func (*EndLockDelays) prepare() error { return nil }

func (*EndLockDelays) home() Home { return HomeHere }

func (*EndLockDelays) permit(_ *applier, by *Rights) error {
	return by.Need(acl.Operator, acl.Write, "")
}

func (c *EndLockDelays) apply(a *applier) Result {
	for i := range c.Delays {
		k := key(tableLockDelays, c.Delays[i].Key)
		if d := find[LockDelay](&a.reader, k); d != nil && d.CreateIndex == c.Delays[i].CreateIndex {
			a.delete(k)
			a.touch(Topic{Kind: TopicLockDelays})
		}
	}
	return Result{OK: true}
}

// LockDelaysQuery lists the keys that cannot be locked yet: []*LockDelay.
type LockDelaysQuery struct{}

func (*LockDelaysQuery) Fields(*field.Coder) {}

func (*LockDelaysQuery) topics() []Topic { return []Topic{{Kind: TopicLockDelays}} }
func (*LockDelaysQuery) effort() Effort  { return Kept }

func (*LockDelaysQuery) redact(s *redactor, v any) any {
	return s.demand(v, acl.Operator, acl.Read, "")
}

func (q *LockDelaysQuery) run(r *reader) Answer {
	return r.answer(q, allRecords[LockDelay](r, key(tableLockDelays)))
}
