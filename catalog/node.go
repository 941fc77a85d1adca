package catalog

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// Errors of Validate are in Consul's words: clients show and match them.
var (
	ErrNoNode    = errors.New("Must provide node")
	ErrNoAddress = errors.New("Must provide address if SkipNodeUpdate is not set")
)

// Node is a registered machine.
type Node struct {
	ID              string
	Node            string
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	RaftIndex       `bexpr:"-"`
	Locality        *Locality `json:",omitempty" bexpr:"-"`
	PeerName        string    `json:",omitempty"` // in answers about another cluster
}

func (n *Node) Fields(c *field.Coder) {
	c.String(&n.ID)
	c.String(&n.Node)
	c.String(&n.Address)
	c.String(&n.Datacenter)
	c.StringMap(&n.TaggedAddresses)
	c.StringMap(&n.Meta)
	n.indexes(c)
	c.Later()
	field.Optional(c, &n.Locality)
	if c.On(field.Wire) {
		c.Rare()
		c.String(&n.PeerName)
	}
}

// Locality is the place of a machine, in the words of its cloud.
type Locality struct {
	Region string `json:",omitempty"`
	Zone   string `json:",omitempty"`
}

func (l *Locality) Fields(c *field.Coder) {
	c.String(&l.Region)
	c.String(&l.Zone)
}

// NodeServices is a node with its services by ID (/v1/catalog/node).
type NodeServices struct {
	Node     *Node
	Services map[string]*NodeService
}

func (n *NodeServices) Fields(c *field.Coder) {
	field.Ref(c, &n.Node)
	field.Map(c, &n.Services, field.Ref)
}

// NodeServiceList is a node with its services in order of ID (/v1/catalog/node-services).
type NodeServiceList struct {
	Node     *Node
	Services []*NodeService
}

// NodesQuery lists the nodes by name: Answer.Value is []*Node.
type NodesQuery struct{ NodeMeta map[string]string }

func (q *NodesQuery) Fields(c *field.Coder) { c.StringMap(&q.NodeMeta) }

func (*NodesQuery) topics() []Topic { return []Topic{{Kind: TopicNodes}} }
func (*NodesQuery) effort() Effort  { return Kept }

func (q *NodesQuery) redact(s *redactor, value any) any {
	s.selectedNodes(q.NodeMeta)
	return visible(value.([]*Node), func(n *Node) bool { return s.read(acl.Node, n.Node) })
}

func (q *NodesQuery) run(r *reader) Answer { return r.answer(q, r.listNodes(q)) }

func (r *reader) listNodes(q *NodesQuery) []*Node {
	list := []*Node{}
	eachRecord(r, key(tableNodes), func(n *Node) {
		if HasMeta(n.Meta, q.NodeMeta) {
			list = append(list, n)
		}
	})
	return list
}

// NodeServicesQuery finds a node by name (or ID) with its services: *NodeServices, nil if there is none.
type NodeServicesQuery struct {
	Node   string
	Merged bool // as in a ServiceNodesQuery
	// Instance is the ID of the only service that is wanted. The client needs service:read on it instead of node:read,
	// and gets only the name of the node. Pick the result with NodeServices.Instance.
	Instance string
}

func (q *NodeServicesQuery) Fields(c *field.Coder) {
	c.String(&q.Node)
	c.Rare()
	c.Bool(&q.Merged)
	c.Rare()
	c.String(&q.Instance)
}

func (q *NodeServicesQuery) topics() []Topic {
	if q.Merged {
		return append(gatewayTopics(), topicNode(q.Node))
	}
	return []Topic{topicNode(q.Node)}
}

func (*NodeServicesQuery) effort() Effort         { return Kept }
func (q *NodeServicesQuery) run(r *reader) Answer { return r.answer(q, r.nodeWithServices(q)) }

func (q *NodeServicesQuery) redact(s *redactor, v any) any {
	n := v.(*NodeServices)
	if q.Instance == "" {
		return s.nodeServices(n)
	}
	if n != nil {
		if one := n.Instance(q.Instance); one != nil && s.Allows(acl.Service, acl.Read, one.Service) {
			return &NodeServices{Node: &Node{Node: n.Node.Node}, Services: map[string]*NodeService{one.ID: one}}
		}
	}
	// What is missing must look like what is hidden, or any client could find out which nodes and instances exist.
	if err := s.NeedAll(acl.Service, acl.Read); err != nil {
		s.denied = Deny(strings.TrimSuffix(err.Error(), ".") + ". If it may read the service, check the node and the service ID.")
	}
	if n == nil && s.NeedAll(acl.Node, acl.Read) == nil {
		return n
	}
	return &NodeServices{Node: &Node{}}
}

// Instance returns the service with an ID, whatever its case; nil: there is none.
func (n *NodeServices) Instance(id string) *NodeService {
	id = fold(id)
	for _, s := range n.Services {
		if fold(s.ID) == id {
			return s
		}
	}
	return nil
}

func (r *reader) nodeWithServices(q *NodeServicesQuery) *NodeServices {
	n := r.node(fold(q.Node))
	if n == nil {
		n = r.nodeByID(q.Node)
	}
	if n == nil {
		return nil
	}
	services := make(map[string]*NodeService)
	state := &entryState{reader: r, read: map[string]entry.Entry{}}
	var wanted []*NodeService
	if q.Instance == "" {
		wanted = r.nodeServices(fold(n.Node))
	} else if s, _ := r.service(fold(n.Node), fold(q.Instance)); s != nil {
		wanted = append(wanted, s)
	}
	for _, s := range wanted {
		if q.Merged {
			s = MergeCentralConfig(state, s)
		}
		services[s.ID] = s
	}
	return &NodeServices{Node: n, Services: services}
}

func (s *redactor) nodeServices(n *NodeServices) *NodeServices {
	if n == nil || !s.read(acl.Node, n.Node.Node) {
		return nil
	}
	services := maps.Clone(n.Services)
	maps.DeleteFunc(services, func(_ string, i *NodeService) bool { return !s.read(acl.Service, i.Service) })
	return &NodeServices{Node: n.Node, Services: services}
}

// node returns the node of that name as a part, nil if there is none.
func (r *reader) node(node string) *Node {
	return find[Node](r, key(tableNodes, node))
}

// nodeByID returns the node that has an ID, nil if there is none.
func (r *reader) nodeByID(id string) *Node {
	node, ok := r.get(key(tableNodeIDs, strings.ToLower(id)))
	if !ok {
		return nil
	}
	return r.node(string(node))
}

func nodeIDRow(_, value []byte) (row, error) {
	if _, rest, ok := cut(string(value)); !ok || rest != "" {
		return row{}, ErrCorrupt
	}
	return row{}, nil
}

// HasMeta tells whether metadata has all the given pairs.
func HasMeta(meta, want map[string]string) bool {
	for k, v := range want {
		if got, ok := meta[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// nodePlan is the effect of a registration on the nodes.
type nodePlan struct {
	write   bool  // whether there is anything to write
	node    *Node // the node as it will be
	current *Node // the node with the name at present, nil if there is none
	renamed *Node // the node with the ID under another name; it is removed
}

// planNode decides about the node of a registration. The ID identifies a node. If it comes with a new name, the node is
// renamed, and loses its services and checks. It can take a name from another node only if that has no ID, or if its
// agent is gone.
func (a *applier) planNode(c *Register) (plan nodePlan, refusal string) {
	plan.current = a.node(fold(c.Node))
	if plan.current != nil && c.SkipNodeUpdate {
		if c.NodeID != "" && !strings.EqualFold(c.NodeID, plan.current.ID) {
			return plan, plan.current.reserves(c.Node)
		}
		return plan, ""
	}
	plan.node = &Node{
		ID:              c.ID,
		Node:            c.Node,
		Address:         c.Address,
		Datacenter:      c.Datacenter,
		TaggedAddresses: c.TaggedAddresses,
		Meta:            c.NodeMeta,
		Locality:        c.Locality,
	}
	if plan.current != nil && sameBody(encode(plan.node), encode(plan.current)) {
		return plan, ""
	}
	plan.write = true
	base := plan.current
	if c.ID != "" {
		if byID := a.nodeByID(c.ID); byID != nil {
			base = byID
			if fold(byID.Node) != fold(c.Node) {
				plan.renamed = byID
				if why := a.reserved(plan.current, c, false); why != "" {
					return plan, fmt.Sprintf("failed inserting node: Error while renaming Node ID: %q (%s): %s", c.ID, c.Address, why)
				}
			}
		} else if why := a.reserved(plan.current, c, true); why != "" {
			return plan, fmt.Sprintf("failed inserting node: Error while renaming Node ID: %q: %s", c.ID, why)
		}
	}
	plan.node.RaftIndex = a.now()
	if base != nil {
		plan.node.CreateIndex = base.CreateIndex
	}
	return plan, ""
}

// reserved tells why c may not take the name of the node current. A node whose serfHealth check is not critical has a
// live agent.
func (a *applier) reserved(current *Node, c *Register, fromNoID bool) string {
	if current == nil || strings.EqualFold(current.ID, c.ID) || current.ID == "" && fromNoID {
		return ""
	}
	serf, _ := a.check(fold(current.Node), fold(SerfCheckID))
	if serf == nil || serf.Status == HealthCritical {
		return ""
	}
	return current.reserves(c.Node)
}

func (n *Node) reserves(name string) (refusal string) {
	return fmt.Sprintf("Node name %s is reserved by node %s with name %s (%s)", name, n.ID, n.Node, n.Address)
}

func (a *applier) writeNode(plan *nodePlan) {
	if !plan.write {
		return
	}
	if plan.renamed != nil {
		a.deleteNode(plan.renamed)
	}
	n, part := plan.node, fold(plan.node.Node)
	if old := plan.current; old != nil && old.ID != "" && !strings.EqualFold(old.ID, n.ID) {
		a.deleteNodeID(old.ID)
	}
	noteRecord(a, nodeChange(n.Node), plan.current, true)
	a.setRecord(key(tableNodes, part), n)
	if n.ID != "" {
		a.set(key(tableNodeIDs, strings.ToLower(n.ID)), []byte(part))
	}
	a.touchElement(Topic{Kind: TopicNodes}, elementName{node: n.Node})
	a.touchNode(n)
	if plan.current == nil {
		return // it has no services yet
	}
	a.touchElement(Topic{Kind: TopicNodes}, elementName{node: plan.current.Node})
	for _, s := range a.nodeServices(part) {
		a.touchElement(topicService(s.Service), instanceName(plan.current, s))
		a.touchMesh(s, instanceName(plan.current, s))
	}
}

func (a *applier) deleteNode(n *Node) {
	part := fold(n.Node)
	a.sessionsByCheck, a.firstKeys = a.indexSessions(part), map[string][]byte{}
	for _, s := range a.nodeServices(part) {
		a.deleteService(n, s)
	}
	a.firstKeys = nil
	checks := a.checks(key(tableChecks, noService, part))
	for _, check := range checks {
		a.deleteCheck(part, check)
	}
	a.sessionsByCheck = nil
	a.deleteCoordinates(n)
	a.endSessions(part, "")
	a.retire(topicNodeSessions(n.Node))
	a.noteDeregistration(nodeChange(n.Node), n, checks)
	a.delete(key(tableNodes, part))
	a.touchElement(Topic{Kind: TopicNodes}, elementName{node: n.Node})
	a.touchNode(n)
	a.retire(topicNode(n.Node))
	a.retire(topicNodeChecks(n.Node))
	if n.ID != "" {
		a.deleteNodeID(n.ID)
	}
}

func (a *applier) deleteNodeID(id string) {
	a.delete(key(tableNodeIDs, strings.ToLower(id)))
	a.touch(topicNode(id))
	a.retire(topicNode(id))
}

// touchNode touches the topics of a node with its services.
func (a *applier) touchNode(n *Node) {
	a.touch(topicNode(n.Node))
	if n.ID != "" {
		a.touch(topicNode(n.ID))
	}
}

func topicNode(node string) Topic { return Topic{Kind: TopicNode, Name: strings.ToLower(node)} }

func validateNodeID(id string) error {
	if id == "" {
		return nil
	}
	if err := validateUUID(id); err != nil {
		return fmt.Errorf("Bad node ID: %w", err)
	}
	return nil
}

// uuidSize is the length of a UUID as text.
const uuidSize = 36

func validateUUID(id string) error {
	if len(id) != uuidSize {
		return errors.New("uuid string is wrong length")
	}
	if id[8] != '-' || id[13] != '-' || id[18] != '-' || id[23] != '-' {
		return errors.New("uuid is improperly formatted")
	}
	_, err := hex.DecodeString(id[0:8] + id[9:13] + id[14:18] + id[19:23] + id[24:36])
	return err
}
