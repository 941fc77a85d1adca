package catalog

import (
	"bytes"
	"fmt"
	"time"

	"concord/acl"
)

// Paged is a query for a list of keys that node/machine can send in pages. KVListQuery explains view and from.
type Paged interface {
	Query
	// WithPage returns the query for a page of the same list, or without a view for all of it.
	WithPage(view, from string) Paged
	page() (view, from string)
}

// WithPage implements Paged.
func (q KVListQuery) WithPage(view, from string) Paged {
	q.View, q.From = view, from
	return &q
}

func (q *KVListQuery) page() (view, from string) { return q.View, q.From }

// PageOf tells which page a query asks for. The view is empty if it asks for none.
func PageOf(q Query) (view, from string) {
	if list, ok := q.(Paged); ok {
		return list.page()
	}
	return "", ""
}

// WholeList is the query for a whole list, if q asks for a page of it.
func WholeList(q Query) Query {
	if view, _ := PageOf(q); view != "" {
		return q.(Paged).WithPage("", "")
	}
	return q
}

// Page answers with entries of a list from q.From on, of about so many bytes, and with the key of the next one. The
// first page has the index of the whole list, and tells whether the client may see all of it.
func Page(view View, rights *Rights, now time.Time, q *KVListQuery, size int) (Answer, error) {
	list := []*DirEntry{}
	a, err := Redact(rights, now, q, Answer{Value: list}) // the client may have no right to any list
	if err != nil {
		return a, err
	}
	r, s := &reader{view: view}, &redactor{Rights: rights}
	first, readsAll := q.From == "", rights.may.ReadsTree(q.Prefix)
	if a.Index = 1; first {
		a.Index = r.prefixIndex(q.Prefix)
	}
	used := 0
	r.scanRange(key(tableKV, max(q.From, q.Prefix)), prefixEnd(key(tableKV, q.Prefix)), func(k, record []byte) bool {
		modified, err := entryModifyIndex(record)
		if err != nil {
			r.fail(fmt.Errorf("%w: KV entry %q", err, k[1:]))
			return false
		}
		a.Index = max(a.Index, modified)
		if full := a.Next != ""; !readsAll && !s.read(acl.Key, string(k[1:])) || full {
			return !full || !s.dropped
		}
		if used += len(k) + len(record); len(list) > 0 && used > size {
			a.Next = string(k[1:])
			return first && !readsAll && !s.dropped // a later key may be hidden
		}
		e, err := decodeEntry(string(k[1:]), bytes.Clone(record))
		if err != nil {
			r.fail(fmt.Errorf("%w: KV entry %q", err, k[1:]))
			return false
		}
		list = append(list, &e)
		return true
	})
	if r.err != nil {
		return Answer{}, fmt.Errorf("catalog: read a page of a list: %w", r.err)
	}
	a.Value, a.Filtered = list, s.filtered()
	return a, nil
}
