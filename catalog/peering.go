package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Peering is a connection to another cluster (/v1/peering). One cluster makes a token, and the other one dials with it.
type Peering struct {
	ID     string
	Name   string            // of the other cluster in this one
	Meta   map[string]string `json:",omitempty"`
	State  string
	Remote PeerPlace
	// The cluster that dials knows these from the token, and later from the other cluster.
	PeerID         string   `json:",omitempty"` // of the peering in the other cluster
	PeerCAPems     []string `json:",omitempty"`
	PeerServerName string   `json:",omitempty"` // in the certificates of its servers
	// PeerServerAddresses are those that are dialled. The accepting cluster stores the external ones of its token here.
	PeerServerAddresses []string `json:",omitempty"`
	RaftIndex

	// Token is the fingerprint of the secret in the token; empty: it was used, or there is none. Key is the secret that
	// the clusters share from then on. The one that is dialled only has its fingerprint. Clients see neither.
	Token, Key string `json:"-"`

	// TrustDomain and TrustRoots say how to know the services of the other cluster. See Trust.
	TrustDomain string   `json:"-"`
	TrustRoots  []string `json:"-"`
	// NameThere is the name of this cluster in the other one.
	NameThere string `json:"-"`
}

// PeerPlace tells where the other cluster is.
type PeerPlace struct {
	Partition  string
	Datacenter string
}

// States of a peering.
const (
	PeeringPending      = "PENDING"      // the token was not used yet
	PeeringEstablishing = "ESTABLISHING" // the other cluster did not answer yet
	PeeringActive       = "ACTIVE"
	PeeringFailing      = "FAILING"    // only in answers: the clusters are not connected at the moment
	PeeringTerminated   = "TERMINATED" // the other cluster has deleted it
)

func (p *Peering) Fields(c *field.Coder) {
	c.String(&p.ID)
	c.String(&p.Name)
	c.StringMap(&p.Meta)
	c.String(&p.State)
	c.String(&p.Remote.Partition)
	c.String(&p.Remote.Datacenter)
	c.String(&p.PeerID)
	c.Strings(&p.PeerCAPems)
	c.String(&p.PeerServerName)
	c.Strings(&p.PeerServerAddresses)
	p.indexes(c)
	c.String(&p.Token)
	c.String(&p.Key)
	c.Rare()
	c.String(&p.TrustDomain)
	c.Strings(&p.TrustRoots)
	c.Rare()
	c.String(&p.NameThere)
}

// Dials tells whether this cluster dials, and not the other one.
func (p *Peering) Dials() bool { return p.PeerID != "" }

// Bounds of peerings: the bytes of one, and their number.
const (
	maxPeering  = 128 << 10
	maxPeerings = 1024
)

// Errors about peerings that are refused.
var (
	errPeering  = fmt.Errorf("a peering needs an ID and a state, and has at most %d bytes", maxPeering)
	errPeerings = fmt.Errorf("there are %d peerings already: delete one first", maxPeerings)
	peerName    = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
)

// CheckPeerName tells why a cluster cannot have that name here.
func CheckPeerName(name string) error {
	if !peerName.MatchString(name) {
		return errors.New(name + " is not a valid peer name: a valid peering name must consist of lower case " +
			"alphanumeric characters or '-', and must start and end with an alphanumeric character")
	}
	return nil
}

// WritePeering creates a peering or replaces it. It has no effect if ModifyIndex is not that of the current one: 0 if
// there must be none. So a token works only once.
type WritePeering struct{ Peering Peering }

func (w *WritePeering) Fields(c *field.Coder) { c.Record(&w.Peering) }

func (w *WritePeering) validate() error { return w.Peering.validate() }

func (p *Peering) validate() error {
	size := len(p.ID) + len(p.State) + len(p.PeerID) + len(p.PeerServerName) + len(p.Token) + len(p.Key)
	for k, v := range p.Meta {
		size += len(k) + len(v)
	}
	for _, s := range slices.Concat(p.PeerCAPems, p.PeerServerAddresses) {
		size += len(s) + 1
	}
	if p.ID == "" || p.State == "" || size > maxPeering {
		return errPeering
	}
	return CheckPeerName(p.Name)
}

func (*WritePeering) prepare() error                 { return nil }
func (*WritePeering) home() Home                     { return HomeHere }
func (*WritePeering) permit(*applier, *Rights) error { return errLeaderOnly }

func (w *WritePeering) apply(a *applier) Result {
	p, version := w.Peering, w.Peering.ModifyIndex
	p.RaftIndex = a.now()
	old := a.peering(p.Name)
	switch {
	case old == nil && version != 0, old != nil && old.ModifyIndex != version:
		return Result{}
	case old != nil:
		p.CreateIndex = old.CreateIndex
	case len(a.peerings()) >= maxPeerings:
		return Result{Err: errPeerings.Error()}
	}
	if p.State == PeeringTerminated || old != nil && old.ID != p.ID {
		a.dropImported(p.Name)
	}
	p.TrustDomain, p.TrustRoots, p.NameThere = "", nil, "" // another cluster has others, and that is for WriteTrust to say
	if old != nil && old.ID == p.ID && old.Key == p.Key {
		p.TrustDomain, p.TrustRoots, p.NameThere = old.TrustDomain, old.TrustRoots, old.NameThere
	}
	a.setRecord(key(tablePeerings, p.Name), &p)
	a.touch(Topic{Kind: TopicPeerings})
	return Result{OK: true}
}

func (p *Peering) restore(a *applier) (refusal string) {
	if err := p.validate(); err != nil {
		return err.Error()
	}
	a.setRecord(key(tablePeerings, p.Name), p)
	return ""
}

// DeletePeering ends a peering, with all that the other cluster showed. If there is none, it does nothing.
type DeletePeering struct{ Name string }

func (d *DeletePeering) Fields(c *field.Coder) { c.String(&d.Name) }

func (*DeletePeering) validate() error { return nil }
func (*DeletePeering) prepare() error  { return nil }

func (*DeletePeering) home() Home { return HomeHere }

func (*DeletePeering) permit(_ *applier, by *Rights) error {
	return by.Need(acl.Peering, acl.Write, "")
}

func (d *DeletePeering) apply(a *applier) Result {
	if a.peering(d.Name) != nil {
		a.dropImported(d.Name)
		a.delete(key(tablePeerings, d.Name))
		a.touch(Topic{Kind: TopicPeerings})
	}
	return Result{OK: true}
}

func (r *reader) peering(name string) *Peering {
	return find[Peering](r, key(tablePeerings, name))
}

func (r *reader) peerings() []*Peering {
	return allRecords[Peering](r, key(tablePeerings))
}

// PeeringsQuery lists the peerings by name: []*Peering.
type PeeringsQuery struct {
	Name string // only that one; empty: all
	// Secrets shows the records as they are stored, with Token and Key. Only servers need that.
	Secrets bool
}

func (q *PeeringsQuery) Fields(c *field.Coder) {
	c.String(&q.Name)
	c.Bool(&q.Secrets)
}

func (*PeeringsQuery) topics() []Topic { return []Topic{{Kind: TopicPeerings}} }
func (*PeeringsQuery) effort() Effort  { return Light }

func (q *PeeringsQuery) redact(s *redactor, v any) any {
	if q.Secrets {
		return s.demand(v, acl.Peering, acl.Write, "")
	}
	return s.demand(v, acl.Peering, acl.Read, "")
}

func (q *PeeringsQuery) run(r *reader) Answer {
	list := slices.DeleteFunc(r.peerings(), func(p *Peering) bool { return q.Name != "" && q.Name != p.Name })
	for _, p := range list {
		if q.Secrets {
			continue
		}
		if p.Token, p.Key = "", ""; !p.Dials() { // clients take any address as a sign that this cluster dials
			p.PeerServerAddresses, p.PeerCAPems = nil, p.TrustRoots
		}
	}
	return r.answer(q, list)
}

// Exported is a service that other clusters may use (/v1/exported-services).
type Exported struct {
	Service string
	Peers   []string
}

func (e *Exported) Fields(c *field.Coder) {
	c.String(&e.Service)
	c.Strings(&e.Peers)
}

// ExportedQuery lists the services that the exported-services entry names: []*Exported. "*" stands for all services in
// the catalog that are neither proxies nor gateways.
type ExportedQuery struct {
	// Peer lists only what that cluster may use: nothing, if there is no such peering. Empty: all.
	Peer string
}

func (q *ExportedQuery) Fields(c *field.Coder) { c.String(&q.Peer) }

func (*ExportedQuery) topics() []Topic {
	return []Topic{topicEntry(kindExported, "default"), {Kind: TopicInstances}, {Kind: TopicPeerings}}
}

func (*ExportedQuery) effort() Effort { return Kept }

func (q *ExportedQuery) redact(s *redactor, v any) any {
	if q.Peer == "" {
		return s.demand(v, acl.Mesh, acl.Read, "")
	}
	return visible(v.([]*Exported), func(e *Exported) bool { return s.read(acl.Service, e.Service) })
}

func (q *ExportedQuery) run(r *reader) Answer {
	peers := map[string][]string{}
	for _, s := range r.exports() {
		names := []string{s.Name}
		if s.Name == "*" {
			names = r.typicalServices()
		}
		for _, name := range names {
			peers[name] = append(peers[name], s.Peers()...)
		}
	}
	list := []*Exported{}
	for name, all := range peers {
		if q.Peer == "" || slices.Contains(all, q.Peer) && r.peering(q.Peer) != nil {
			slices.Sort(all)
			list = append(list, &Exported{name, slices.Compact(all)})
		}
	}
	slices.SortFunc(list, func(a, b *Exported) int { return cmp.Compare(a.Service, b.Service) })
	return r.answer(q, list)
}

// typicalServices are the names of the services that are neither proxies nor gateways, nor the servers.
func (r *reader) typicalServices() []string {
	byName := map[string]string{} // in lower case -> as the first instance has it
	eachRecord(r, key(tableServices), func(s *NodeService) {
		if s.Kind == "" && s.Service != ConsulServiceName && byName[strings.ToLower(s.Service)] == "" {
			byName[strings.ToLower(s.Service)] = s.Service
		}
	})
	names := make([]string, 0, len(byName))
	for _, name := range byName {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
