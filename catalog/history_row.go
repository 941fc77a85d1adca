package catalog

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"
)

// historyKind is what a record is about. The numbers are stored.
type historyKind uint8

const (
	kindKey historyKind = iota
	kindService
	kindCheck
	kindNode
	kindEntry
	kindPolicy
	kindRole
	kindToken
	kindAuthMethod
	kindBindingRule
	kindLeader
	kindSnapshot
	kindHistory
)

// HistoryKinds are the names of the kinds of records.
var HistoryKinds = []string{"key", "service", "check", "node", "entry", "policy", "role", "token", "auth-method",
	"binding-rule", "leader", "snapshot", "history"}

func kindNamed(name string) (historyKind, bool) {
	i := slices.Index(HistoryKinds, name)
	return historyKind(i), i >= 0
}

// historyOp is what happened. The numbers are stored.
type historyOp uint8

const (
	opCreate historyOp = iota // the only change of a subject without an old value
	opUpdate
	opDelete
	opLock
	opUnlock
	opDeleteTree
	opRevert
	opElect
	opRestore
	opEnable
	opPurge
	opMany // changes that a limited command has only counted
)

var historyOps = []string{"create", "update", "delete", "lock", "unlock", "delete-tree", "revert", "elect", "restore",
	"enable", "purge", "many"}

// groups tells whether a row with this operation stands for several changes. Their rows follow, unless it is purged.
func (op historyOp) groups() bool { return op == opDeleteTree || op == opRevert || op == opMany }

// Flags of a row.
const (
	rowBelow    = 1 << iota // it belongs to the group before it, and has that one's origin
	rowPurged               // its old value was removed
	rowTooLarge             // and that was because of its command's allowance
)

// The texts of a row, in their order. The old value follows them.
const (
	textName = iota
	textAccessor
	textAgent
	textAddress
	textCause
	textNode
	textService
	textID
	textStatus
	textOutput
	textCount
)

// A row has the version, its end, the time, the kind, the operation and the flags at fixed places. Then come a number,
// the texts with their lengths, and the old value. Rows are written for each change and scanned by the million, so they
// have no Fields.
const (
	rowKeySize  = 2 + 8 + 4
	rowHeadSize = 1 + 8 + 8 + 3
	// minRowSize is that of a row without a name and a value.
	minRowSize = rowKeySize + rowHeadSize + 1 + textCount
	lastIndex  = math.MaxUint64 - 1
)

// historyRow is a row of tableHistory. One that was read aliases the store's memory.
type historyRow struct {
	key   []byte
	index uint64
	// end is the size of all rows that its queue has ever had, including this one. So the queue's size is a
	// difference of two ends, and no counter has to be written.
	end    uint64
	time   int64
	kind   historyKind
	op     historyOp
	flags  uint8
	number uint64 // a key's old TTL, how many keys a group has, or see noteDeregistration
	texts  [textCount][]byte
	old    []byte
}

func (r *historyRow) moment() Moment { return Moment{r.index, time.Unix(0, r.time).UTC()} }

func (r *historyRow) text(which int) string { return string(r.texts[which]) }

// rowKey is the least key of the rows of a queue from an index on.
func rowKey(q queue, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, rowKeySize), tableHistory, byte(q)), index)
}

// appendRow encodes a row with the given texts in place of its own.
func appendRow[T string | []byte](p []byte, r *historyRow, texts *[textCount]T) []byte {
	p = binary.BigEndian.AppendUint64(append(p, codecVersion), r.end)
	p = append(binary.BigEndian.AppendUint64(p, uint64(r.time)), byte(r.kind), byte(r.op), r.flags)
	p = binary.AppendUvarint(p, r.number)
	for _, text := range texts {
		p = append(binary.AppendUvarint(p, uint64(len(text))), text...)
	}
	return append(p, r.old...)
}

func setRowEnd(p []byte, end uint64) { binary.BigEndian.PutUint64(p[1:], end) }

func (r *historyRow) decode(k, p []byte) error {
	if err := checkVersion(p); err != nil {
		return err
	}
	if len(k) != rowKeySize || len(p) < rowHeadSize || int(p[17]) >= len(HistoryKinds) || int(p[18]) >= len(historyOps) {
		return ErrCorrupt
	}
	r.key, r.index = k, binary.BigEndian.Uint64(k[2:])
	r.end, r.time = binary.BigEndian.Uint64(p[1:]), int64(binary.BigEndian.Uint64(p[9:]))
	r.kind, r.op, r.flags = historyKind(p[17]), historyOp(p[18]), p[19]
	number, size := binary.Uvarint(p[rowHeadSize:])
	r.number, p = number, p[rowHeadSize+max(size, 0):]
	ok := size > 0
	for i := 0; ok && i < textCount; i++ {
		r.texts[i], p, ok = cutBytes(p)
	}
	if r.old = p; !ok {
		return ErrCorrupt
	}
	return nil
}

func (r *reader) decodeRow(row *historyRow, k, value []byte) bool {
	err := row.decode(k, value)
	if err != nil {
		r.fail(fmt.Errorf("%w: history row %x", err, k))
	}
	return err == nil
}

// scanRows calls fn for the rows of a queue from one index to another, both included, until it returns false.
func (r *reader) scanRows(q queue, from, to uint64, fn func(*historyRow) bool) {
	if to = min(to, lastIndex); from > to {
		return
	}
	var row historyRow
	r.scanRange(rowKey(q, from), rowKey(q, to+1), func(k, value []byte) bool {
		return r.decodeRow(&row, k, value) && fn(&row)
	})
}

// lastRow returns the last row of a queue up to an index.
func (r *reader) lastRow(q queue, index uint64) (row historyRow, ok bool) {
	k, value, ok := r.last(rowKey(q, 0), rowKey(q, min(index, lastIndex)+1))
	return row, ok && r.decodeRow(&row, k, value)
}

// search returns the least index at which the last row of a queue has a property, 0 if the newest row lacks it. All
// rows after one with the property must have it too.
func (r *reader) search(h *history, q queue, has func(*historyRow) bool) uint64 {
	newest, ok := r.lastRow(q, lastIndex)
	if !ok || !has(&newest) {
		return 0
	}
	return leastIndex(h.expired[q].Index, newest.index, func(index uint64) bool {
		row, ok := r.lastRow(q, index)
		return ok && has(&row)
	})
}

// leastIndex is a binary search between an index that lacks a property and one that has it.
func leastIndex(lacks, found uint64, has func(index uint64) bool) uint64 {
	for lacks+1 < found {
		if middle := lacks + (found-lacks)/2; has(middle) {
			found = middle
		} else {
			lacks = middle
		}
	}
	return found
}

// leastIndexNear is leastIndex with a guess. A good one saves most steps, and a bad one at most doubles them.
func leastIndexNear(guess, lacks, found uint64, has func(index uint64) bool) uint64 {
	for step := uint64(1); lacks < guess && guess < found; step *= 2 {
		if has(guess) {
			found, guess = guess, guess-min(guess, step)
		} else {
			lacks, guess = guess, guess+step
		}
	}
	return leastIndex(lacks, found, has)
}

// indexAt returns the greatest index up to which a queue has no row after a time, lastIndex if it has none at all.
func (r *reader) indexAt(h *history, q queue, t time.Time) uint64 {
	if later := r.search(h, q, func(row *historyRow) bool { return row.moment().Time.After(t) }); later != 0 {
		return later - 1
	}
	return lastIndex
}
