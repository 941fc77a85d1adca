package node

import (
	"cmp"
	"strings"
	"time"

	"concord/transport"
	"concord/wire"
)

// attribute settles the origin of another node's request. A certificate outranks what the sender claims. A sender of
// an earlier release claims nothing, and stands for its clients.
func (n *Node) attribute(req *wire.Request, e *transport.Envelope) {
	o := &req.Origin
	o.Opaque = o.Agent == ""
	req.Forwarded = !e.Sender.Client && n.serverHas(e.From)
	if e.Sender.Node != "" || o.Agent == "" && req.Agent != "" {
		name := cutDatacenter(req.Agent, n.cfg.Datacenter)
		if o.Remote = name == req.Agent; !strings.EqualFold(o.Agent, name) { // certificates have lower case
			o.Agent = name
		}
	}
	if o.Agent == "" {
		peer := n.peerAt(e.From)
		o.Agent, o.Remote = peer.Agent, peer.Remote
	}
	*o = o.Bounded()
}

// cutDatacenter is the NAME of NAME.DATACENTER, if it ends with that datacenter.
func cutDatacenter(name, datacenter string) string {
	if i := len(name) - len(datacenter) - 1; i > 0 && name[i] == '.' && strings.EqualFold(name[i+1:], datacenter) {
		return name[:i]
	}
	return name
}

// serverHas tells whether a server of this datacenter has an address.
func (n *Node) serverHas(addr transport.Addr) bool {
	for _, s := range n.roster.servers {
		if s.Addr == addr {
			return true
		}
	}
	return false
}

// peerNames are the members of both pools, by the address or label that their connections claim.
type peerNames struct {
	all  map[transport.Addr]wire.Origin
	made time.Duration
}

// peerNamesAge is how long the names are used. Listing all members is too much for each request.
const peerNamesAge = 5 * time.Second

// peerAt names the agent at the other end of a connection. One that gossip does not know keeps its address or label.
func (n *Node) peerAt(addr transport.Addr) wire.Origin {
	p := &n.peerNames
	if p.all == nil || n.now-p.made > peerNamesAge {
		p.all, p.made = map[transport.Addr]wire.Origin{}, n.now
		for _, m := range n.WANMembers() {
			if s, ok := serverAt(m); ok && m.Tags[tagDatacenter] != n.cfg.Datacenter {
				p.all[s.Addr] = wire.Origin{Agent: m.Name, Remote: true}
			}
		}
		for _, m := range n.Members() {
			s, _ := serverAt(m)
			p.all[cmp.Or(s.Addr, transport.Addr("node:"+m.Tags[tagID]))] = wire.Origin{Agent: m.Name}
		}
	}
	return cmp.Or(p.all[addr], wire.Origin{Agent: string(addr)})
}

// sign completes the origin of a request that leaves this node, perhaps for another datacenter.
func (n *Node) sign(o *wire.Origin, abroad bool) {
	o.Agent = cmp.Or(o.Agent, n.cfg.Name)
	if abroad && !o.Remote {
		o.Agent, o.Remote = wanName(o.Agent, n.cfg.Datacenter), true
	}
}
