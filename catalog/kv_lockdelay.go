package catalog

import (
	"errors"
	"fmt"
	"time"

	"concord/acl"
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

// addLockDelay keeps a key from being locked for a time.
func (a *applier) addLockDelay(name string, delay time.Duration) {
	if delay <= 0 {
		return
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

// InheritLockDelays notes in a state that a restore puts in place of another one what that leaves behind. The holders
// of its locks may not know yet that they lost them, so nobody else gets these keys for a while.
func InheritLockDelays(txn Txn, before View, index uint64) error {
	a, old := applier{reader: reader{view: txn}, txn: txn, index: index}, reader{view: before}
	a.set(key(tableGraveStats, string(rune(restored))), encodeGraveStats(graveStats{floor: index}))
	old.scan(key(tableLocks), func(k, held []byte) bool {
		id, _, _ := cut(string(k[1:]))
		holder, name := old.session(unesc(id)), string(held[1:])
		if e, _ := a.entry(name); holder != nil && (e.Session != holder.ID || a.session(holder.ID) == nil) {
			a.addLockDelay(name, holder.LockDelay)
		}
		return true
	})
	old.scan(key(tableLockDelays), func(_, record []byte) bool {
		if d := read[LockDelay](&old, record); d != nil {
			a.addLockDelay(d.Key, d.Delay)
		}
		return true
	})
	return errors.Join(a.err, old.err)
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
