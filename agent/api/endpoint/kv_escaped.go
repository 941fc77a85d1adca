package endpoint

import (
	"concord/agent/api/call"
	"concord/agent/internal/keyname"
	"concord/catalog"
)

// kvGet reads keys. With ?escaped, their names keep the bytes that JSON would replace.
func kvGet(q *request) (any, error) {
	if !q.has("escaped") {
		return q.kvRead()
	}
	if err := q.conflict("escaped", "since"); err != nil {
		return nil, err
	}
	q.addHeader("X-Concord-Escaped", "true")
	body, err := q.kvRead()
	switch v := body.(type) {
	case SingleKey:
		body = escapedKeys([]*catalog.DirEntry{v.Entry})
	case []*catalog.DirEntry:
		body = escapedKeys(v)
	case *call.Pages:
		v.Show = escapedKeys
	case []string:
		names := make([]string, len(v))
		for i := range v {
			names[i] = keyname.Escape(v[i])
		}
		body = names
	}
	return body, err
}

// escapedKeys changes copies, because readers share the list and its entries.
func escapedKeys(list []*catalog.DirEntry) []*catalog.DirEntry {
	own := make([]*catalog.DirEntry, len(list))
	for i, e := range list {
		own[i] = e
		if name := keyname.Escape(e.Key); name != e.Key {
			own[i] = new(*e)
			own[i].Key = name
		}
	}
	return own
}
