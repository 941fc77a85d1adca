package catalog

import (
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
)

// Touch is a write or a deletion of a record, as node/machine remembers it.
type Touch struct {
	Index uint64
	Key   []byte // of the record in the state
	Tree  bool   // all keys that begin so were deleted
	Was   []byte // the names in the record before; empty: there was none
}

// TouchRecorder is a state that tells of the touches of its records, each before it happens.
type TouchRecorder struct {
	Txn
	Index uint64 // of the command
	// Note must not keep what is in a Touch.
	Note func(Class, Touch)
	was  []byte
}

func (n *TouchRecorder) note(key []byte) error {
	of, t := classOf(key), Touch{Index: n.Index, Key: key}
	if of == Forgotten {
		return nil
	}
	if of == OfNodes {
		if err := n.former(key); err != nil {
			return err
		}
		t.Was = n.was
	}
	n.Note(of, t)
	return nil
}

// Set sets a record.
func (n *TouchRecorder) Set(key, value []byte) error {
	if err := n.note(key); err != nil {
		return err
	}
	return n.Txn.Set(key, value)
}

// Delete deletes a record.
func (n *TouchRecorder) Delete(key []byte) error {
	if err := n.note(key); err != nil {
		return err
	}
	return n.Txn.Delete(key)
}

// DeleteRange deletes everything in [lo, hi). That may be a tree of keys, but no range of nodes.
func (n *TouchRecorder) DeleteRange(lo, hi []byte) error {
	switch classOf(lo) {
	case OfKeys:
		n.Note(OfKeys, Touch{Index: n.Index, Key: lo, Tree: true})
	case OfNodes:
		return errors.New("a range of nodes cannot be deleted, because nobody would note which they were")
	}
	return n.Txn.DeleteRange(lo, hi)
}

// Class tells which touches are remembered together.
type Class uint8

const (
	Forgotten Class = iota // no list of a SinceQuery shows such records
	OfKeys
	OfNodes // and of their services and checks
)

// classOf is the class of a record, by its key.
func classOf(key []byte) Class {
	switch key[0] {
	case tableKV:
		return OfKeys
	case tableNodes, tableServices, tableChecks:
		return OfNodes
	}
	return Forgotten
}

// Class is that of the records in the list.
func (q *SinceQuery) Class() Class {
	mesh := false
	switch q := q.Query.(type) {
	case *KVListQuery, *KVKeysQuery:
		return OfKeys
	case *ServiceNodesQuery:
		mesh = q.Mesh || q.Merged
	case *HealthServiceQuery:
		mesh = q.Mesh || q.Ingress || q.Merged
	case *NodesQuery, *NodeChecksQuery, *ServiceChecksQuery, *StateChecksQuery:
	default:
		return Forgotten
	}
	if mesh { // its instances have other names, or change with config entries
		return Forgotten
	}
	return OfNodes
}

// nameTexts are the places of the names among the first fields of a record, which are all texts. Only they are read,
// because the servers do this for each write.
var nameTexts = map[byte][]int{
	tableNodes:    {1},       // name
	tableServices: {1, 2},    // ID and service
	tableChecks:   {0, 1, 7}, // node, ID and service
}

// former notes the names in a record that is about to be replaced or deleted. A client that had the record knows it by
// them, and its permissions do.
func (n *TouchRecorder) former(key []byte) error {
	n.was = n.was[:0]
	record, ok, err := n.Txn.Get(key)
	if err != nil || !ok {
		return err
	}
	rest, at := body(record), 0
	for _, place := range nameTexts[key[0]] {
		var text []byte
		for ; at <= place; at++ {
			if text, rest, ok = cutBytes(rest); !ok {
				return ErrCorrupt
			}
		}
		n.was = append(binary.AppendUvarint(n.was, uint64(len(text))), text...)
	}
	return nil
}

// names undoes former. Those of an instance lack the node.
func (t *Touch) names() (was Removed, ok bool) {
	to := map[byte][]*string{tableNodes: {&was.Node}, tableServices: {&was.ServiceID, &was.Service},
		tableChecks: {&was.Node, &was.CheckID, &was.Service}}
	rest := t.Was
	for _, name := range to[t.Key[0]] {
		var text []byte
		if text, rest, ok = cutBytes(rest); !ok {
			return Removed{}, false
		}
		*name = string(text)
	}
	return was, true
}

// elementKey is where an element is: on a node, and there under an ID. Both are in lower case.
type elementKey struct{ node, id string }

func elementKeyOf(name Removed) elementKey {
	return elementKey{strings.ToLower(name.Node), strings.ToLower(name.ServiceID + name.CheckID)} // it has one of them
}

// touchedElements are the records that a list of nodes, instances or checks depends on.
type touchedElements struct {
	r     *reader
	of    Query
	nodes map[string]map[string]bool      // by node: names that it had. All its elements are touched.
	items map[elementKey]map[Removed]bool // what elements were before
}

// recordsSince finds the changes of a list of nodes, instances or checks; nil if it cannot.
func (r *reader) recordsSince(of Query, whole any, past iter.Seq[Touch]) *Changes {
	t := &touchedElements{r: r, of: of, nodes: map[string]map[string]bool{}, items: map[elementKey]map[Removed]bool{}}
	for touch := range past {
		t.add(&touch)
	}
	there := map[Removed]bool{}
	is := func(name Removed) bool {
		p := elementKeyOf(name)
		_, item := t.items[p]
		_, node := t.nodes[p.node]
		if item || node {
			there[name] = true
		}
		return item || node
	}
	changes := &Changes{Removed: []Removed{}}
	switch list := whole.(type) {
	case []*Node:
		changes.Changed = withNames(list, is)
	case []*ServiceNode:
		changes.Changed = withNames(list, is)
	case []*CheckServiceNode:
		changes.Changed = withNames(list, is)
	case []*HealthCheck:
		changes.Changed = withNames(list, is)
	default:
		return nil
	}
	for _, name := range t.names() {
		if !there[name] {
			changes.Removed = append(changes.Removed, name)
		}
	}
	return changes
}

// withNames returns the elements whose names is holds for.
func withNames[T any](list []T, is func(Removed) bool) []T {
	out := []T{}
	for _, e := range list {
		if is(nameOf(e)) {
			out = append(out, e)
		}
	}
	return out
}

// add notes a touch, if the list depends on that record.
func (t *touchedElements) add(touch *Touch) {
	parts, ok := cutAll(string(touch.Key[1:]))
	if !ok {
		t.r.fail(ErrCorrupt)
		return
	}
	was, existed := touch.names()
	switch touch.Key[0] {
	case tableNodes:
		if t.ofNodes() {
			t.node(parts[0], was.Node)
		}
	case tableServices:
		if service, ok := t.instances(); ok && parts[0] == strings.ToLower(service) {
			t.item(elementKey{parts[1], parts[2]}, was, existed)
		}
	case tableChecks:
		t.check(parts, was, existed)
	}
}

// ofNodes tells whether the list depends on the records of nodes. Lists of checks only do if they ask for metadata.
func (t *touchedElements) ofNodes() bool {
	switch q := t.of.(type) {
	case *NodeChecksQuery:
		return false
	case *ServiceChecksQuery:
		return len(q.NodeMeta) > 0
	case *StateChecksQuery:
		return len(q.NodeMeta) > 0
	}
	return true
}

func (t *touchedElements) node(node, was string) {
	if t.nodes[node] == nil {
		t.nodes[node] = map[string]bool{}
	}
	if was != "" {
		t.nodes[node][was] = true
	}
}

func (t *touchedElements) item(at elementKey, was Removed, existed bool) {
	if t.items[at] == nil {
		t.items[at] = map[Removed]bool{}
	}
	if existed {
		t.items[at][was] = true
	}
}

// check notes a touched check: the instances that it is about depend on it, too. parts are service, node, service ID
// and check ID.
func (t *touchedElements) check(parts []string, was Removed, existed bool) {
	is := false
	switch q := t.of.(type) {
	case *HealthServiceQuery:
		if parts[0] == "" {
			t.node(parts[1], "")
		} else if parts[0] == strings.ToLower(q.Service) {
			t.item(elementKey{parts[1], parts[2]}, Removed{}, false)
		}
	case *NodeChecksQuery:
		is = parts[1] == strings.ToLower(q.Node)
	case *ServiceChecksQuery:
		is = parts[0] == strings.ToLower(q.Service) && q.Service != ""
	case *StateChecksQuery:
		is = true
	}
	if is {
		t.item(elementKey{parts[1], parts[3]}, was, existed)
	}
}

// instances returns the service whose instances are in the list; false: it has no instances.
func (t *touchedElements) instances() (service string, ok bool) {
	switch q := t.of.(type) {
	case *ServiceNodesQuery:
		return q.Service, true
	case *HealthServiceQuery:
		return q.Service, true
	}
	return "", false
}

// names are all that the touched elements are called, and were before, in order.
func (t *touchedElements) names() []Removed {
	all := map[Removed]bool{}
	switch t.of.(type) {
	case *NodesQuery:
		for node := range t.nodes {
			for name := range t.nodeNames(node) {
				all[Removed{Node: name}] = true
			}
		}
	case *ServiceNodesQuery, *HealthServiceQuery:
		t.instanceNames(all)
	default:
		t.checkNames(all)
	}
	return slices.SortedFunc(maps.Keys(all), func(a, b Removed) int {
		return strings.Compare(a.Node+"\x00"+a.ServiceID+a.CheckID+"\x00"+a.Service, b.Node+"\x00"+b.ServiceID+b.CheckID+"\x00"+b.Service)
	})
}

// nodeNames are the names of a node, which differ in their case.
func (t *touchedElements) nodeNames(node string) map[string]bool {
	names := maps.Clone(t.nodes[node])
	if names == nil {
		names = map[string]bool{}
	}
	if n := t.r.node(esc(node)); n != nil {
		names[n.Node] = true
	}
	return names
}

func (t *touchedElements) instanceNames(all map[Removed]bool) {
	service, _ := t.instances()
	add := func(node string, s Removed) {
		for name := range t.nodeNames(node) {
			s.Node = name
			all[s] = true
		}
	}
	for at, were := range t.items {
		for was := range were {
			add(at.node, was)
		}
		if s := find[NodeService](t.r, key(tableServices, fold(service), esc(at.node), esc(at.id))); s != nil {
			add(at.node, Removed{ServiceID: s.ID, Service: s.Service})
		}
	}
	for node := range t.nodes {
		t.r.scan(key(tableServices, fold(service), esc(node)), func(_, record []byte) bool {
			if s := read[NodeService](t.r, record); s != nil {
				add(node, Removed{ServiceID: s.ID, Service: s.Service})
			}
			return true
		})
	}
}

func (t *touchedElements) checkNames(all map[Removed]bool) {
	for at, were := range t.items {
		maps.Copy(all, were)
		if c, _ := t.r.check(esc(at.node), esc(at.id)); c != nil {
			all[nameOf(c)] = true
		}
	}
	for node := range t.nodes {
		for _, c := range t.r.checksBy(key(tableNodeChecks, esc(node))) {
			if q, ok := t.of.(*ServiceChecksQuery); !ok || strings.EqualFold(q.Service, c.ServiceName) {
				all[nameOf(c)] = true
			}
		}
	}
}

// cutAll returns the names in a key whose table was removed.
func cutAll(k string) (parts []string, ok bool) {
	for k != "" {
		part, rest, ok := cut(k)
		if !ok {
			return nil, false
		}
		parts, k = append(parts, unesc(part)), rest
	}
	return parts, true
}
