package catalog

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// Imported is a service as another cluster shows it, with its sidecar proxies.
type Imported struct {
	Peer, Service string
	Instances     []*CheckServiceNode
	// Routing says where calls through the mesh go, as JSON (state.Routing); empty: to the proxies among the instances.
	Routing string
	RaftIndex
	// Size is that of the record, and Digest its Sum. They are only in answers, which then lack the instances.
	Size   int
	Digest string
}

// Empty tells that the other cluster shows nothing under the name.
func (i *Imported) Empty() bool { return len(i.Instances) == 0 && i.Routing == "" }

// Sum is a hash of the instances and the routing.
func (i *Imported) Sum() string {
	w := field.Writer(field.Wire, nil)
	w.Record((*instancesOf)(i))
	sum := sha256.Sum256(w.Written())
	return string(sum[:])
}

func (i *Imported) Fields(c *field.Coder) {
	c.String(&i.Peer)
	c.String(&i.Service)
	if c.On(field.Wire) {
		c.Record((*instancesOf)(i))
		i.indexes(c)
		c.Rare()
		c.Int(&i.Size)
		c.Since(sinceDigests)
		c.String(&i.Digest)
		return
	}
	// The records in a list could not grow on disk, so they are there as in messages.
	var packed []byte
	if !c.Reading() {
		w := field.Writer(field.Wire, nil)
		w.Record((*instancesOf)(i))
		packed = w.Written()
	}
	if c.Bytes(&packed); c.Reading() {
		r := field.Reader(field.Wire, packed)
		if r.Record((*instancesOf)(i)); r.End() != nil {
			c.Fail("instances of a peer")
		}
	}
}

// instancesOf describes the instances and the routing of an Imported.
type instancesOf Imported

func (i *instancesOf) Fields(c *field.Coder) {
	field.List(c, &i.Instances, field.Ref)
	c.Since(sinceRouting)
	c.String(&i.Routing)
}

// ProxySuffix is what the names of a service's proxies end in, as another cluster sees them.
const ProxySuffix = "-sidecar-proxy"

// MaxInstances bounds the instances of a service that another cluster can show.
const MaxInstances = 4096

var errImported = errors.New("a peer may only show complete instances of the service that it names")

// WriteImported replaces a service of another cluster; if it is Empty, it is no longer there. It has no effect
// if the peering is another one by now.
type WriteImported struct {
	PeeringID string
	Imported  Imported
}

func (w *WriteImported) Fields(c *field.Coder) {
	c.String(&w.PeeringID)
	c.Record(&w.Imported)
}

func (w *WriteImported) validate() error {
	if w.Imported.Service == "" || len(w.Imported.Instances) > MaxInstances {
		return errImported
	}
	for _, i := range w.Imported.Instances {
		if err := i.validate(w.Imported.Service); err != nil {
			return err
		}
	}
	return nil
}

// validate tells why an instance of another cluster cannot belong to a service.
func (s *CheckServiceNode) validate(service string) error {
	if s == nil || s.Node == nil || s.Service == nil || slices.Contains(s.Checks, nil) {
		return errImported
	}
	name := s.Service.Service
	proxies := s.Service.Kind == KindProxy && strings.EqualFold(name, service+ProxySuffix) &&
		strings.EqualFold(s.Service.Proxy.destination(), service)
	if !proxies && (s.Service.Kind != "" || !strings.EqualFold(name, service)) {
		return fmt.Errorf("%w: %q is not %q", errImported, name, service)
	}
	return s.registration().validate()
}

// registration brings an instance into a catalog.
func (s *CheckServiceNode) registration() *Register {
	n := s.Node
	return &Register{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter, Locality: n.Locality,
		TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Service: s.Service, Checks: s.Checks}
}

func (*WriteImported) prepare() error                 { return nil }
func (*WriteImported) home() Home                     { return HomeHere }
func (*WriteImported) permit(*applier, *Rights) error { return errLeaderOnly }

func (w *WriteImported) apply(a *applier) Result {
	i := w.Imported
	if p := a.peering(i.Peer); p == nil || p.ID != w.PeeringID || p.State == PeeringTerminated {
		return Result{}
	}
	i.RaftIndex, i.Size = a.now(), 0
	k := key(tableImported, esc(i.Peer), fold(i.Service))
	old := find[Imported](&a.reader, k)
	switch {
	case i.Empty() && old == nil:
		return Result{OK: true}
	case i.Empty():
		a.delete(k)
		a.touchImported(i.Peer, i.Service)
		a.retire(topicImported(i.Peer, i.Service))
		return Result{OK: true}
	case old != nil:
		if i.CreateIndex = old.CreateIndex; sameBody(encode(&i), encode(old)) {
			return Result{OK: true}
		}
	}
	a.setRecord(k, &i)
	a.touchImported(i.Peer, i.Service)
	return Result{OK: true}
}

// dropImported removes all that another cluster showed.
func (a *applier) dropImported(peer string) {
	for _, i := range a.imported(peer, nil) {
		a.delete(key(tableImported, esc(peer), fold(i.Service)))
		a.touchImported(peer, i.Service)
		a.retire(topicImported(peer, i.Service))
	}
	a.retire(topicImported(peer, ""))
}

// topicImported is a service of another cluster; without a name, all of that cluster.
func topicImported(peer, service string) Topic {
	return Topic{Kind: TopicImported, Name: esc(peer) + strings.ToLower(service)}
}

func (a *applier) touchImported(peer, service string) {
	a.touch(topicImported(peer, ""))
	a.touch(topicImported(peer, service))
}

// imported are some services of another cluster; nil: all.
func (r *reader) imported(peer string, services []string) []*Imported {
	list := []*Imported{}
	if services != nil {
		for _, name := range services {
			if i := find[Imported](r, key(tableImported, esc(peer), fold(name))); i != nil {
				list = append(list, i)
			}
		}
		return list
	}
	return allRecords[Imported](r, key(tableImported, esc(peer)))
}

// ImportedQuery lists the services that another cluster shows, without their instances: []*Imported.
type ImportedQuery struct{ Peer string }

func (q *ImportedQuery) Fields(c *field.Coder) { c.String(&q.Peer) }

func (q *ImportedQuery) topics() []Topic             { return []Topic{topicImported(q.Peer, "")} }
func (*ImportedQuery) effort() Effort                { return Heavy }
func (*ImportedQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Peering, acl.Read, "") }

func (q *ImportedQuery) run(r *reader) Answer {
	list := r.imported(q.Peer, nil)
	for _, i := range list {
		i.Size, i.Digest = len(encode(i)), i.Sum()
		i.Instances, i.Routing = nil, ""
	}
	return r.answer(q, list)
}

// PeerQuery asks another query about the catalog of another cluster, as far as that shows it.
type PeerQuery struct {
	Peer  string
	Query Query
}

func (q *PeerQuery) Fields(c *field.Coder) {
	c.String(&q.Peer)
	if c.Record((*peerQuery)(q)); c.Reading() && q.Query == nil {
		c.Fail("a query is missing")
	}
}

// peerQuery is the query in a PeerQuery, which contains no further one.
type peerQuery PeerQuery

func (q *peerQuery) Fields(c *field.Coder) { describe(c, &plainQueries, &q.Query) }

func (*PeerQuery) effort() Effort { return Kept }

// services are those that the answer depends on; nil: all of the other cluster.
func (q *PeerQuery) services() []string {
	name := ""
	switch inner := q.Query.(type) {
	case *ServiceNodesQuery:
		name = inner.Service
	case *HealthServiceQuery:
		name = inner.Service
	case *ServiceChecksQuery:
		name = inner.Service
	default:
		return nil
	}
	names := []string{name}
	if of, proxy := strings.CutSuffix(strings.ToLower(name), ProxySuffix); proxy && of != "" {
		names = append(names, of)
	}
	return names
}

func (q *PeerQuery) topics() (list []Topic) {
	services := q.services()
	for _, name := range services {
		list = append(list, topicImported(q.Peer, name))
	}
	if services == nil {
		list = append(list, topicImported(q.Peer, ""))
	}
	return list
}

// run registers what the other cluster shows in an empty catalog, and asks that one. So each query means the same
// there.
func (q *PeerQuery) run(r *reader) Answer {
	o := &overlay{base: emptyState{}}
	a := &applier{reader: reader{view: o}, txn: o, format: sinceSharedTags, maxGraves: maxGraves, graveBatch: graveBatch}
	for _, i := range r.imported(q.Peer, q.services()) {
		a.index, a.created = i.ModifyIndex, i.CreateIndex
		for _, s := range i.Instances {
			a.register(s.registration()) // what is refused contradicts an earlier instance, and is left out
		}
	}
	value := q.Query.run(&a.reader).Value
	r.fail(a.err)
	nameOrigin(value, q.Peer)
	return r.answer(q, value)
}

// redact shows a client all of another cluster or nothing. It sees all if it may read all services and nodes here, or
// if it is a service, which may register itself.
func (q *PeerQuery) redact(s *redactor, v any) any {
	rules := acl.NewRules()
	service := s.may.AllowsAny(acl.Need{Resource: acl.Service, Access: acl.Write})
	for _, kind := range []acl.Resource{acl.Node, acl.Service} {
		level := acl.Denied
		if service || s.readsAll(kind) {
			level = acl.MayRead
		}
		rules.AddPrefix(kind, "", acl.Rule{Policy: level})
	}
	inner := &redactor{Rights: NewRights(s.Accessor, false, rules)}
	v = q.Query.redact(inner, v)
	s.dropped, s.denied = inner.dropped, inner.denied
	return v
}

// nameOrigin says in an answer which cluster its records are from. Their virtual addresses mean nothing here.
func nameOrigin(v any, peer string) {
	service := func(s *NodeService) {
		s.PeerName = peer
		s.TaggedAddresses = OwnAddresses(s.TaggedAddresses)
	}
	switch v := v.(type) {
	case []*Node:
		for _, n := range v {
			n.PeerName = peer
		}
	case []*ServiceNode:
		for _, i := range v {
			i.PeerName, i.ServiceTaggedAddresses = peer, OwnAddresses(i.ServiceTaggedAddresses)
		}
	case []*HealthCheck:
		for _, check := range v {
			check.PeerName = peer
		}
	case []*CheckServiceNode:
		for _, i := range v {
			i.Node.PeerName = peer
			service(i.Service)
			nameOrigin(i.Checks, peer)
		}
	case *NodeServices:
		if v != nil {
			v.Node.PeerName = peer
			for _, s := range v.Services {
				service(s)
			}
		}
	}
}

// emptyState is an empty state.
type emptyState struct{}

func (emptyState) Get([]byte) ([]byte, bool, error)                       { return nil, false, nil }
func (emptyState) Scan(_, _ []byte, _ func(key, value []byte) bool) error { return nil }
func (emptyState) Last(_, _ []byte) (key, value []byte, ok bool, err error) {
	return nil, nil, false, nil
}
func (emptyState) Set(_, _ []byte) error         { return nil }
func (emptyState) Delete([]byte) error           { return nil }
func (emptyState) DeleteRange(_, _ []byte) error { return nil }

// kindExported is the kind of the entry that says what other clusters see.
const kindExported = "exported-services"

// exports are the services in that entry.
func (r *reader) exports() []entry.ExportedService {
	e := r.configEntry(kindExported, "default")
	if e == nil {
		return nil
	}
	fields, _ := e.Entry().(*entry.ExportedServices)
	if fields == nil {
		return nil
	}
	return fields.Services
}

// ExportQuery lists what another cluster sees of a service: its instances, and its proxies or terminating gateways
// under the name that they have there: []*CheckServiceNode.
type ExportQuery struct{ Service string }

func (q *ExportQuery) Fields(c *field.Coder) { c.String(&q.Service) }

func (q *ExportQuery) topics() []Topic {
	list := append((&HealthServiceQuery{Service: q.Service}).topics(), meshTopics(q.Service)...)
	for _, kind := range routingKinds { // for the routing that a peer gets with it
		list = append(list, topicEntry(kind, q.Service))
	}
	return append(list, meshGateways) // for BehindMeshGateways
}

func (*ExportQuery) effort() Effort                { return Light }
func (*ExportQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Peering, acl.Write, "") }

// The next three functions name each field that a peer gets, so a new field stays private until it is added here.

// exported is an instance as a peer sees it.
func (s *CheckServiceNode) exported() *CheckServiceNode {
	own := s.Service
	return &CheckServiceNode{Node: exportedNode(s.Node), Checks: s.Checks, Service: &NodeService{ID: own.ID,
		Service: own.Service, Tags: own.Tags, Meta: own.Meta, Address: own.Address, Port: own.Port, Ports: own.Ports,
		SocketPath: own.SocketPath, TaggedAddresses: OwnAddresses(own.TaggedAddresses), Weights: own.Weights,
		EnableTagOverride: own.EnableTagOverride, Locality: own.Locality,
		Mesh: Mesh{Connect: Connect{Native: own.Connect.Native}}}}
}

// asProxyOf is a sidecar or a gateway as a peer sees it: where it is, and the service that it leads to.
func (s *CheckServiceNode) asProxyOf(service string) *CheckServiceNode {
	own, name, to := s.Service, service+ProxySuffix, ProxyConfig{DestinationServiceName: service}
	return &CheckServiceNode{Node: exportedNode(s.Node), Checks: slices.Clone(s.Checks), Service: &NodeService{
		Kind: KindProxy, ID: own.ID + "-" + name, Service: name, Address: own.Address, Port: own.Port,
		SocketPath: own.SocketPath, TaggedAddresses: OwnAddresses(own.TaggedAddresses), Weights: own.Weights,
		Mesh: Mesh{Proxy: to.Proxy()}}}
}

func exportedNode(n *Node) *Node {
	return &Node{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: n.TaggedAddresses, Meta: n.Meta, Locality: n.Locality}
}

// overall is one check with the worst state of all, because their outputs are nobody else's business.
func (s *CheckServiceNode) overall() []*HealthCheck {
	if len(s.Checks) == 0 {
		return nil
	}
	status := HealthPassing
	for _, c := range s.Checks {
		if c.Status != HealthPassing && status != HealthCritical {
			status = c.Status
		}
	}
	return []*HealthCheck{{Node: s.Node.Node, CheckID: s.Service.ID + ":overall-check", Name: "overall-check",
		Status:    status,
		ServiceID: s.Service.ID, ServiceName: s.Service.Service}}
}

func (q *ExportQuery) run(r *reader) Answer {
	list := []*CheckServiceNode{}
	for _, i := range r.healthService(&HealthServiceQuery{Service: q.Service}) {
		if i.Service.Kind == "" {
			list = append(list, i.exported())
		}
	}
	for _, i := range r.healthMesh(&HealthServiceQuery{Service: q.Service, Mesh: true}) {
		switch i.Service.Kind {
		case KindProxy:
			sidecar := i.asProxyOf(q.Service)
			sidecar.Service.ID = i.Service.ID
			list = append(list, sidecar)
		case KindTerminatingGateway:
			list = append(list, i.asProxyOf(q.Service))
		}
	}
	for _, i := range list {
		i.Checks = i.overall()
	}
	slices.SortStableFunc(list, func(a, b *CheckServiceNode) int {
		return cmp.Or(cmp.Compare(a.Node.Node, b.Node.Node), cmp.Compare(a.Service.ID, b.Service.ID))
	})
	return r.answer(q, list)
}
