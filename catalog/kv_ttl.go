package catalog

import (
	"errors"
	"fmt"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// A key may have a TTL from MinKeyTTL to MaxKeyTTL.
const (
	MinKeyTTL = time.Second
	MaxKeyTTL = 365 * 24 * time.Hour
)

// SinceShownTTLs is known to the servers whose reads show the TTL of a key. From that level on, a write that changes only
// the TTL changes the key, and a transaction can set a TTL.
const SinceShownTTLs = SinceBorders

// MaxKeyTTLs is how many keys one EndKeys may name.
const MaxKeyTTLs = 1024

var (
	ErrKeyTTL = fmt.Errorf("Invalid TTL of a key: it must be between %v and %v", MinKeyTTL, MaxKeyTTL)
	ErrKeyEnd = errors.New("Only a set or a check-and-set can have a TTL: the end of a session frees its locks")
	// ErrKeyTTLs refuses an EndKeys.
	ErrKeyTTLs = fmt.Errorf("Too many keys: the limit is %d", MaxKeyTTLs)
)

// KeyTTL says that a key ends unless a client writes it again. The leader counts the time: the state knows none. A
// later write leaves the record, which then has no effect.
type KeyTTL struct {
	Key     string
	TTL     time.Duration
	Written uint64 // ModifyIndex of the key with this TTL
	RaftIndex
}

func (t *KeyTTL) Fields(c *field.Coder) {
	c.String(&t.Key)
	c.Int64((*int64)(&t.TTL))
	c.Uint64(&t.Written)
	t.indexes(c)
}

// of returns the TTL of a version of the key, 0 if it has none. t may be nil.
func (t *KeyTTL) of(e *DirEntry) TTL {
	if t == nil || t.Written != e.ModifyIndex {
		return 0
	}
	return TTL(t.TTL)
}

// keyTTL returns the TTL of a key's present version, 0 if it has none.
func (r *reader) keyTTL(e *DirEntry) TTL { return find[KeyTTL](r, key(tableKeyTTLs, e.Key)).of(e) }

// withTTLs adds their TTLs to entries with a prefix.
func (r *reader) withTTLs(prefix string, list []*DirEntry) []*DirEntry {
	if len(list) > 0 && r.exists(key(tableKeyTTLs, prefix)) {
		for _, e := range list {
			e.TTL = r.keyTTL(e)
		}
	}
	return list
}

// resultsWithTTLs adds their TTLs to the keys in the results of an operation.
func (r *reader) resultsWithTTLs(op *TxnOp, results []TxnResult) []TxnResult {
	if op.KV != nil && len(results) > 0 && r.exists(key(tableKeyTTLs, op.KV.Key)) {
		for _, result := range results {
			result.KV.TTL = r.keyTTL(result.KV)
		}
	}
	return results
}

// KeyTTLKeys is where the keys of TTLs begin and end in a snapshot.
func KeyTTLKeys() (from, to []byte) { return key(tableKeyTTLs), key(tableKeyTTLs + 1) }

// DecodeKeyTTL decodes the value of a row in KeyTTLKeys.
func DecodeKeyTTL(value []byte) (*KeyTTL, error) { return decode[KeyTTL](value) }

// WriteWithTTL writes a key that ends after a time (?ttl=).
type WriteWithTTL struct {
	Write KVWrite
	TTL   time.Duration
}

func (w *WriteWithTTL) Fields(c *field.Coder) {
	c.Record(&w.Write)
	c.Int64((*int64)(&w.TTL))
}

func (c *WriteWithTTL) validate() error {
	if c.TTL < MinKeyTTL || c.TTL > MaxKeyTTL {
		return ErrKeyTTL
	}
	if c.Write.Op != KVSet && c.Write.Op != KVCAS {
		return ErrKeyEnd
	}
	return c.Write.validate()
}

func (*WriteWithTTL) prepare() error                        { return nil }
func (*WriteWithTTL) home() Home                            { return HomeHere }
func (c *WriteWithTTL) permit(a *applier, by *Rights) error { return c.Write.permit(a, by) }

func (c *WriteWithTTL) apply(a *applier) Result {
	a.nextTTL = TTL(c.TTL)
	r := c.Write.apply(a)
	if a.nextTTL = 0; r.OK {
		e, _ := a.entry(c.Write.Key)
		t := &KeyTTL{c.Write.Key, c.TTL, e.ModifyIndex, RaftIndex{CreateIndex: a.index, ModifyIndex: a.index}}
		a.setRecord(key(tableKeyTTLs, t.Key), t)
		if a.touch(Topic{Kind: TopicKeyTTLs}); a.recording != nil {
			a.recording.ttls = true
		}
	}
	return r
}

// endTTL removes the TTL of a key.
func (a *applier) endTTL(name string) {
	k := key(tableKeyTTLs, name)
	if _, ok := a.get(k); ok {
		a.delete(k)
		a.touch(Topic{Kind: TopicKeyTTLs})
	}
}

// EndKeys deletes keys whose TTL is over, each if it is still the TTL that was given at that index.
type EndKeys struct{ Keys []KeyTTL }

func (c *EndKeys) Fields(f *field.Coder) { field.List(f, &c.Keys, field.Value) }

func (c *EndKeys) validate() error {
	if len(c.Keys) > MaxKeyTTLs {
		return ErrKeyTTLs
	}
	return nil
}

func (*EndKeys) prepare() error { return nil }
func (*EndKeys) home() Home     { return HomeHere }

// permit asks for the keys too, because apply cannot tell whether a TTL is over.
func (c *EndKeys) permit(a *applier, by *Rights) error {
	err := by.Need(acl.Operator, acl.Write, "")
	for i := 0; err == nil && a.format >= SinceOwners && i < len(c.Keys); i++ {
		err = by.Need(acl.Key, acl.Write, c.Keys[i].Key)
	}
	return err
}

func (c *EndKeys) apply(a *applier) Result {
	for i := range c.Keys {
		name := c.Keys[i].Key
		t := find[KeyTTL](&a.reader, key(tableKeyTTLs, name))
		if t == nil || t.CreateIndex != c.Keys[i].CreateIndex {
			continue
		}
		if e, exists := a.storedEntry(name); e.ModifyIndex == t.Written {
			a.kvDelete(name, &e, exists)
		}
		a.endTTL(name)
	}
	return Result{OK: true}
}

// KeyTTLsQuery lists the TTLs of keys: []*KeyTTL.
type KeyTTLsQuery struct{}

func (*KeyTTLsQuery) Fields(*field.Coder) {}

func (*KeyTTLsQuery) topics() []Topic { return []Topic{{Kind: TopicKeyTTLs}} }
func (*KeyTTLsQuery) effort() Effort  { return Kept }

// redact asks for the permission of snapshots, because clients read the TTLs only as a part of one.
func (*KeyTTLsQuery) redact(s *redactor, v any) any { return s.demand(v, acl.ACL, acl.Write, "") }

func (q *KeyTTLsQuery) run(r *reader) Answer {
	return r.answer(q, allRecords[KeyTTL](r, key(tableKeyTTLs)))
}
