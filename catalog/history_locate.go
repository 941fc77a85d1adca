package catalog

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
)

// A revert needs the first and the last row of each of its keys, its first deletion, and its first deletion by the end
// of a session. Finding them takes a scan of the keys' budget, during which no other command is applied. So the
// leader's rehearsal scans, and the log entry names the rows (Origin.Rows). They only save time: without them a server
// scans, and gets the same versions.
//
// Origin.Rows has varints: the index after which the rehearsal has scanned, the one up to which it has, and the queue,
// the distance from the first index and the place of each row.

// maxLocated bounds Origin.Rows in the log. A revert with more has so many keys that a scan adds little.
const maxLocated = 1 << 20

// untouched tells that the scope is a single key that is still as it was.
func (p *past) untouched(r *reader, scope KeyScope) bool {
	if scope.Prefix || p.partial {
		return false
	}
	e, ok := r.entry(scope.Key)
	return ok && e.ModifyIndex <= p.index
}

// scanKeys calls fn for the rows of the keys in a scope after an index.
func (r *reader) scanKeys(scope KeyScope, after uint64, fn func(*historyRow)) {
	for _, q := range keyQueues {
		r.scanRows(q, after+1, lastIndex, func(row *historyRow) bool {
			if !row.op.groups() && scope.has(row.texts[textName]) {
				fn(row)
			}
			return true
		})
	}
}

// locate returns Origin.Rows. It includes the rows of excluded keys, which may not be excluded any more by then.
func (p *past) locate(r *reader, h *history, scope KeyScope) string {
	type rowAt [rowKeySize]byte
	index := func(at *rowAt) uint64 { return binary.BigEndian.Uint64(at[2:]) }
	ends, deleted, ended := map[string]*[2]rowAt{}, map[string]rowAt{}, map[string]rowAt{}
	keepFirst := func(firsts map[string]rowAt, row *historyRow) {
		if at, known := firsts[string(row.texts[textName])]; !known || row.index < index(&at) {
			firsts[row.text(textName)] = rowAt(row.key)
		}
	}
	if !p.untouched(r, scope) {
		r.scanKeys(scope, p.index, func(row *historyRow) {
			if row.op == opDelete {
				keepFirst(deleted, row)
			}
			if row.endsWithSession() {
				keepFirst(ended, row)
			}
			switch e := ends[string(row.texts[textName])]; {
			case e == nil:
				ends[row.text(textName)] = &[2]rowAt{rowAt(row.key), rowAt(row.key)}
			case row.index < index(&e[0]):
				e[0] = rowAt(row.key)
			case row.index > index(&e[1]):
				e[1] = rowAt(row.key)
			}
		})
	}
	rows := slices.AppendSeq(slices.Collect(maps.Values(deleted)), maps.Values(ended))
	for _, e := range ends {
		rows = append(rows, e[:]...)
	}
	slices.SortFunc(rows, func(a, b rowAt) int { return bytes.Compare(a[:], b[:]) })
	located := binary.AppendUvarint(binary.AppendUvarint(nil, p.index), max(p.index, h.newest.Index))
	for _, at := range slices.Compact(rows) {
		located = binary.AppendUvarint(append(located, at[1]), index(&at)-p.index)
		located = binary.AppendUvarint(located, uint64(binary.BigEndian.Uint32(at[rowKeySize-4:])))
	}
	return string(located)
}

// read finds the versions. located is Origin.Rows.
func (p *past) read(r *reader, scope KeyScope, located string) {
	if p.untouched(r, scope) {
		return
	}
	until, ok := p.readLocated(r, []byte(located))
	if !ok {
		clear(p.versions)
		until = p.index
	}
	r.scanKeys(scope, until, p.add)
}

// readLocated adds the located rows, and returns the index up to which no others matter. It fails if one has expired
// since, because a row in another queue may have taken its role.
func (p *past) readLocated(r *reader, located []byte) (until uint64, ok bool) {
	ok = true
	number := func() uint64 {
		n, size := binary.Uvarint(located)
		ok, located = ok && size > 0, located[max(size, 0):]
		return n
	}
	after, until := number(), number()
	for ok = ok && after == p.index; ok && len(located) > 0; {
		var row historyRow
		k := binary.BigEndian.AppendUint32(rowKey(queue(number()), after+number()), uint32(number()))
		value, found := r.get(k)
		if ok = ok && found && r.decodeRow(&row, k, value); ok {
			p.add(&row)
		}
	}
	return until, ok
}
