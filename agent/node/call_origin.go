package node

import (
	"cmp"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// origins names the agent that a request comes from.
type origins struct {
	cfg      *Config
	lan, wan *pool
	roster   *roster
	// peers are the members of the pools, by the address or label that their connections claim.
	peers  map[transport.Addr]wire.Origin
	listed time.Duration
}

// attribute settles the origin of another node's request. A certificate outranks what the sender claims. A sender that
// claims nothing stands for its clients.
func (src *origins) attribute(now time.Duration, req *wire.Request, e *transport.Envelope) {
	o := &req.Origin
	o.Opaque = o.Agent == ""
	req.Forwarded = !e.Sender.Client && src.serverHas(e.From)
	if e.Sender.Node != "" || o.Agent == "" && req.Agent != "" {
		name := cutDatacenter(req.Agent, src.cfg.Datacenter)
		if o.Remote = name == req.Agent; !strings.EqualFold(o.Agent, name) { // certificates have lower case
			o.Agent = name
		}
	}
	if o.Agent == "" {
		peer := src.peerAt(now, e.From)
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
func (src *origins) serverHas(addr transport.Addr) bool {
	for _, s := range src.roster.servers {
		if s.Addr == addr {
			return true
		}
	}
	return false
}

// peerNamesAge is how long the names are used. Listing all members is too much for each request.
const peerNamesAge = 5 * time.Second

// peerAt names the agent at the other end of a connection. One that gossip does not know keeps its address or label.
func (src *origins) peerAt(now time.Duration, addr transport.Addr) wire.Origin {
	if src.peers == nil || now-src.listed > peerNamesAge {
		src.peers, src.listed = map[transport.Addr]wire.Origin{}, now
		for _, m := range src.wan.members() {
			if s, ok := serverAt(m); ok && m.Tags[tagDatacenter] != src.cfg.Datacenter {
				src.peers[s.Addr] = wire.Origin{Agent: m.Name, Remote: true}
			}
		}
		for _, m := range src.lan.Members() {
			s, _ := serverAt(m)
			src.peers[cmp.Or(s.Addr, transport.Addr("node:"+m.Tags[tagID]))] = wire.Origin{Agent: m.Name}
		}
	}
	return cmp.Or(src.peers[addr], wire.Origin{Agent: string(addr)})
}

// sign completes the origin of a request that leaves this node, perhaps for another datacenter.
func (src *origins) sign(o *wire.Origin, abroad bool) {
	o.Agent = cmp.Or(o.Agent, src.cfg.Name)
	if abroad && !o.Remote {
		o.Agent, o.Remote = wanName(o.Agent, src.cfg.Datacenter), true
	}
}
