package disks

import (
	"cmp"
	"slices"
)

// ledger adds up what a leader's entries cost each disk. A fast writer could fill a disk between two reports.
type ledger struct {
	total     int64
	marks     []ledgerMark
	forgotten int64 // the total before the first mark
}

// ledgerMark is the total up to an entry.
type ledgerMark struct {
	index uint64
	total int64
}

const maxLedgerMarks = 4096

// mark notes the last entry so far. Small proposals share a mark.
func (l *ledger) mark(index uint64) {
	if n := len(l.marks); n > 1 && l.total-l.marks[n-2].total <= SmallCost {
		l.marks = l.marks[:n-1]
	} else if n == maxLedgerMarks {
		l.forgotten, l.marks = l.marks[0].total, l.marks[1:]
	}
	l.marks = append(l.marks, ledgerMark{index, l.total})
}

// after is the cost of the entries after an index.
func (l *ledger) after(index uint64) int64 {
	i, _ := slices.BinarySearchFunc(l.marks, index+1, func(m ledgerMark, i uint64) int { return cmp.Compare(m.index, i) })
	if i == 0 {
		return l.total - l.forgotten
	}
	return l.total - l.marks[i-1].total
}
