package catalog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// MaxKeySize is how many bytes a key of the KV store may have. Consul has no bound of its own, but URLs have one, and a
// longer key could never be named.
const MaxKeySize = 8 << 10

// MaxValueSize is the largest value of a key that a server accepts, in bytes. Agents have a lower limit of their own
// (kv_max_value_size).
const MaxValueSize = 4 << 20

var (
	ErrNoKey     = errors.New("Must provide key")
	ErrKeySize   = fmt.Errorf("Key is too long: the limit is %d bytes", MaxKeySize)
	ErrKVOp      = errors.New("Unknown KV operation: this version of the server does not know it")
	ErrNoSession = errors.New("missing session")
)

// DirEntry is a key of the KV store. Value is base64 in JSON, as encoding/json does it.
type DirEntry struct {
	LockIndex uint64
	Key       string
	Flags     uint64
	Value     []byte
	Session   string `json:",omitempty"`
	RaftIndex
	// ModifyTime is that of the last change, if the history was on then.
	ModifyTime time.Time `json:",omitzero" archive:"-"`
	// TTL is how long the key lasts after its last write, if it expires. A write without it removes it.
	TTL TTL `json:",omitempty" archive:"-"`
}

// Fields describes a DirEntry as it is sent. On disk it has a form of its own (appendEntry).
func (e *DirEntry) Fields(c *field.Coder) {
	c.Uint64(&e.LockIndex)
	c.String(&e.Key)
	c.Uint64(&e.Flags)
	c.Bytes(&e.Value)
	c.String(&e.Session)
	e.indexes(c)
	c.Since(SinceHistory)
	describeTime(c, &e.ModifyTime)
	c.Since(SinceShownTTLs)
	c.Int64((*int64)(&e.TTL))
}

// KVOp names the operation of a KVWrite.
type KVOp uint8

const (
	KVSet KVOp = iota + 1
	KVCAS
	KVDelete
	KVDeleteCAS
	KVDeleteTree
	KVLock
	KVUnlock
)

// KVWrite changes the KV store (PUT and DELETE /v1/kv).
type KVWrite struct {
	Op      KVOp
	Key     string // KVDeleteTree: the prefix
	Value   []byte
	Flags   uint64
	Index   uint64 // KVCAS, KVDeleteCAS: the ModifyIndex expected; 0: no such key
	Session string // KVLock, KVUnlock
}

func (w *KVWrite) Fields(c *field.Coder) {
	c.Uint8((*uint8)(&w.Op))
	c.String(&w.Key)
	c.Bytes(&w.Value)
	c.Uint64(&w.Flags)
	c.Uint64(&w.Index)
	c.String(&w.Session)
}

func (c *KVWrite) validate() error {
	if c.Op < KVSet || c.Op > KVUnlock {
		return ErrKVOp
	}
	if c.Key == "" && c.Op != KVDeleteTree {
		return ErrNoKey
	}
	if len(c.Key) > MaxKeySize {
		return ErrKeySize
	}
	if c.Op == KVLock || c.Op == KVUnlock {
		if c.Session == "" {
			return ErrNoSession
		}
	}
	return nil
}

func (*KVWrite) prepare() error { return nil }

func (*KVWrite) home() Home { return HomeHere }

func (c *KVWrite) permit(_ *applier, by *Rights) error {
	if c.Op == KVDeleteTree && !by.may.AllowsTree(c.Key) {
		return by.lacks(acl.Key, acl.Write, c.Key)
	}
	if c.Op == KVDeleteTree {
		return nil
	}
	return by.Need(acl.Key, acl.Write, c.Key)
}

func (c *KVWrite) apply(a *applier) (r Result) {
	r.OK, r.Err = a.kvWrite(c)
	if r.OK && c.Op == KVLock {
		e, _ := a.entry(c.Key)
		r.LockIndex = e.LockIndex
	}
	if c.Op == KVDeleteTree && a.recording != nil {
		r.Tree = new(a.tree)
	}
	return r
}

// kvWrite returns whether the command's condition held, and why the command was refused.
func (a *applier) kvWrite(c *KVWrite) (ok bool, refusal string) {
	if c.Op == KVDeleteTree {
		a.kvDeleteTree(c.Key)
		return true, ""
	}
	old, exists := a.replacedEntry(c.Key)
	switch c.Op {
	case KVCAS:
		if exists != (c.Index != 0) || old.ModifyIndex != c.Index {
			return false, ""
		}
		a.kvSet(c, &old, exists, old.Session)
	case KVSet:
		a.kvSet(c, &old, exists, old.Session)
	case KVDeleteCAS:
		// Deleting a missing key succeeds, whatever the expected index.
		if exists && old.ModifyIndex != c.Index {
			return false, ""
		}
		a.kvDelete(c.Key, &old, exists)
	case KVDelete:
		a.kvDelete(c.Key, &old, exists)
	case KVLock:
		if a.lockDelayed(c.Key) {
			return false, ""
		}
		if a.session(c.Session) == nil {
			return false, fmt.Sprintf("invalid session %q", c.Session)
		}
		if old.Session != "" && old.Session != c.Session {
			return false, ""
		}
		a.kvSet(c, &old, exists, c.Session)
	case KVUnlock:
		if !exists || old.Session != c.Session {
			return false, ""
		}
		a.kvSet(c, &old, exists, "")
	}
	return true, ""
}

// kvSet sets an entry, which a session holds from now on; "": none does. LockIndex counts the holders and never goes
// back. So a resource can refuse the writes of an earlier holder.
//
// LockIndex never exceeds the index of the log, with which the next holder after a deletion or a restore begins. A
// transaction may have more holders than that, but nobody sees any of them but the last.
func (a *applier) kvSet(c *KVWrite, old *storedEntry, exists bool, session string) {
	if exists && old.Flags == c.Flags && old.Session == session && bytes.Equal(old.Value, c.Value) &&
		(a.format < SinceShownTTLs || a.keyTTL(&old.DirEntry) == a.nextTTL) {
		a.endTTL(c.Key)
		return
	}
	e := DirEntry{
		Flags:     c.Flags,
		Value:     c.Value,
		LockIndex: old.LockIndex,
		Session:   session,
		RaftIndex: RaftIndex{CreateIndex: a.index, ModifyIndex: a.index},

		ModifyTime: a.changeTime,
	}
	if exists {
		e.CreateIndex = old.CreateIndex
		a.noteKey(c.Key, old, &e)
	} else {
		a.noteKey(c.Key, nil, &e)
	}
	if old.ModifyIndex == a.index && a.format >= SinceShownTTLs {
		a.endTTL(c.Key) // that of an earlier operation of the transaction would fit this version, too
	}
	if session != old.Session {
		if session != "" {
			next := max(a.nextLock(c.Key, e.LockIndex), a.graves(restored).floor)
			e.LockIndex = max(old.LockIndex, min(next, a.index))
		}
		a.moveLock(c.Key, old.Session, session)
	}
	a.buffer = appendEntry(a.buffer[:0], &e)
	a.set(key(tableKV, c.Key), a.buffer)
	a.topics = append(a.topics, Topic{Kind: TopicKV, Name: c.Key})
}

// nextLock is the LockIndex of a key's next holder. That of a deleted key goes on from the index of the deletion, which
// is greater than all that it had.
func (r *reader) nextLock(name string, last uint64) uint64 {
	if last == 0 {
		return r.deletedIndex(name, false)
	}
	return last + 1
}

func (a *applier) kvDelete(name string, old *storedEntry, exists bool) {
	if !exists {
		return
	}
	a.noteKey(name, old, nil)
	a.moveLock(name, old.Session, "")
	a.endTTL(name)
	a.delete(key(tableKV, name))
	t := Topic{Kind: TopicKV, Name: name}
	a.addGrave(t, a.index)
	a.topics = append(a.topics, t)
}

// kvDeleteTree deletes all keys with a prefix. It leaves one grave, however many keys there are.
func (a *applier) kvDeleteTree(prefix string) {
	lo := key(tableKV, prefix)
	a.noteTree(prefix)
	if !a.deleteAll(lo) {
		return
	}
	a.forgetLocks(prefix)
	if a.deleteAll(key(tableKeyTTLs, prefix)) {
		a.touch(Topic{Kind: TopicKeyTTLs})
	}
	t := Topic{Kind: TopicKVTree, Name: prefix}
	a.addGrave(t, a.index)
	a.topics = append(a.topics, t)
}

// entry returns the entry of a key of the KV store.
func (r *reader) entry(name string) (DirEntry, bool) {
	e, ok := r.storedEntry(name)
	return e.DirEntry, ok
}

// storedEntry is an entry with its record, which the history keeps as the old value. The view has given the record
// away, and the entry's Value is a part of it. So nobody may change either.
type storedEntry struct {
	DirEntry
	record []byte
}

func (r *reader) storedEntry(name string) (storedEntry, bool) { return r.storedEntryIn(nil, name) }

// replacedEntry is storedEntry for a write. The first record of a command goes into the memory of an earlier command's
// record, and the history needs it until the command ends. So no part of it may get into a result.
func (a *applier) replacedEntry(name string) (storedEntry, bool) {
	if len(a.replaced) > 0 {
		return a.storedEntry(name)
	}
	e, exists := a.storedEntryIn(a.replaced, name)
	if exists {
		a.replaced = e.record
	}
	return e, exists
}

func (r *reader) storedEntryIn(buffer []byte, name string) (storedEntry, bool) {
	record, ok := r.getInto(buffer, key(tableKV, name))
	if !ok {
		return storedEntry{}, false
	}
	e, err := decodeEntry(name, record)
	if err != nil {
		r.fail(fmt.Errorf("%w: KV entry %q", err, name))
		return storedEntry{}, false
	}
	return storedEntry{e, record}, true
}

func entryRow(k, value []byte) (row, error) {
	e, err := decodeEntry(string(k[1:]), value)
	return row{index: max(e.CreateIndex, e.ModifyIndex, e.LockIndex), portable: &e}, err
}

// KVGetQuery reads one key: *DirEntry, nil if there is none.
type KVGetQuery struct{ Key string }

func (q *KVGetQuery) Fields(c *field.Coder) { c.String(&q.Key) }

func (q *KVGetQuery) topics() []Topic               { return []Topic{{Kind: TopicKV, Name: q.Key}} }
func (*KVGetQuery) effort() Effort                  { return Light }
func (q *KVGetQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Key, acl.Read, q.Key) }

func (q *KVGetQuery) run(r *reader) Answer {
	t := find[KeyTTL](r, key(tableKeyTTLs, q.Key)) // first, because agent/node/machine reads a key without a snapshot
	e, ok := r.entry(q.Key)
	if !ok {
		return Answer{Value: (*DirEntry)(nil), Index: r.deletedIndex(q.Key, false)}
	}
	e.TTL = t.of(&e)
	return Answer{Value: &e, Index: e.ModifyIndex}
}

// KVListQuery reads all keys with a prefix: []*DirEntry.
type KVListQuery struct {
	Prefix string
	// View asks agent/node/machine for the list in pages, if it is long. All pages are of the same moment, to which the
	// reader gives a name that no other reader has. Everybody else may answer with the whole list.
	View string
	// From is the key with which the page begins: Answer.Next of the page before. Empty: this is the first page.
	From string
	// Exact keeps the query from servers that show no TTLs, and from an agent's copy of the list.
	Exact bool

	viewer
}

func (q *KVListQuery) Fields(c *field.Coder) {
	c.String(&q.Prefix)
	c.Rare()
	c.String(&q.View)
	c.String(&q.From)
	c.Rare()
	c.Bool(&q.Exact)
}

func (q *KVListQuery) topics() []Topic { return []Topic{{Kind: TopicKV, Name: q.Prefix, Prefix: true}} }
func (*KVListQuery) effort() Effort    { return Heavy }

func (q *KVListQuery) redact(s *redactor, value any) any {
	if s.mayList(q.Prefix); q.rights != nil {
		return value
	}
	return visible(value.([]*DirEntry), func(e *DirEntry) bool { return s.read(acl.Key, e.Key) })
}

// AsSeenBy implements Personal.
func (q KVListQuery) AsSeenBy(rights *Rights) Query {
	q.viewer = viewerOfTree(rights, q.Prefix)
	return &q
}

// mayList demands the permission to list keys, if the configuration asks for it.
func (s *redactor) mayList(prefix string) {
	if s.ListKeys {
		s.demand(nil, acl.Key, acl.List, prefix)
	}
}

func (q *KVListQuery) run(r *reader) Answer {
	if q.rights != nil {
		return q.read(r, math.MaxInt)
	}
	list := []*DirEntry{}
	index := r.deletedIndex(q.Prefix, true)
	r.scan(key(tableKV, q.Prefix), func(k, record []byte) bool {
		e, err := decodeEntry(string(k[1:]), bytes.Clone(record))
		if err != nil {
			r.fail(fmt.Errorf("%w: KV entry %q", err, k[1:]))
			return false
		}
		index = max(index, e.ModifyIndex)
		list = append(list, &e)
		return true
	})
	return Answer{Value: r.withTTLs(q.Prefix, list), Index: index}
}

// deletedIndex returns the last index at which the key name was deleted. For a list it is the last deletion of any key
// that begins with name. It is at least 1.
func (r *reader) deletedIndex(name string, list bool) uint64 {
	trees := r.treeIndex(name)
	if !list {
		return max(trees, r.topicIndex(Topic{Kind: TopicKV, Name: name}))
	}
	index := max(1, trees, r.graves(TopicKV).floor)
	return max(index, r.maxIndex(Topic{Kind: TopicKV, Name: name}), r.maxIndex(Topic{Kind: TopicKVTree, Name: name}))
}

// maxIndex returns the greatest index of the topics of a kind whose names begin with t's.
func (r *reader) maxIndex(t Topic) (index uint64) {
	r.scan(indexKey(t), func(_, record []byte) bool {
		index = max(index, decoded(r, record, decodeIndex).index)
		return true
	})
	return index
}

// treeIndex returns the last index at which a tree with name in it was deleted. It visits the deleted trees that sort
// just below each possible prefix of name. There are few of them.
func (r *reader) treeIndex(name string) (index uint64) {
	lo := indexKey(Topic{Kind: TopicKVTree})
	for {
		hi := append(indexKey(Topic{Kind: TopicKVTree, Name: name}), 0)
		k, record, ok := r.last(lo, hi)
		if !ok {
			return index
		}
		tree := string(k[len(lo):])
		common := commonPrefix(tree, name)
		if common == len(tree) {
			index = max(index, decoded(r, record, decodeIndex).index)
			if tree == "" {
				return index
			}
			common--
		}
		// No longer prefix of name has been deleted, because it would sort between tree and name.
		name = name[:common]
	}
}

func commonPrefix(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// kvHeadSize is the least size of a KV record without session and value.
const kvHeadSize = 1 + 6*binary.MaxVarintLen64

// appendEntry appends the record of a KV entry, without its key. ModifyIndex comes first and the value last, because a
// list of keys only needs the index. A record with a ModifyTime has that next, and the version SinceHistory.
func appendEntry(b []byte, e *DirEntry) []byte {
	if e.ModifyTime.IsZero() {
		b = binary.AppendUvarint(append(b, codecVersion), e.ModifyIndex)
	} else {
		b = binary.AppendUvarint(append(b, SinceHistory), e.ModifyIndex)
		b = binary.AppendUvarint(b, uint64(e.ModifyTime.UnixNano()))
	}
	b = binary.AppendUvarint(b, e.CreateIndex)
	b = binary.AppendUvarint(b, e.Flags)
	b = binary.AppendUvarint(b, e.LockIndex)
	b = append(binary.AppendUvarint(b, uint64(len(e.Session))), e.Session...)
	return append(b, e.Value...)
}

// decodeEntry decodes the record of key. The entry's value shares the record's memory.
func decodeEntry(key string, record []byte) (e DirEntry, err error) {
	if err := checkVersion(record); err != nil {
		return e, err
	}
	rest := record[1:]
	number := func() uint64 {
		v, n := binary.Uvarint(rest)
		if n <= 0 {
			err = ErrCorrupt
			return 0
		}
		rest = rest[n:]
		return v
	}
	e.Key = key
	if e.ModifyIndex = number(); record[0] >= SinceHistory {
		e.ModifyTime = time.Unix(0, int64(number())).UTC()
	}
	e.CreateIndex = number()
	e.Flags = number()
	e.LockIndex = number()
	n := number()
	if err != nil || n > uint64(len(rest)) {
		return DirEntry{}, ErrCorrupt
	}
	e.Session = string(rest[:n])
	if e.Value = rest[n:]; len(e.Value) == 0 {
		e.Value = nil
	}
	return e, nil
}

// entryModifyIndex decodes only the ModifyIndex of a KV record.
func entryModifyIndex(record []byte) (uint64, error) {
	if err := checkVersion(record); err != nil {
		return 0, err
	}
	v, n := binary.Uvarint(record[1:])
	if n <= 0 {
		return 0, ErrCorrupt
	}
	return v, nil
}
