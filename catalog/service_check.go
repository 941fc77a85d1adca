package catalog

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/internal/field"
)

// Check states, worst last.
const (
	HealthPassing  = "passing"
	HealthWarning  = "warning"
	HealthCritical = "critical"
	// HealthMaint and HealthAny are only for queries, never stored.
	HealthAny = "any"
)

// The node check that the leader sets from gossip.
const (
	SerfCheckID      = "serfHealth"
	SerfCheckName    = "Serf Health Status"
	SerfAliveOutput  = "Agent alive and reachable"
	SerfFailedOutput = "Agent not live or unreachable"
	// SerfForeignNotes marks the node of one of Consul's own agents. It is stored, so it must not change.
	SerfForeignNotes = "The agent of this node is Consul's"
)

// MarksForeign tells whether a check says that the agent of its node is one of Consul's. It may be nil.
func (h *HealthCheck) MarksForeign() bool {
	return h != nil && h.Notes == SerfForeignNotes && h.CheckID == SerfCheckID
}

var ErrNoCheckID = errors.New("Must provide check name or ID")

// HealthCheck is a check of a node, or of a service instance when ServiceID is set.
type HealthCheck struct {
	Node        string
	CheckID     string
	Name        string
	Status      string
	Notes       string
	Output      string
	ServiceID   string
	ServiceName string
	ServiceTags []string
	Type        string
	Definition  CheckDefinition `bexpr:"-"`
	RaftIndex   `bexpr:"-"`
	Interval    string
	Timeout     string
	ExposedPort int    // where a proxy lets the check through
	PeerName    string `json:",omitempty"` // in answers about another cluster
	// StatusSince is when the check got its status, if the history was on then.
	StatusSince time.Time `json:",omitzero" bexpr:"-" archive:"-"`
}

// Fields describes a HealthCheck. On disk the fields of its definition are its own.
func (h *HealthCheck) Fields(c *field.Coder) {
	c.String(&h.Node)
	c.String(&h.CheckID)
	c.String(&h.Name)
	c.String(&h.Status)
	c.String(&h.Notes)
	c.String(&h.Output)
	c.String(&h.ServiceID)
	c.String(&h.ServiceName)
	c.Strings(&h.ServiceTags)
	c.String(&h.Type)
	if c.On(field.Disk) {
		probe.Fields(c, &h.Definition.Probe)
	} else {
		c.Record(&h.Definition)
	}
	h.indexes(c)
	c.Later()
	c.String(&h.Interval)
	c.String(&h.Timeout)
	c.Int(&h.ExposedPort)
	if c.On(field.Disk) {
		rareProbe.Fields(c, &h.Definition.Probe)
		c.Since(sinceSessionChecks)
		sessionProbe.Fields(c, &h.Definition.Probe)
	} else {
		c.Rare()
		c.String(&h.PeerName)
	}
	c.Since(SinceHistory)
	describeTime(c, &h.StatusSince)
}

// NodeChecksQuery lists a node's checks: []*HealthCheck.
type NodeChecksQuery struct{ Node string }

func (q *NodeChecksQuery) Fields(c *field.Coder) { c.String(&q.Node) }

func (q *NodeChecksQuery) topics() []Topic             { return []Topic{topicNodeChecks(q.Node)} }
func (*NodeChecksQuery) effort() Effort                { return Kept }
func (*NodeChecksQuery) redact(s *redactor, v any) any { return s.checks(v.([]*HealthCheck)) }

func (q *NodeChecksQuery) run(r *reader) Answer {
	return r.answer(q, r.nodeChecks(fold(q.Node)))
}

// ServiceChecksQuery lists the checks of all instances of a service: []*HealthCheck.
type ServiceChecksQuery struct {
	Service  string
	NodeMeta map[string]string
}

func (q *ServiceChecksQuery) Fields(c *field.Coder) {
	c.String(&q.Service)
	c.StringMap(&q.NodeMeta)
}

func (q *ServiceChecksQuery) topics() []Topic {
	if len(q.NodeMeta) > 0 {
		return []Topic{topicServiceChecks(q.Service), topicService(q.Service)}
	}
	return []Topic{topicServiceChecks(q.Service)}
}

func (*ServiceChecksQuery) effort() Effort { return Kept }
func (q *ServiceChecksQuery) redact(s *redactor, v any) any {
	s.selected(q.NodeMeta, nil, q.Service)
	return s.checks(v.([]*HealthCheck))
}

func (q *ServiceChecksQuery) run(r *reader) Answer {
	return r.answer(q, r.onNodes(q.NodeMeta, r.serviceChecks(q.Service)))
}

func (r *reader) serviceChecks(service string) []*HealthCheck {
	if service == "" {
		return []*HealthCheck{} // its place in the table is that of the checks of nodes
	}
	return r.checks(key(tableChecks, fold(service)))
}

// StateChecksQuery lists the checks in a state, or HealthAny: []*HealthCheck.
type StateChecksQuery struct {
	State    string
	NodeMeta map[string]string
	// OfNodes leaves out the checks of services, which are most, without reading them.
	OfNodes bool
}

func (q *StateChecksQuery) Fields(c *field.Coder) {
	c.String(&q.State)
	c.StringMap(&q.NodeMeta)
	c.Rare()
	c.Bool(&q.OfNodes)
}

func (q *StateChecksQuery) topics() []Topic {
	if len(q.NodeMeta) > 0 {
		return []Topic{topicChecks(q.State), {Kind: TopicNodes}}
	}
	return []Topic{topicChecks(q.State)}
}

func (*StateChecksQuery) effort() Effort { return Kept }
func (q *StateChecksQuery) redact(s *redactor, v any) any {
	s.selected(q.NodeMeta, nil, "")
	return s.checks(v.([]*HealthCheck))
}

func (q *StateChecksQuery) run(r *reader) Answer {
	if !q.OfNodes {
		return r.answer(q, r.stateChecks(q.State, q.NodeMeta))
	}
	list := []*HealthCheck{}
	for _, c := range r.checks(key(tableChecks, noService)) {
		if strings.EqualFold(q.State, HealthAny) || strings.EqualFold(q.State, c.Status) {
			list = append(list, c)
		}
	}
	return r.answer(q, r.onNodes(q.NodeMeta, list))
}

// stateChecks are in the order of their nodes and IDs.
func (r *reader) stateChecks(state string, meta map[string]string) []*HealthCheck {
	if !strings.EqualFold(state, HealthAny) {
		return r.onNodes(meta, r.checksBy(key(tableStateChecks, fold(state))))
	}
	list := []*HealthCheck{}
	if len(meta) > 0 {
		eachOnNodes(r, tableChecks, meta, r.nodeChecks, func(_ *Node, c *HealthCheck) { list = append(list, c) })
		return list
	}
	all := byNode[HealthCheck](r, tableChecks, nil)
	for _, node := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all[node]...)
	}
	return list
}

func (r *reader) nodeChecks(node string) []*HealthCheck {
	return r.checksBy(key(tableNodeChecks, node))
}

// onNodes returns the checks on nodes with that metadata.
func (r *reader) onNodes(meta map[string]string, checks []*HealthCheck) []*HealthCheck {
	if len(meta) == 0 {
		return checks
	}
	list := []*HealthCheck{}
	var n *Node // The checks of a node follow each other.
	for _, c := range checks {
		if n == nil || n.Node != c.Node {
			n = r.node(fold(c.Node))
		}
		if n != nil && HasMeta(n.Meta, meta) {
			list = append(list, c)
		}
	}
	return list
}

// check returns a check and its key, nil if there is none.
func (r *reader) check(node, id string) (*HealthCheck, []byte) {
	primary, ok := r.get(key(tableNodeChecks, node, id))
	if !ok {
		return nil, nil
	}
	return find[HealthCheck](r, primary), primary
}

// checks returns the checks whose keys begin with prefix.
func (r *reader) checks(prefix []byte) []*HealthCheck {
	return allRecords[HealthCheck](r, prefix)
}

// checksBy returns the checks to which index entries that begin with prefix point.
func (r *reader) checksBy(prefix []byte) []*HealthCheck {
	list := []*HealthCheck{}
	for _, primary := range r.values(prefix) {
		if c := find[HealthCheck](r, primary); c != nil {
			list = append(list, c)
		}
	}
	return list
}

func topicNodeChecks(node string) Topic {
	return Topic{Kind: TopicNodeChecks, Name: strings.ToLower(node)}
}

func topicServiceChecks(service string) Topic {
	return Topic{Kind: TopicServiceChecks, Name: strings.ToLower(service)}
}

func topicServiceHealth(service string) Topic {
	return Topic{Kind: TopicServiceHealth, Name: strings.ToLower(service)}
}

// topicChecks is the topic of the checks in a state. All states other than Consul's share the topic of all checks, so
// the number of topics stays bounded.
func topicChecks(state string) Topic {
	switch state = strings.ToLower(state); state {
	case HealthPassing, HealthWarning, HealthCritical:
		return Topic{Kind: TopicChecks, Name: state}
	default:
		return Topic{Kind: TopicChecks}
	}
}

// checkKey is the key of a check. It is beside the check's service, or with all checks of nodes.
func checkKey(node string, c *HealthCheck) []byte {
	if c.ServiceID == "" {
		return key(tableChecks, noService, node, noService, fold(c.CheckID))
	}
	return key(tableChecks, fold(c.ServiceName), node, fold(c.ServiceID), fold(c.CheckID))
}

// putCheck creates or updates a check. Its node must exist, and its service, if it has one. That may be the one that
// the same command wrote; nil: it wrote none.
func (a *applier) putCheck(node string, c *HealthCheck, written *NodeService) {
	part, s := fold(node), written
	if c.ServiceID == "" {
		s = nil
	} else if s == nil || fold(s.ID) != fold(c.ServiceID) {
		s = a.serviceOf(part, c)
	}
	a.writeCheck(part, c, s)
}

// writeCheck writes a check, and ends the sessions that lose it.
func (a *applier) writeCheck(node string, c *HealthCheck, s *NodeService) {
	if a.storeCheck(node, c, s) && c.Status == HealthCritical {
		a.endSessions(node, c.CheckID)
	}
}

// storeCheck writes a check, if that changes it, with the name and tags of its service.
func (a *applier) storeCheck(node string, c *HealthCheck, s *NodeService) (changed bool) {
	a.followSession(node, c)
	if s != nil {
		c.ServiceName, c.ServiceTags = s.Service, a.storedTags(s)
	}
	c.RaftIndex = a.now()
	var old *HealthCheck
	var oldKey []byte
	if a.bare != node {
		oldKey = checkKey(node, c) // it seldom changes, so the index is seldom needed
		if old = find[HealthCheck](&a.reader, oldKey); old == nil {
			old, oldKey = a.check(node, fold(c.CheckID))
		}
	}
	a.bare = ""
	if c.StatusSince = a.changeTime; old != nil && old.Status == c.Status {
		c.StatusSince = old.StatusSince
	}
	if old != nil {
		c.CreateIndex = old.CreateIndex
		if a.sameCheck(old, c, s) {
			return false
		}
	}
	a.noteCheck(old, c)
	primary := checkKey(node, c)
	if old != nil {
		if string(oldKey) != string(primary) {
			a.delete(oldKey)
		}
		if old.Status != c.Status {
			a.delete(key(tableStateChecks, fold(old.Status), node, fold(old.CheckID)))
		}
		of := s
		if old.ServiceID != c.ServiceID {
			of = a.serviceOf(node, old)
		}
		a.touchCheck(node, old, of)
	}
	a.setRecord(primary, c)
	a.set(key(tableNodeChecks, node, fold(c.CheckID)), primary)
	a.set(key(tableStateChecks, fold(c.Status), node, fold(c.CheckID)), primary)
	a.indexFollower(node, old, c, primary)
	a.touchCheck(node, c, s)
	return true
}

func (a *applier) deleteCheck(node string, c *HealthCheck) {
	if c.follows() != "" {
		c, _ = a.check(node, fold(c.CheckID)) // the end of a session may have changed it since it was read
		a.delete(followerKey(node, c))
	}
	a.noteCheck(c, nil)
	a.delete(checkKey(node, c))
	a.delete(key(tableNodeChecks, node, fold(c.CheckID)))
	a.delete(key(tableStateChecks, fold(c.Status), node, fold(c.CheckID)))
	s := a.serviceOf(node, c)
	a.touchCheck(node, c, s)
	a.endSessions(node, c.CheckID)
}

// touchCheck touches all topics that c, a check of s, is in.
func (a *applier) touchCheck(node string, c *HealthCheck, s *NodeService) {
	if a.unwatched {
		return // without reading the services of the node
	}
	name := elementName{c.Node, c.ServiceID, c.CheckID, c.ServiceName}
	a.touchElement(Topic{Kind: TopicChecks}, name)
	a.touch(topicChecks(c.Status))
	a.touch(topicNodeChecks(c.Node))
	if c.ServiceID != "" {
		a.touchElement(topicServiceChecks(c.ServiceName), name)
		if s != nil {
			a.touchMesh(s, name)
		}
		return
	}
	if a.servicesTouched[node] {
		return
	}
	if a.servicesTouched != nil {
		a.servicesTouched[node] = true
	}
	for _, s := range a.nodeServices(node) {
		a.touchElement(topicServiceHealth(s.Service), instanceAt(c.Node, s))
		a.touchMesh(s, instanceAt(c.Node, s))
	}
}

func (c *HealthCheck) complete() {
	if c == nil {
		return
	}
	if c.StatusSince = (time.Time{}); c.Type == "" {
		c.Type = c.Definition.kind()
	}
}
