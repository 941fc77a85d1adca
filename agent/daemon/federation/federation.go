// Package federation leads all that a server says to other datacenters through their mesh gateways
// (https://developer.hashicorp.com/consul/docs/east-west/mesh-gateway/enable).
//
// It stands between the node and its transports. The node names a server by its address in gossip, and by address and
// datacenter in calls. Calls and the gossip of the WAN pool, datagrams too, travel over TLS to the server port. Each
// server names the gateways of its datacenter in a tag. So they spread with gossip, and finding them needs neither a
// leader nor a token.
package federation

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/internal/loglimit"
	"concord/swim"
	"concord/transport"
	"concord/transport/certs"
	"concord/transport/tcp"
)

// Config describes this server.
type Config struct {
	Node, Datacenter, Primary string
	// Addr is this server's in the WAN pool.
	Addr netip.AddrPort
	// Members lists those of the WAN pool, or of the LAN pool.
	Members func(ctx context.Context, wan bool) ([]swim.Member, error)
	Log     hclog.Logger
}

// Names are those that others may ask gateways for to get to this server.
func (c *Config) Names() []transport.Addr {
	return []transport.Addr{transport.Addr(certs.AtGateways(c.Node, c.Datacenter)),
		transport.Addr(certs.AtGateways(certs.AnyServer, c.Datacenter))}
}

// server is one of the WAN pool.
type server struct {
	node, datacenter string
	gateways         string // as in the tag
}

// Ways knows where the servers of all datacenters are. It implements tcp.Detours.
type Ways struct {
	cfg Config
	log *loglimit.Log

	mu      sync.Mutex
	own     string                    // the gateways of this datacenter, as in the tag
	primary []netip.AddrPort          // what primary_gateways stands for
	heard   map[transport.Addr]server // senders, which the pool may not know yet
	silent  map[string]time.Time      // gateways, with their last failure
}

const (
	// maxKnown bounds the senders and the silent gateways that are remembered.
	maxKnown = 1024
	// avoidFor is how long a silent gateway comes after the others.
	avoidFor = time.Minute
)

// NewWays knows no gateway yet.
func NewWays(cfg Config) *Ways {
	return &Ways{cfg: cfg, log: loglimit.New(cfg.Log), heard: map[transport.Addr]server{}, silent: map[string]time.Time{}}
}

// SetPrimary names gateways of the primary datacenter. A message to one of them goes to any server there.
func (w *Ways) SetPrimary(gateways []netip.AddrPort) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.primary = slices.Clone(gateways)
}

func (w *Ways) hear(addr transport.Addr, s server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.heard) >= maxKnown {
		clear(w.heard)
	}
	w.heard[addr] = s
}

func serverOf(m *swim.Member) server {
	datacenter := m.Tags["dc"]
	return server{strings.TrimSuffix(m.Name, "."+datacenter), datacenter, m.Tags[node.TagGateways]}
}

// rpcAddr is where a member takes calls.
func rpcAddr(m *swim.Member) transport.Addr {
	addr := m.Addr.String()
	return transport.Addr(addr[:strings.LastIndexByte(addr, ':')+1] + m.Tags["port"])
}

// find returns the server at an address: one of a datacenter, or of any if that is empty.
func (w *Ways) find(members []swim.Member, datacenter string, addr transport.Addr) (server, bool) {
	var live, gone []server
	for i := range members {
		m, s := &members[i], serverOf(&members[i])
		switch at := transport.Addr(m.Addr.String()) == addr || datacenter != "" && rpcAddr(m) == addr; {
		case !at || datacenter != "" && s.datacenter != datacenter:
		case m.State.IsLive():
			live = append(live, s)
		default:
			gone = append(gone, s)
		}
	}
	if len(live) > 1 && live[0].datacenter != live[1].datacenter {
		w.log.Warn("federation: servers of two datacenters have the same address, so gossip confuses them: give each "+
			"datacenter its own ports.serf_wan", "address", string(addr), "one", live[0].datacenter, "other",
			live[1].datacenter)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, ok := w.heard[addr]; ok && cmp.Or(datacenter, s.datacenter) == s.datacenter {
		live = append(live, s)
	}
	if gateway, _ := netip.ParseAddrPort(string(addr)); slices.Contains(w.primary, gateway) {
		return server{certs.AnyServer, w.cfg.Primary, string(addr)}, true
	}
	if all := append(live, gone...); len(all) > 0 {
		return all[0], true
	}
	return server{}, false
}

// To implements tcp.Detours.
func (w *Ways) To(ctx context.Context, datacenter string, addr transport.Addr) (tcp.Detour, error) {
	members, err := w.cfg.Members(ctx, true)
	if err != nil {
		return tcp.Detour{}, err
	}
	s, ok := w.find(members, datacenter, node.AddrInLabel(addr))
	if !ok {
		return tcp.Detour{}, fmt.Errorf("the WAN pool has no server at %s", addr)
	}
	way := tcp.Detour{Name: certs.AtGateways(s.node, datacenter), Gateways: []string{s.gateways}}
	if s.node != certs.AnyServer {
		way.Gateways = w.gatewaysOf(members, s)
	}
	if len(way.Gateways) == 0 {
		return way, fmt.Errorf("%s has no mesh gateway for its servers: start one there with -expose-servers", datacenter)
	}
	return way, nil
}

// gatewaysOf are all that may lead to a server. Their order is random, so that they share the load.
func (w *Ways) gatewaysOf(members []swim.Member, s server) []string {
	tags := []string{s.gateways}
	for i := range members {
		if other := serverOf(&members[i]); other.datacenter == s.datacenter && members[i].State.IsLive() {
			tags = append(tags, other.gateways)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, other := range w.heard {
		if other.node == s.node && other.datacenter == s.datacenter { // it may be newer than the tag
			tags = append(tags, other.gateways)
		}
	}
	for _, gateway := range w.primary {
		if s.datacenter == w.cfg.Primary {
			tags = append(tags, gateway.String())
		}
	}
	all := slices.Compact(slices.Sorted(strings.FieldsSeq(strings.Join(tags, " "))))
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	maps.DeleteFunc(w.silent, func(_ string, at time.Time) bool { return time.Since(at) > avoidFor })
	slices.SortStableFunc(all, func(a, b string) int { return w.silent[a].Compare(w.silent[b]) })
	return all
}

// Silent implements tcp.Detours.
func (w *Ways) Silent(gateway string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.silent) >= maxKnown {
		clear(w.silent)
	}
	w.silent[gateway] = time.Now()
}
