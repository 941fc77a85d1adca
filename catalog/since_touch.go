package catalog

import "strings"

// Touch says that a command has changed an element of a list, or may have.
type Touch struct {
	Index uint64
	Name  string // a key, or a packed elementName
	Tree  bool   // all keys that begin with Name were deleted
}

// Past returns the touches of a topic after an index, up to the state that is read; false: it does not know them all.
type Past func(t Topic, since uint64) ([]Touch, bool)

// elementName is a name that a node, an instance or a check has, or had before a command. A client knows the element
// by it, and so do its permissions.
type elementName struct{ node, serviceID, checkID, service string }

// instanceAt says only where an instance is, in any case of letters. That is enough for a command that keeps its name.
func instanceAt(node string, s *NodeService) elementName {
	return elementName{node: node, serviceID: s.ID}
}

// instanceName is for a command after which an instance may have another name, or be gone.
func instanceName(n *Node, s *NodeService) elementName {
	return elementName{node: n.Node, serviceID: s.ID, service: s.Service}
}

func (n elementName) pack() string {
	const end = "\x00\x01" // as esc does, with one allocation
	escaped := func(name string) string { return strings.ReplaceAll(name, "\x00", "\x00\xff") }
	return escaped(n.node) + end + escaped(n.serviceID) + end + escaped(n.checkID) + end + n.service
}

func unpackName(packed string) elementName {
	node, rest, _ := cut(packed)
	serviceID, rest, _ := cut(rest)
	checkID, service, _ := cut(rest)
	return elementName{unesc(node), unesc(serviceID), unesc(checkID), service}
}

// touchedElement is a touch while its command is applied.
type touchedElement struct {
	topic  Topic
	before uint64 // the topic has not changed between this index and the touch
	name   elementName
}

// touchElement is touch for a topic whose lists can be read by their changes. It stores nothing more.
func (a *applier) touchElement(t Topic, name elementName) {
	if a.unwatched {
		return
	}
	before := a.touch(t)
	if before == 0 {
		before = a.graves(t.Kind).floor
	}
	a.elements = append(a.elements, touchedElement{t, before, name})
}

// ClusterWide tells whether a topic is that of all nodes, or of all checks. No list of instances depends on those.
func (t Topic) ClusterWide() bool { return t.Kind == TopicNodes || t.Kind == TopicChecks }

// EachTouch calls fn for the nodes, instances and checks that the last command has touched, with a Touch.Name. The
// topic had not changed since the index before. Keys need no such call, because each has a topic of its own.
// Without clusterWide it leaves out those topics.
func (k *CommandCache) EachTouch(clusterWide bool, fn func(t Topic, before uint64, name string)) {
	last, packed := elementName{}, ""
	for _, e := range k.elements {
		if !clusterWide && e.topic.ClusterWide() {
			continue
		}
		if e.name != last {
			last, packed = e.name, e.name.pack()
		}
		fn(e.topic, e.before, packed)
	}
	if clear(k.elements); len(k.elements) > reusedItems {
		k.elements = nil
	}
	k.elements = k.elements[:0]
}
