package catalog

import (
	"bytes"
	"net/netip"

	"concord/catalog/acl"
	"concord/internal/field"
)

// AddressQuery finds the owner of an IP address: *NodeServices, nil if there is none. That is a node without its
// services. If no node has the address, it is a node with the one service that has. The query has no topics, so it
// cannot be watched. A client finds only the owners that it may read.
type AddressQuery struct {
	Address string
	Below   string // asks for a node whose name is below this name instead: see ListBelow
	viewer
}

func (q *AddressQuery) Fields(c *field.Coder) {
	c.String(&q.Address)
	c.Rare()
	c.String(&q.Below)
}

func (*AddressQuery) topics() []Topic { return nil }
func (*AddressQuery) effort() Effort  { return Light }

// AsSeenBy implements Personal.
func (q AddressQuery) AsSeenBy(rights *Rights) Query {
	q.rights = rights
	return &q
}

// redact drops the node of a hidden service too, because the address is not the node's.
func (*AddressQuery) redact(s *redactor, v any) any {
	owner := v.(*NodeServices)
	if seen := s.nodeServices(owner); seen != nil && len(seen.Services) == len(owner.Services) {
		return seen
	}
	return (*NodeServices)(nil)
}

func (q *AddressQuery) run(r *reader) Answer {
	if list := ListBelow(q); list != nil {
		return FirstBelow(q, list.run(r))
	}
	found, hidden := r.byAddress(q)
	a := r.answer(q, found)
	a.Filtered = hidden && found == nil
	return a
}

// byAddress finds the node or, if there is none, the service that has an IP address. It tells whether it has passed an
// owner that the client may not read.
func (r *reader) byAddress(q *AddressQuery) (found *NodeServices, hidden bool) {
	ip, err := netip.ParseAddr(q.Address)
	if err != nil {
		return nil, false
	}
	ip = ip.Unmap()
	has := func(addr string) bool {
		a, err := netip.ParseAddr(addr)
		return err == nil && a.Unmap() == ip
	}
	// An IPv4 address has only one form, so records without that text need not be decoded.
	var text []byte
	if ip.Is4() {
		text = []byte(ip.String())
	}
	reads := func(kind acl.Resource, name string) bool {
		may := q.reads(kind, name)
		hidden = hidden || !may
		return may
	}
	r.scan(key(tableNodes), func(_, record []byte) bool {
		if bytes.Contains(record, text) {
			if n := read[Node](r, record); n != nil && has(n.Address) && reads(acl.Node, n.Node) {
				found = &NodeServices{Node: n, Services: map[string]*NodeService{}}
			}
		}
		return found == nil
	})
	if found != nil {
		return found, hidden
	}
	r.scan(key(tableServices), func(k, record []byte) bool {
		if !bytes.Contains(record, text) {
			return true
		}
		if s := read[NodeService](r, record); s != nil && has(s.Address) && reads(acl.Service, s.Service) {
			_, rest, _ := cut(string(k[1:]))
			node, _, _ := cut(rest)
			if n := r.node(node); n == nil {
				r.fail(ErrCorrupt)
			} else if reads(acl.Node, n.Node) {
				found = &NodeServices{Node: n, Services: map[string]*NodeService{s.ID: s}}
			}
		}
		return found == nil
	})
	return found, hidden
}
