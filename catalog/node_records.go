package catalog

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// Instances and checks are stored by service. To list those of many nodes, one scan of their table takes less time than
// a search for each record.

// byNode scans tableServices or tableChecks. It returns the records of each node in the order of their IDs, by the part
// of that node. With nodes that are not nil, it decodes only their records.
func byNode[T any, P recordOf[T]](r *reader, table byte, nodes []*Node) map[string][]*T {
	type withID struct {
		id     string
		record *T
	}
	found := make(map[string]*[]withID, len(nodes))
	for _, n := range nodes {
		found[fold(n.Node)] = new([]withID)
	}
	r.scan(key(table), func(k, record []byte) bool {
		_, rest, _ := cut(string(k[1:]))
		node, id, ok := cut(rest)
		if table == tableChecks && ok {
			_, id, ok = cut(id)
		}
		list := found[node]
		if !ok {
			r.fail(ErrCorrupt)
		} else if list == nil && nodes == nil {
			list = new([]withID)
			found[node] = list
		}
		if list != nil {
			*list = append(*list, withID{id, read[T, P](r, record)})
		}
		return true
	})
	all := make(map[string][]*T, len(found))
	if r.err != nil {
		return all
	}
	for node, list := range found {
		slices.SortFunc(*list, func(a, b withID) int { return strings.Compare(a.id, b.id) })
		records := make([]*T, len(*list))
		for i, one := range *list {
			records[i] = one.record
		}
		all[node] = records
	}
	return all
}

// fewNodes is the share of all nodes up to which searches for their records take less time than a scan.
const fewNodes = 8

// eachOnNodes calls fn for the instances or checks on the nodes with some metadata, in the order of nodes and IDs.
// search finds the records of one node.
func eachOnNodes[T any, P recordOf[T]](r *reader, table byte, meta map[string]string, search func(node string) []*T,
	fn func(*Node, *T)) {
	nodes, others := []*Node{}, 0
	eachRecord(r, key(tableNodes), func(n *Node) {
		if HasMeta(n.Meta, meta) {
			nodes = append(nodes, n)
		} else {
			others++
		}
	})
	if len(nodes)*fewNodes > len(nodes)+others {
		all := byNode[T, P](r, table, nodes)
		search = func(node string) []*T { return all[node] }
	}
	for _, n := range nodes {
		for _, record := range search(fold(n.Node)) {
			fn(n, record)
		}
	}
}

// leadingTexts finds the first fields of a record, which must be strings, and decodes nothing else. They are only valid
// as long as the record is.
func (r *reader) leadingTexts(record []byte, texts ...*[]byte) {
	if err := checkVersion(record); err != nil {
		r.fail(err)
	}
	rest := body(record)
	for _, text := range texts {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			r.fail(ErrCorrupt)
			size, n = 0, 0
		}
		*text, rest = rest[n:n+int(size)], rest[n+int(size):]
	}
}

// kindOf returns the Kind in the record of an instance. No index has the kinds, so a query for one scans all instances.
func (r *reader) kindOf(record []byte) (kind []byte) {
	r.leadingTexts(record, &kind)
	return kind
}

// splitParts returns the first two parts of a key of tableServices or tableChecks: its service and its node.
func splitParts(k []byte) (service, node []byte) {
	end := []byte{escape, terminator}
	service, rest, _ := bytes.Cut(k[1:], end)
	node, _, _ = bytes.Cut(rest, end)
	return service, node
}
