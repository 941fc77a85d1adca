package catalog

import "errors"

// lockless is the class of no topic. Its floor is the index of the last restore, if no key of this cluster was ever
// locked before that.
const lockless TopicKind = 0x80

// InheritLocks fits the locks of a restored state to those of the state that it replaces, which clients still act on
// ("Locks across a restore" in DESIGN.md). format is the format level of the cluster, not that of the archive.
func InheritLocks(format uint8, txn Txn, before View, index uint64) error {
	a := applier{reader: reader{view: txn}, txn: txn, index: index, format: format, maxGraves: maxGraves,
		graveBatch: graveBatch}
	old := reader{view: before}
	a.setFloor(restored, index)
	for _, l := range old.heldLocks() {
		if e, _ := a.entry(l.key); e.Session != l.holder.ID || a.session(l.holder.ID) == nil {
			a.addLockDelay(l.key, l.holder.LockDelay)
		}
	}
	for _, d := range allRecords[LockDelay](&old, key(tableLockDelays)) {
		a.addLockDelay(d.Key, d.Delay)
	}
	switch {
	case format < SinceReplacements:
	case old.everLocked():
		for _, l := range a.heldLocks() {
			a.reviewLock(&old, l)
		}
	default:
		a.setFloor(lockless, index)
	}
	return errors.Join(a.err, old.err)
}

// heldLock is a locked key with its session.
type heldLock struct {
	key    string
	holder *Session
}

// heldLocks lists all locks. It reads each session once, and no value of a key.
func (r *reader) heldLocks() (all []heldLock) {
	var holder *Session
	r.scan(key(tableLocks), func(k, held []byte) bool {
		if id, _, _ := cut(string(k[1:])); holder == nil || holder.ID != unesc(id) {
			holder = r.session(unesc(id))
		}
		if holder != nil {
			all = append(all, heldLock{string(held[1:]), holder})
		}
		return true
	})
	return all
}

// reviewLock frees a lock of the archive if this cluster may have given its key to somebody else since.
func (a *applier) reviewLock(old *reader, l heldLock) {
	saved, _ := a.storedEntry(l.key)
	present, _ := old.entry(l.key)
	if present.Session == saved.Session {
		if present.LockIndex > saved.LockIndex { // the holder has acquired it again, and works with the later token
			a.amendLock(saved.DirEntry, saved.Session, present.LockIndex)
		}
		return
	}
	if present.Session == "" && !old.lockDelayed(l.key) && !old.mayHaveIssued(l.key, present.LockIndex, saved.LockIndex) {
		return
	}
	a.addLockDelay(l.key, l.holder.LockDelay)
	if l.holder.Behavior == BehaviorDelete { // without its lock, nothing would ever delete such a key
		a.kvDelete(l.key, &saved, true)
	} else {
		a.amendLock(saved.DirEntry, "", max(saved.LockIndex, present.LockIndex))
	}
}

// amendLock changes the lock of a restored key. No client writes the key, so it keeps its TTL.
func (a *applier) amendLock(e DirEntry, session string, lockIndex uint64) {
	if t := find[KeyTTL](&a.reader, key(tableKeyTTLs, e.Key)); t != nil && t.Written == e.ModifyIndex {
		t.Written = a.index
		a.setRecord(key(tableKeyTTLs, e.Key), t)
	}
	a.moveLock(e.Key, e.Session, session)
	e.Session, e.LockIndex, e.ModifyIndex = session, lockIndex, a.index
	a.buffer = appendEntry(a.buffer[:0], &e)
	a.set(key(tableKV, e.Key), a.buffer)
}

// mayHaveIssued tells whether a holder of a key may have had this token or a greater one. last is the key's LockIndex.
// A deletion or a restore forgets that, but no token exceeds the index at which it was issued.
func (r *reader) mayHaveIssued(name string, last, token uint64) bool {
	token = max(token, 1) // in Consul, a plain write sets the LockIndex of a held key to 0
	if token <= max(last, r.forgottenLocks()) {
		return true
	}
	return last == 0 && max(token, 2) <= r.deletedIndex(name, false) // 1 means that it was never deleted
}

// forgottenLocks bounds the tokens of the states that restores have replaced. It is 0 if those had no locks.
func (r *reader) forgottenLocks() uint64 {
	if last := r.graves(restored).floor; last != r.graves(lockless).floor {
		return last
	}
	return 0
}

// everLocked tells whether any key of this cluster may have had a holder.
func (r *reader) everLocked() bool {
	_, moved := r.get(indexKey(Topic{Kind: TopicLocks}))
	return moved || r.exists(key(tableLocks)) || r.forgottenLocks() != 0
}
