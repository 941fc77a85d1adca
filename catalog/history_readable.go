package catalog

import (
	"slices"

	"concord/catalog/acl"
	"concord/catalog/entry"
)

// Restored is a View that knows the index of its last restore, or 0.
type Restored interface{ RestoreIndex() uint64 }

// readableUntil returns the index after which a queue has no wanted record that the client may read. So nobody causes
// a scan of records that are all hidden. readableBy decides about each of the others.
func (l *lister) readableUntil(q queue) (until uint64) {
	if l.rights == nil {
		return lastIndex
	}
	for i := range HistoryKinds {
		if kind := historyKind(i); l.kinds&(1<<i) != 0 && slices.Contains(kind.budget().queues, q) {
			until = max(until, l.kindReadableUntil(kind))
		}
	}
	return until
}

func (l *lister) kindReadableUntil(kind historyKind) uint64 {
	var may bool
	switch kind {
	case kindKey:
		may = l.readsAnyKey(KeyScope{Key: l.Names.Key, Prefix: !l.oneName()})
	case kindService, kindCheck, kindNode:
		may = l.readsAny(acl.Node) && (kind != kindService || l.readsAny(acl.Service))
	case kindEntry:
		return l.lastReadableEntry()
	case kindPolicy, kindRole, kindToken, kindAuthMethod, kindBindingRule:
		may = l.reads(acl.ACL, "")
	default:
		may = l.reads(acl.Operator, "")
	}
	if may {
		return lastIndex
	}
	return 0
}

func (l *lister) readsAny(kind acl.Resource) bool {
	return l.rights.may.AllowsAny(acl.Need{Resource: kind, Access: acl.Read})
}

// lastReadableEntry bounds the last change of a config entry that the client may read. Everybody may read some kinds.
// The topics tell only of changes since the last restore.
func (l *lister) lastReadableEntry() uint64 {
	view, ok := l.r.view.(Restored)
	if !ok {
		return lastIndex
	}
	last := view.RestoreIndex()
	for _, k := range entry.Kinds {
		if k.Read == "" || l.readsAny(k.Read) {
			last = max(last, l.r.topicIndex(Topic{Kind: TopicConfigEntries, Name: k.Name}))
		}
	}
	return last
}

// maxHiddenRows is how many rows that a client may not read are searched for one that it has asked for.
const maxHiddenRows = 32

// noteHidden finds out whether the client misses something in the rows of a queue after readableUntil. That is worth a
// scan only outside the large budget of keys, and if the client may read other records that it asks for. Otherwise many
// rows count as a match. A client without a token is not told.
func (l *lister) noteHidden(q queue) {
	if l.hidden || l.until[q] == lastIndex || l.rights.Accessor == AnonymousID {
		return
	}
	from, to := l.asked(q)
	rows, exact := 0, !slices.Contains(keyQueues, q) && slices.Contains(l.until[:], lastIndex)
	l.r.scanRows(q, max(from, l.until[q]+1), to, func(row *historyRow) bool {
		l.selects(row)
		rows++
		l.hidden = l.hidden || !exact && rows > maxHiddenRows
		return !l.hidden
	})
}
