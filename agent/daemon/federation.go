package daemon

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/agent/daemon/federation"
	"concord/agent/node"
	"concord/catalog"
	"concord/catalog/level"
	"concord/internal/sys/sleep"
	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
)

// Federation says how a server reaches those of other datacenters through mesh gateways.
type Federation struct {
	Enabled bool
	// Primary are gateways of the primary datacenter, as in retry_join. They are looked up again after each Interval.
	Primary  []string
	Interval time.Duration
}

// gatewayPort is that of a mesh gateway whose address names none.
const gatewayPort = 8443

// errNoDirectJoin begins with Consul's words.
var errNoDirectJoin = errors.New("WAN join is disabled when wan federation via mesh gateways is enabled: " +
	"list the primary datacenter's gateways in primary_gateways")

// throughGateways lets the transport of the server port take detours.
func (a *Agent) throughGateways(rpc *tcp.Config) {
	cfg := federation.Config{Node: a.cfg.Node.Name, Datacenter: a.cfg.Node.Datacenter, Primary: a.cfg.Connect.Primary,
		Addr: a.wanAddr(), Members: a.poolMembers, Log: a.log}
	a.ways, a.cfg.Node.Gateways = federation.NewWays(cfg), true
	rpc.Detours, rpc.Names = a.ways, append(rpc.Names, cfg.Names()...)
	a.certs.SharesName = a.hasAgentOfConcord7
}

// hasAgentOfConcord7 tells whether a member asks servers for the TLS name that Consul's gateways forward. A failed
// member counts, because it may only be cut off from gossip.
func (a *Agent) hasAgentOfConcord7() bool {
	members, _ := a.poolMembers(a.ctx, false) // it fails only if the agent ends
	return slices.ContainsFunc(members, func(m swim.Member) bool {
		_, release, _ := strings.Cut(node.Release(m.Tags["build"]), "+")
		return m.State != swim.StateLeft && level.Named(release) == level.Concord7
	})
}

// addTunnel adds the transport of the server port, which takes the gossip of the WAN pool over.
func (a *Agent) addTunnel(server *tcp.Transport) {
	s := &a.sockets
	s.add(federation.NewTunnel(a.ways, server, s.of(transport.WANGossip), s.of(transport.WANGossipStream)),
		transport.Raft, transport.RPC, transport.WANGossip, transport.WANGossipStream)
}

func (a *Agent) poolMembers(ctx context.Context, wan bool) ([]swim.Member, error) {
	list := map[bool]func(*node.Node) []swim.Member{false: (*node.Node).Members, true: (*node.Node).WANMembers}[wan]
	found := make(chan []swim.Member, 1)
	if err := a.runner.Call(ctx, func(n *node.Node) { found <- list(n) }); err != nil {
		return nil, err
	}
	return <-found, nil
}

// tellGateways keeps the tag true that names the gateways of this datacenter.
func (a *Agent) tellGateways() {
	told, q := "", a.localQuery(&catalog.MeshGatewaysQuery{})
	q.Before = func() bool { return sleep.For(a.ctx, 100*time.Millisecond) } // close changes make one broadcast
	for result := range q.Results(a.ctx) {
		tag := a.ways.SetOwn(result.Value.([]*catalog.CheckServiceNode))
		if tag != told {
			told = tag
			a.log.Info("federation: other datacenters reach the servers through these gateways", "gateways", tag)
			a.runner.Call(a.ctx, func(n *node.Node) { n.SetGateways(tag) }) // it fails only if the agent ends
		}
	}
}

// stayWithPrimary joins the primary datacenter through its gateways whenever none of its servers is alive in the pool.
func (a *Agent) stayWithPrimary() {
	f := &a.cfg.Federation
	retry := Joining{RetryInterval: f.Interval}
	for try := 1; !a.leaving.Load(); try++ {
		pause := f.Interval
		if err := a.findPrimary(); err == nil {
			try = 0
		} else if pause = retry.pause(try); a.ctx.Err() == nil {
			a.log.Warn("federation: cannot join the primary datacenter, will retry: its servers need "+
				"connect.enable_mesh_gateway_wan_federation, and its gateways -expose-servers", "retry_interval",
				pause.String(), "error", err)
		}
		if !sleep.For(a.ctx, pause) {
			return
		}
	}
}

func (a *Agent) findPrimary() error {
	ctx, cancel := context.WithTimeout(a.ctx, lookupTime)
	defer cancel()
	gateways, unresolved := a.resolve(ctx, a.discover(ctx, a.log, a.cfg.Federation.Primary), gatewayPort)
	if len(gateways) > 0 {
		a.ways.SetPrimary(gateways)
	}
	members, err := a.poolMembers(a.ctx, true)
	there := func(m swim.Member) bool { return m.Tags["dc"] == a.cfg.Connect.Primary && m.State.IsLive() }
	switch {
	case err != nil || slices.ContainsFunc(members, there):
		return err
	case len(gateways) == 0:
		return errors.Join(errNobody, unresolved)
	}
	_, _, err = a.join(a.ctx, gateways, true, nil)
	return err
}
