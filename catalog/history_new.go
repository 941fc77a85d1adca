package catalog

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"

	"concord/internal/field"
)

// NewValue is the subject of a record after the change. Rows have only old values, so it is derived when it is read
// (DESIGN.md).
type NewValue struct {
	// New is the subject after the change, in the JSON of Old. It needs ?diff. A deleted subject has none.
	New json.RawMessage `json:",omitempty"`
	// NewOmitted says why New is missing: it was purged, is secret, is too large, needs write permission, or is unknown
	// because of a restore, an exclusion or a gap.
	NewOmitted string `json:",omitempty"`
}

func (v *NewValue) newFields(c *field.Coder) {
	c.Rare()
	describeJSON(c, &v.New)
	c.String(&v.NewOmitted)
}

// appendSubject appends the key that the subject of a row has in the state; nothing if it has none.
func (r *historyRow) appendSubject(p []byte) []byte {
	var k []byte
	switch r.kind {
	case kindKey: // most rows, so nothing is allocated
		return append(append(p, tableKV), r.texts[textName]...)
	case kindService:
		k = serviceKey(fold(r.text(textNode)), &NodeService{Service: r.text(textService), ID: r.text(textID)})
	case kindNode:
		k = key(tableNodes, fold(r.text(textNode)))
	case kindEntry:
		kind, name, _ := strings.Cut(r.text(textName), "/")
		k = entryKey(kind, name)
	case kindPolicy:
		k = key(tablePolicies, strings.ToLower(r.text(textID)))
	case kindRole:
		k = key(tableRoles, strings.ToLower(r.text(textID)))
	case kindToken:
		k = key(tableTokens, strings.ToLower(r.text(textID)))
	case kindAuthMethod:
		k = authMethodKey(r.text(textName))
	case kindBindingRule:
		k = bindingRuleKey(r.text(textID))
	}
	return append(p, k...)
}

// position orders the rows of all queues.
type position struct {
	index uint64
	place uint32
}

func (r *historyRow) position() position {
	return position{r.index, binary.BigEndian.Uint32(r.key[rowKeySize-4:])}
}

func (p position) compare(o position) int {
	return cmp.Or(cmp.Compare(p.index, o.index), cmp.Compare(p.place, o.place))
}

// version is a record of a page, with the place for its new value.
type version struct {
	position
	kind historyKind
	name string
	past bool      // the client may read the value also if it was replaced
	into *NewValue // nil: the value is settled, or there is none
}

// versions finds the new values of a page.
type versions struct {
	*lister
	of       map[string][]*version // by subject
	all      []*version
	open     [queueCount]int // how many are not settled, by the first queue of their budget
	restores []uint64
}

// add notes a row of the page.
func (vs *versions) add(row *historyRow, into *NewValue) {
	if !vs.Diff || row.op.groups() {
		return
	}
	switch subject := string(row.appendSubject(nil)); {
	case row.kind == kindCheck && row.op != opDelete && row.flags&rowPurged != 0 && len(row.texts[textOutput]) == 0:
		into.NewOmitted = row.whyPurged()
	case row.kind == kindCheck && row.op != opDelete:
		into.New, _ = json.Marshal(checkResult{row.text(textStatus), vs.output(row)})
	case row.kind == kindEntry && row.op != opDelete && isSecretEntry(row.text(textName)):
		into.NewOmitted = omittedSecret
	case subject != "":
		v := &version{position: row.position(), kind: row.kind, name: row.text(textName), past: vs.readsPast(row)}
		if row.op != opDelete {
			v.into, into.NewOmitted = into, omittedUnknown
			vs.open[row.kind.queue()]++
		}
		vs.of[subject], vs.all = append(vs.of[subject], v), append(vs.all, v)
	}
}

// find settles the versions. The state has most values of a recent page, and the others take one scan of their budget
// at most.
func (vs *versions) find() {
	if len(vs.all) == 0 {
		return
	}
	order := func(a, b *version) int { return a.compare(b.position) }
	slices.SortFunc(vs.all, order)
	vs.restores = vs.r.restoresAfter(vs.all[0].index)
	subjects := map[*version]string{} // of those that are the last of their subject
	for subject, list := range vs.of {
		slices.SortFunc(list, order)
		subjects[list[len(list)-1]] = subject
	}
	present := func(accept func(*version, []byte) bool) {
		for _, v := range vs.all {
			if subject, last := subjects[v]; last && v.into != nil {
				if record, ok := vs.r.get([]byte(subject)); ok && accept(v, record) {
					vs.settle(v, record, nil)
				}
			}
		}
	}
	present(vs.wrote)
	for _, q := range slices.Concat(keyQueues, []queue{queueServices, queueOthers}) {
		vs.scan(q)
	}
	present(func(v *version, _ []byte) bool { return v.kind == kindEntry })
}

// wrote tells whether a record is from the write of a version. That rules out every change that has left no row.
func (vs *versions) wrote(v *version, record []byte) bool {
	if v.kind == kindKey {
		return decoded(vs.r, record, entryModifyIndex) == v.index
	}
	return modified(record) == v.index
}

// scan settles versions by the next rows of their subjects in a queue.
func (vs *versions) scan(q queue) {
	first := q
	if slices.Contains(keyQueues, q) {
		first = queueKeys
	}
	oldest := slices.IndexFunc(vs.all, func(v *version) bool { return v.into != nil && v.kind.queue() == first })
	if oldest < 0 {
		return
	}
	var subject []byte
	vs.r.scanRows(q, vs.all[oldest].index, lastIndex, func(row *historyRow) bool {
		if row.op.groups() {
			vs.passGap(row)
			return true
		}
		subject = row.appendSubject(subject[:0])
		list := vs.of[string(subject)]
		if i, _ := slices.BinarySearchFunc(list, row.position(), (*version).compare); i > 0 && list[i-1].into != nil {
			vs.follow(list[i-1], row)
		}
		return vs.open[first] > 0
	})
}

// passGap gives up the entries before a row that stands for changes of unnamed entries.
func (vs *versions) passGap(row *historyRow) {
	if row.kind != kindEntry {
		return
	}
	for _, v := range vs.all {
		if v.kind == kindEntry && v.index < row.index && v.into != nil {
			vs.close(v)
		}
	}
}

// follow takes a later row of a version's subject. The rows of a key are in several queues, so it may not be the next.
func (vs *versions) follow(v *version, row *historyRow) {
	switch old := row.oldRecord(); {
	case row.flags&rowPurged != 0:
		v.into.NewOmitted = row.whyPurged()
	case len(old) > 0 && (v.kind == kindEntry || vs.wrote(v, old)): // the status of an entry changes without a row
		vs.settle(v, old, row)
	}
	if v.into != nil && v.kind != kindKey {
		vs.close(v)
	}
}

// settle gives a version the record that its subject had before a row, unless a restore lies between them. Without a
// row, it is the present record.
func (vs *versions) settle(v *version, record []byte, next *historyRow) {
	before := uint64(lastIndex)
	if next != nil {
		before = next.index
	}
	if slices.ContainsFunc(vs.restores, func(at uint64) bool { return v.index < at && at <= before }) {
		if before == lastIndex { // a row from before the restore may still have the value
			return
		}
	} else if before != lastIndex && !v.past {
		v.into.NewOmitted = omittedDenied
	} else if vs.values += len(record); vs.values > maxPageValues {
		v.into.NewOmitted = omittedLarge
	} else {
		*v.into = NewValue{New: vs.r.subjectJSON(v.kind, v.name, record, next)}
	}
	vs.close(v)
}

func (vs *versions) close(v *version) {
	v.into = nil
	vs.open[v.kind.queue()]--
}

// restoresAfter returns the indexes of the restores after an index.
func (r *reader) restoresAfter(index uint64) (all []uint64) {
	last := uint64(lastIndex)
	if view, ok := r.view.(Restored); ok {
		last = view.RestoreIndex()
		all = append(all, last) // its row may have expired
	}
	r.scanRows(queueOthers, index+1, last, func(row *historyRow) bool {
		if row.op == opRestore {
			all = append(all, row.index)
		}
		return true
	})
	return all
}
