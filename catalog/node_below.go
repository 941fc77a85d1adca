package catalog

import (
	"strings"

	"concord/catalog/acl"
)

// In DNS, the name "b" exists if a node or a prepared query is called "a.b". The field Below of an AddressQuery or a
// FindQuery asks for the first such record that the client may read. Clients choose these names freely, so a server does
// not evaluate each query. It searches one list that it keeps in memory.

// ListBelow returns the query for that list; nil: q asks for something else.
func ListBelow(q Query) Query {
	switch q := q.(type) {
	case *AddressQuery:
		if q.Below != "" {
			return &NodesQuery{}
		}
	case *FindQuery:
		if q.Below != "" {
			return &PreparedQueries{}
		}
	}
	return nil
}

// FirstBelow answers a query from the answer to its ListBelow.
func FirstBelow(q Query, list Answer) Answer {
	a := Answer{Index: list.Index, Epoch: list.Epoch}
	switch q := q.(type) {
	case *AddressQuery:
		a.Value = (*NodeServices)(nil)
		for _, n := range list.Value.([]*Node) {
			if IsBelow(n.Node, q.Below) && q.reads(acl.Node, n.Node) {
				a.Value = &NodeServices{Node: &Node{Node: n.Node}, Services: map[string]*NodeService{}}
				break
			}
		}
	case *FindQuery:
		a.Value = []*PreparedQuery{}
		for _, p := range list.Value.([]*PreparedQuery) {
			if IsBelow(p.Name, q.Below) && q.reads(acl.Query, p.Name) {
				a.Value = []*PreparedQuery{{Name: p.Name}}
				break
			}
		}
	}
	return a
}

// IsBelow tells whether a name ends with a dot and a parent, in any letter case.
func IsBelow(name, parent string) bool {
	dot := len(name) - len(parent) - 1
	return dot > 0 && name[dot] == '.' && strings.EqualFold(name[dot+1:], parent)
}

// AsSeenBy implements Personal.
func (q *FindQuery) AsSeenBy(rights *Rights) Query {
	if q.Below == "" {
		return q
	}
	return &FindQuery{Below: q.Below, viewer: viewer{rights}}
}
