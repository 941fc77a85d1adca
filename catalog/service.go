package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// The service that each server is an instance of.
const (
	ConsulServiceID   = "consul"
	ConsulServiceName = "consul"
)

var (
	ErrNoServiceName  = errors.New("Must provide service name (Service.Service) when service ID is provided")
	ErrServiceAddress = errors.New("Invalid service address")
	ErrPeerName       = errors.New("cannot register requests with PeerName in them")
)

// NodeService is a service instance as its node shows it (/v1/catalog/node, /v1/agent/services).
type NodeService struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string
	Address           string
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string
	Port              int `json:",omitempty"`
	Weights           *Weights
	EnableTagOverride bool
	RaftIndex         `bexpr:"-"`
	SocketPath        string    `json:",omitempty"`
	Locality          *Locality `json:",omitempty" bexpr:"-"`
	Ports             Ports     `json:",omitempty" bexpr:"-"`
	Mesh
}

func (s *NodeService) Fields(c *field.Coder) {
	c.String(&s.Kind)
	c.String(&s.ID)
	c.String(&s.Service)
	c.Strings(&s.Tags)
	c.String(&s.Address)
	field.Map(c, &s.TaggedAddresses, field.Value)
	c.StringMap(&s.Meta)
	c.Int(&s.Port)
	if c.On(field.Disk) { // there, all have weights
		field.Ref(c, &s.Weights)
	} else {
		field.Optional(c, &s.Weights)
	}
	c.Bool(&s.EnableTagOverride)
	s.indexes(c)
	c.Later()
	c.String(&s.SocketPath)
	c.Later()
	field.Optional(c, &s.Locality)
	c.Rare()
	s.Mesh.fields(c)
	c.Since(sincePorts)
	s.Ports.fields(c)
	s.Proxy.markPorts(c)
}

// ServiceAddress is an address of a service under another name ("lan", "wan").
type ServiceAddress struct {
	Address string
	Port    int
}

func (a *ServiceAddress) Fields(c *field.Coder) {
	c.String(&a.Address)
	c.Int(&a.Port)
}

// Weights are the DNS SRV weights of an instance by its state.
type Weights struct {
	Passing int
	Warning int
}

func (w *Weights) Fields(c *field.Coder) {
	c.Int(&w.Passing)
	c.Int(&w.Warning)
}

// ServiceNode is a service instance with its node's fields (/v1/catalog/service).
type ServiceNode struct {
	ID                       string
	Node                     string
	Address                  string
	Datacenter               string
	TaggedAddresses          map[string]string
	NodeMeta                 map[string]string
	ServiceKind              string
	ServiceID                string
	ServiceName              string
	ServiceTags              []string
	ServiceAddress           string
	ServiceTaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	ServiceWeights           Weights
	ServiceMeta              map[string]string
	ServicePort              int
	ServiceEnableTagOverride bool
	RaftIndex                `bexpr:"-"`
	ServiceSocketPath        string
	ServiceLocality          *Locality `bexpr:"-"`
	ServiceProxy             Proxy
	ServiceConnect           Connect
	PeerName                 string `json:",omitempty"` // in answers about another cluster
	ServicePorts             Ports  `json:",omitempty" bexpr:"-"`
}

func (s *ServiceNode) Fields(c *field.Coder) {
	c.String(&s.ID)
	c.String(&s.Node)
	c.String(&s.Address)
	c.String(&s.Datacenter)
	c.StringMap(&s.TaggedAddresses)
	c.StringMap(&s.NodeMeta)
	c.String(&s.ServiceKind)
	c.String(&s.ServiceID)
	c.String(&s.ServiceName)
	c.Strings(&s.ServiceTags)
	c.String(&s.ServiceAddress)
	field.Map(c, &s.ServiceTaggedAddresses, field.Value)
	c.Record(&s.ServiceWeights)
	c.StringMap(&s.ServiceMeta)
	c.Int(&s.ServicePort)
	c.Bool(&s.ServiceEnableTagOverride)
	s.indexes(c)
	c.Later()
	c.String(&s.ServiceSocketPath)
	field.Optional(c, &s.ServiceLocality)
	c.Rare()
	c.String((*string)(&s.ServiceProxy))
	c.Bool(&s.ServiceConnect.Native)
	c.Rare()
	c.String(&s.PeerName)
	c.Rare()
	s.ServicePorts.fields(c)
}

// ServiceNodesQuery lists instances of a service that have all Tags: []*ServiceNode.
type ServiceNodesQuery struct {
	Service  string
	Tags     []string
	NodeMeta map[string]string
	// Mesh lists the instances that serve the service in the mesh: its proxies and native instances.
	Mesh bool
	// Merged gives proxies and gateways the settings of the configuration entries, too.
	Merged bool
}

func (q *ServiceNodesQuery) Fields(c *field.Coder) {
	c.String(&q.Service)
	c.Strings(&q.Tags)
	c.StringMap(&q.NodeMeta)
	c.Rare()
	c.Bool(&q.Mesh)
	c.Rare()
	c.Bool(&q.Merged)
}

func (q *ServiceNodesQuery) topics() []Topic {
	switch {
	case q.Mesh:
		return meshTopics(q.Service) // those of the entries with defaults are among them
	case q.Merged:
		return append(gatewayTopics(), topicService(q.Service))
	}
	return []Topic{topicService(q.Service)}
}

func (*ServiceNodesQuery) effort() Effort { return Kept }
func (q *ServiceNodesQuery) redact(s *redactor, v any) any {
	s.selected(q.NodeMeta, q.Tags, ownInstances(q.Service, q.Mesh))
	return s.instances(v.([]*ServiceNode))
}

func (q *ServiceNodesQuery) run(r *reader) Answer { return r.answer(q, r.serviceNodes(q)) }

func (r *reader) serviceNodes(q *ServiceNodesQuery) []*ServiceNode {
	list := []*ServiceNode{}
	instances := r.instances
	if q.Mesh {
		instances = r.meshInstances
	}
	state := &entryState{reader: r, read: map[string]entry.Entry{}}
	for _, i := range instances(q.Service, q.Tags, q.NodeMeta) {
		if q.Merged {
			i.service = MergeCentralConfig(state, i.service)
		}
		list = append(list, newServiceNode(i.node, i.service))
	}
	return list
}

func newServiceNode(n *Node, s *NodeService) *ServiceNode {
	meta := s.Meta
	if meta == nil {
		meta = map[string]string{} // Consul shows {} here, and null in a NodeService
	}
	return &ServiceNode{
		ID:                       n.ID,
		Node:                     n.Node,
		Address:                  n.Address,
		Datacenter:               n.Datacenter,
		TaggedAddresses:          n.TaggedAddresses,
		NodeMeta:                 n.Meta,
		ServiceKind:              s.Kind,
		ServiceID:                s.ID,
		ServiceName:              s.Service,
		ServiceTags:              s.Tags,
		ServiceAddress:           s.Address,
		ServiceTaggedAddresses:   s.TaggedAddresses,
		ServiceWeights:           *s.Weights,
		ServiceMeta:              meta,
		ServicePort:              s.Port,
		ServicePorts:             s.Ports,
		ServiceEnableTagOverride: s.EnableTagOverride,
		RaftIndex:                s.RaftIndex,
		ServiceSocketPath:        s.SocketPath,
		ServiceLocality:          s.Locality,
		ServiceProxy:             s.Proxy,
		ServiceConnect:           s.Connect,
	}
}

func (s *redactor) instances(list []*ServiceNode) []*ServiceNode {
	if s.readsAll(acl.Node, acl.Service) {
		return list
	}
	return visible(list, func(i *ServiceNode) bool { return s.readInstance(i.Node, i.ServiceName) })
}

// instance is an instance of a service during a scan by service.
type instance struct {
	service *NodeService
	node    *Node
	part    string // the node, as a part
	suffix  string // node and service ID, as parts
}

// instances returns the instances of a service that have the tags, on nodes with that metadata,
// by node and service ID.
func (r *reader) instances(service string, tags []string, meta map[string]string) []instance {
	prefix := key(tableServices, fold(service))
	var list []instance
	r.scan(prefix, func(k, record []byte) bool {
		s := read[NodeService](r, record)
		if s != nil && hasTags(s.Tags, tags) {
			list = append(list, instance{service: s, suffix: string(k[len(prefix):])})
		}
		return true
	})
	kept := list[:0]
	var n *Node
	var at string // the node that n is
	for _, i := range list {
		part, _, ok := cut(i.suffix)
		if !ok {
			r.fail(ErrCorrupt)
			return nil
		}
		if part != at {
			n, at = r.node(part), part
		}
		if n != nil && HasMeta(n.Meta, meta) {
			i.node, i.part = n, part
			kept = append(kept, i)
		}
	}
	return kept
}

// hasTags tells whether tags has all wanted ones, in any case.
func hasTags(tags, want []string) bool {
	for _, w := range want {
		found := false
		for _, t := range tags {
			found = found || strings.EqualFold(t, w)
		}
		if !found {
			return false
		}
	}
	return true
}

// service returns an instance and its key, nil if there is none.
func (r *reader) service(node, id string) (*NodeService, []byte) {
	primary, ok := r.get(key(tableNodeServices, node, id))
	if !ok {
		return nil, nil
	}
	return find[NodeService](r, primary), primary
}

// nodeServices returns the instances on a node by ID.
func (r *reader) nodeServices(node string) []*NodeService {
	list := []*NodeService{}
	for _, primary := range r.values(key(tableNodeServices, node)) {
		if s := find[NodeService](r, primary); s != nil {
			list = append(list, s)
		}
	}
	return list
}

func topicService(service string) Topic {
	return Topic{Kind: TopicService, Name: strings.ToLower(service)}
}

func validateService(s *NodeService) error {
	if s.Service == "" {
		return ErrNoServiceName
	}
	switch s.Address {
	case "0.0.0.0", "::", "[::]":
		return ErrServiceAddress
	}
	return nil
}

// Refusal tells why clients may no longer register such a service. An older entry of the log may still have one like
// it.
func (s *NodeService) Refusal(node string) error {
	if s.PeerName != "" {
		return ErrPeerName
	}
	if err := s.ValidateMeta(); err != nil {
		return fmt.Errorf("failed inserting service: Invalid Service Meta for node %s and serviceID %s: %w", node, cmp.Or(s.ID, s.Service), err)
	}
	if err := s.Ports.Validate(s.Port); err != nil {
		return err
	}
	return s.Faults(false)
}

func (s *NodeService) complete() {
	if s == nil {
		return
	}
	s.completePorts()
	if s.Weights != nil && *s.Weights == (Weights{}) {
		s.Weights = &Weights{Passing: 1, Warning: 1}
	}
}

func serviceKey(node string, s *NodeService) []byte {
	return key(tableServices, fold(s.Service), node, fold(s.ID))
}

// putService creates or updates an instance on a node that exists.
func (a *applier) putService(n *Node, s *NodeService) {
	part := fold(n.Node)
	var old *NodeService
	var oldKey []byte
	if a.bare != part {
		oldKey = serviceKey(part, s) // it seldom changes, so the index is seldom needed
		if old = find[NodeService](&a.reader, oldKey); old == nil {
			old, oldKey = a.service(part, fold(s.ID))
		}
	}
	a.withVirtualAddress(s)
	s.RaftIndex = a.now()
	if old != nil {
		s.CreateIndex = old.CreateIndex
		if sameBody(encode(s), encode(old)) {
			return
		}
		a.rememberGateway(old)
	}
	a.noteService(n.Node, old, s)
	primary := serviceKey(part, s)
	moved := old != nil && string(primary) != string(oldKey)
	if moved {
		a.delete(oldKey)
	}
	a.setRecord(primary, s)
	a.set(key(tableNodeServices, part, fold(s.ID)), primary)
	a.forgetService(part, s)
	name := instanceAt(n.Node, s)
	if old != nil {
		name = instanceName(n, old)
		a.touchElement(topicService(old.Service), name)
		a.replaceInMesh(part, old, s, name)
	}
	a.enterMesh(part, s, name)
	a.touchMembers(part, old, s)
	if old == nil || moved {
		a.touchElement(topicService(s.Service), instanceAt(n.Node, s))
	}
	a.touchNode(n)
	a.touch(Topic{Kind: TopicInstances})
	if old != nil && old.Service == s.Service && slices.Equal(old.Tags, s.Tags) {
		return
	}
	a.countTags(s, old)
	if old != nil {
		a.followService(part, old, s)
	}
	if moved {
		a.retireService(old.Service)
	}
}

// followService gives the checks of an instance its new name and tags.
func (a *applier) followService(node string, old, s *NodeService) {
	a.followed = s
	for _, check := range a.checks(key(tableChecks, fold(old.Service), node, fold(old.ID))) {
		a.writeCheck(node, check, s)
	}
	a.followed = nil
}

func (a *applier) deleteService(n *Node, s *NodeService) {
	part := fold(n.Node)
	checks := a.checks(key(tableChecks, fold(s.Service), part, fold(s.ID)))
	for _, check := range checks {
		a.deleteCheck(part, check)
	}
	a.noteDeregistration(serviceChange(n.Node, s), s, checks)
	a.rememberGateway(s)
	a.delete(serviceKey(part, s))
	a.delete(key(tableNodeServices, part, fold(s.ID)))
	a.forgetService(part, s)
	a.leaveMesh(part, s, instanceName(n, s))
	a.touchMembers(part, s, nil)
	a.countTags(nil, s)
	a.touch(Topic{Kind: TopicInstances})
	a.touchElement(topicService(s.Service), instanceName(n, s))
	a.touchNode(n)
	a.retireService(s.Service)
}

// retireService retires the topics of a service without instances.
func (a *applier) retireService(service string) {
	if a.remains(key(tableServices, fold(service))) {
		return
	}
	a.retire(topicService(service))
	a.retire(topicServiceChecks(service))
	a.retire(topicServiceHealth(service))
	a.freeVirtual(service)
}

// NoAI follows the refusal of the field AI of a service, which Consul's Go client 1.34 has.
const NoAI = " - roles of services for AI are a feature of Consul after 2.0.4, which Concord lacks: leave the field out"
