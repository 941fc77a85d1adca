package catalog

import (
	"encoding/json"
	"time"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// CompiledChain is the discovery chain of a service, or why it has none.
type CompiledChain struct {
	Text string // the entry.Chain as JSON
	Err  string // the entries contradict each other
	// Names are those that the service has in its entries, in their letters.
	Names []string
}

func (d *CompiledChain) Fields(c *field.Coder) {
	c.String(&d.Text)
	c.String(&d.Err)
	c.Rare()
	c.Strings(&d.Names)
}

// Unfold returns the chain.
func (d *CompiledChain) Unfold() (*entry.Chain, error) {
	chain := new(entry.Chain)
	return chain, json.Unmarshal([]byte(d.Text), chain)
}

// ChainQuery compiles the discovery chain of a service for clients in a datacenter: *CompiledChain. A client may want
// its own protocol, timeout and mode of mesh gateways in place of those that the entries say.
type ChainQuery struct {
	Service        string
	Datacenter     string
	Protocol       string
	ConnectTimeout time.Duration
	MeshGateway    string
}

func (q *ChainQuery) Fields(c *field.Coder) {
	c.String(&q.Service)
	c.String(&q.Datacenter)
	c.String(&q.Protocol)
	c.Int64((*int64)(&q.ConnectTimeout))
	c.String(&q.MeshGateway)
}

// topics are all entries that can be in a chain, because only their fields say which ones are.
func (q *ChainQuery) topics() []Topic {
	topics := []Topic{topicMesh(q.Service), {Kind: TopicRoots}, {Kind: TopicAuthority},
		{Kind: TopicConfigEntries, Name: "proxy-defaults"}}
	for _, kind := range virtualKinds {
		topics = append(topics, Topic{Kind: TopicConfigEntries, Name: kind})
	}
	return topics
}

func (*ChainQuery) effort() Effort { return Kept }

func (q *ChainQuery) redact(s *redactor, v any) any {
	return s.demandNamed(v, acl.Service, acl.Read, q.Service, v.(*CompiledChain).Names...)
}

// spellings are the names that the service has in its entries, in their letters.
func (q *ChainQuery) spellings(r *reader) (names []string) {
	for _, kind := range virtualKinds {
		if e := r.configEntry(kind, q.Service); e != nil {
			names = append(names, e.Name)
		}
	}
	return names
}

func (q *ChainQuery) run(r *reader) Answer {
	names := q.spellings(r)
	s := &entryState{reader: r, read: map[string]entry.Entry{}}
	chain, err := entry.Compile(s, q.Service, entry.ChainOptions{Datacenter: q.Datacenter, TrustDomain: r.trustDomain(),
		Protocol: q.Protocol, ConnectTimeout: q.ConnectTimeout, MeshGateway: q.MeshGateway})
	if err != nil {
		return r.answer(q, &CompiledChain{Err: err.Error(), Names: names})
	}
	chain.AutoVirtualIPs, chain.ManualVirtualIPs = r.virtualAddresses(q.Service)
	chain.PortVirtualIPs = r.portAddresses(q.Service)
	if len(chain.AutoVirtualIPs) > 0 {
		r.addressPlan().addTwins(chain)
	}
	text, err := json.Marshal(chain)
	if err != nil {
		r.fail(err)
	}
	return r.answer(q, &CompiledChain{Text: string(text), Names: names})
}

// trustDomain is what the certificates of the cluster have in common; empty: it has no authority yet.
func (r *reader) trustDomain() string {
	const suffix = ".consul"
	for _, root := range r.roots() {
		if root.Active && root.ExternalTrustDomain != "" {
			return root.ExternalTrustDomain + suffix
		}
	}
	if own := find[Authority](r, authorityKey); own != nil {
		return own.ID + suffix
	}
	return ""
}
