package duty

import (
	"strings"

	"concord/catalog"
	"concord/swim"
)

// fold returns the form in which the catalog compares names and IDs. Gossip compares them exactly.
func fold(name string) string { return strings.ToLower(name) }

// memberRecords are the catalog's records of gossip's members, by folded name.
type memberRecords struct {
	nodes   map[string]*catalog.Node
	checks  map[string]*catalog.HealthCheck // serfHealth
	servers map[string]*catalog.ServiceNode // the consul service
	holders map[string]bool                 // those with sessions
}

func newMemberRecords() memberRecords {
	return memberRecords{map[string]*catalog.Node{}, map[string]*catalog.HealthCheck{}, map[string]*catalog.ServiceNode{},
		map[string]bool{}}
}

// take adds the result of a query.
func (reg memberRecords) take(result any) {
	switch list := result.(type) {
	case []*catalog.Node:
		for _, node := range list {
			reg.nodes[fold(node.Node)] = node
		}
	case []*catalog.HealthCheck:
		for _, c := range list {
			if c.CheckID == catalog.SerfCheckID {
				reg.checks[fold(c.Node)] = c
			}
		}
	case []*catalog.ServiceNode:
		for _, i := range list {
			reg.servers[fold(i.Node)] = i
		}
	case []*catalog.Session:
		for _, s := range list {
			reg.holders[fold(s.Node)] = true
		}
	}
}

func (reg memberRecords) node(name string) *catalog.Node         { return reg.nodes[fold(name)] }
func (reg memberRecords) check(name string) *catalog.HealthCheck { return reg.checks[fold(name)] }

// has reports whether the catalog has a member as gossip has it.
func (reg memberRecords) has(m swim.Member) bool {
	node := reg.node(m.Name)
	return node != nil && node.Node == m.Name && node.ID == m.ID && node.Address == m.Addr.Addr().String()
}

// critical reports whether the node's check is critical in the catalog.
func (reg memberRecords) critical(name string) bool {
	check := reg.check(name)
	return check != nil && check.Status == catalog.HealthCritical
}

// metaVersion is in the metadata of each node that an agent has registered.
const metaVersion = "consul-version"

// external reports whether a node was registered by hand, so that nobody expects an agent there.
func (reg memberRecords) external(node *catalog.Node) bool {
	return reg.check(node.Node) == nil && node.Meta[metaVersion] == ""
}
