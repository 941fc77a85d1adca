package catalog

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// Unattributed begins the Origin.Address of a write that an agent makes for its own node, with another token than that
// of the client who caused it. The mark is in the address so that all releases store the same row.
const Unattributed = "sync:"

// author returns the token and the address to which a change is attributed. The mark counts only for what an agent's
// sync can change, so it hides the author of nothing else.
func (r *historyRow) author() (accessor, address string) {
	address, marked := strings.CutPrefix(r.text(textAddress), Unattributed)
	if marked && (strings.EqualFold(r.text(textNode), r.text(textAgent)) || r.text(textCause) == causeSessionEnded) {
		return "", address
	}
	return r.text(textAccessor), address
}

// isBy tells whether a change is attributed to a token.
func (r *historyRow) isBy(accessor string) bool {
	if !strings.EqualFold(r.text(textAccessor), accessor) {
		return false
	}
	author, _ := r.author()
	return author != ""
}

const causeSessionEnded = "session ended"

// maxLabel bounds the description of a token in a response about something else.
const maxLabel = 256

// label is what people know a token by.
func (t *Token) label() string {
	label := cmp.Or(t.Description, t.AtHome().withLoginName().Name)
	return strings.ToValidUTF8(label[:min(len(label), maxLabel)], "")
}

// nameAuthors gives records, oldest first, the labels of their tokens. A deleted token has it in the record of that.
func (r *reader) nameAuthors(records []*HistoryRecord) {
	labels, deleted, since := map[string]string{}, map[string]bool{}, uint64(lastIndex)
	for _, record := range records {
		if _, known := labels[record.Accessor]; known || record.Accessor == "" {
			continue
		}
		t := r.token(record.Accessor)
		if t == nil {
			t, deleted[record.Accessor], since = &Token{}, true, min(since, record.Index)
		}
		labels[record.Accessor] = t.label()
	}
	r.scanRows(queueOthers, since, lastIndex, func(row *historyRow) bool {
		if row.kind == kindToken && row.op == opDelete && deleted[string(row.texts[textID])] && len(row.old) > 0 {
			labels[row.text(textID)] = cmp.Or(read[Token](r, row.old), &Token{}).label()
			delete(deleted, row.text(textID))
		}
		return len(deleted) > 0
	})
	for _, record := range records {
		record.Author = labels[record.Accessor]
	}
}

// minAccessorPrefix keeps a client that may not list tokens from finding their accessors letter by letter.
const minAccessorPrefix = 8

// wholeAccessor completes the beginning of an accessor, among the tokens that exist and those that have a record. The
// errors do not repeat the text, which may be a part of a secret.
func (r *reader) wholeAccessor(prefix string) (string, *HistoryError) {
	if prefix == "" || len(prefix) >= uuidSize {
		return prefix, nil
	}
	if len(prefix) < minAccessorPrefix {
		return "", invalid("Invalid accessor: give at least its first %d characters", minAccessorPrefix)
	}
	prefix = strings.ToLower(prefix)
	var found []string
	add := func(accessor []byte) bool {
		if whole := strings.ToLower(string(accessor)); !slices.Contains(found, whole) {
			found = append(found, whole)
		}
		return len(found) < 2
	}
	r.eachKey(key(tableTokens, prefix), func(k []byte) bool { return add(k[1:]) })
	wanted := []byte(prefix)
	r.scanRows(queueOthers, 0, lastIndex, func(row *historyRow) bool {
		id := row.texts[textID]
		return row.kind != kindToken || !bytes.EqualFold(id[:min(len(id), len(wanted))], wanted) || add(id)
	})
	switch len(found) {
	case 0:
		return "", invalid("Invalid accessor: no known token begins so. Give the whole accessor")
	case 1:
		return found[0], nil
	}
	return "", invalid("Invalid accessor: several tokens begin so. Give more of it")
}
