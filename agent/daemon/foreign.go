package daemon

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents"
	"concord/agent/mesh/authority/vault"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/gossip"
	"concord/swim"
	"concord/transport/certs"
	"concord/transport/network"
)

// foreignAgents lets agents that speak another protocol use a server, at its usual ports.
type foreignAgents interface {
	Start() error
	Close() error
	// ServerConn, GossipConn and Datagram get what does not begin with Concord's bytes. They return false if it is not
	// of their protocol either.
	ServerConn(c net.Conn, first byte) bool
	GossipConn(c net.Conn, first byte) bool
	Datagram(p []byte, from netip.AddrPort) bool
	// AtWAN is the same for the port of the WAN pool, where they are refused. Federating is the address of one that has
	// tried lately; empty: none has.
	AtWAN(first byte, from string) bool
	Federating() string
	// Take takes a task of the node, and does not wait.
	Take(node.ForeignTask)
	// Join returns errors.ErrUnsupported while there is no pool of such agents. Keys and ForceLeave return false then,
	// ForceLeave also for a name that the pool does not know. A rehearsal changes nothing.
	Join(netip.AddrPort) error
	Keys(req gossip.KeyRequest, rehearsal bool) (gossip.KeyResponse, bool)
	ForceLeave(name string, prune bool) (bool, error)
	Leave()
	// Mixed names a live server of another cluster in their pool; nil: there is none.
	Mixed() error
	// TookOver tells whether this cluster has replaced their former servers, and Rehearsal whether those have gone on.
	TookOver() bool
	Rehearsal() bool
	// Denied describes a service of theirs that ACLs keep out of the catalog; empty: there is none.
	Denied() string
}

// foreign has the foreignAgents of a server, which come later than its sockets. Without them it does nothing.
type foreign struct {
	agents atomic.Pointer[foreignAgents]
	missed atomic.Bool // the node has asked for a look before they came
}

// with calls do if there are foreignAgents.
func (f *foreign) with(do func(foreignAgents)) {
	if to := f.agents.Load(); to != nil {
		do(*to)
	}
}

// addStats adds what doctor has to know.
func (f *foreign) addStats(stats map[string]string) {
	f.with(func(to foreignAgents) {
		if why := to.Mixed(); why != nil {
			stats["consul_agents_mixed"] = why.Error()
		}
		if what := to.Denied(); what != "" {
			stats["consul_agents_denied"] = what
		}
		if from := to.Federating(); from != "" {
			stats["consul_in_wan"] = from
		}
	})
}

func (f *foreign) take(t node.ForeignTask) {
	if f.agents.Load() == nil {
		f.missed.Store(true)
	}
	f.with(func(to foreignAgents) { to.Take(t) })
}

func (a *Agent) serveForeign(f foreignAgents) error {
	if !a.cfg.Node.Server {
		return nil
	}
	a.onClose(f.Close)
	a.foreign.agents.Store(&f)
	if err := f.Start(); err != nil {
		return err
	}
	if a.foreign.missed.Load() {
		f.Take(node.ForeignTask{Look: true})
	}
	return nil
}

func (f *foreign) serverConn(c net.Conn, first byte) bool {
	if to := f.agents.Load(); to != nil {
		return (*to).ServerConn(c, first)
	}
	return consulagents.IsRPC(first) // this server is starting, and the agent will try again
}

// gossipConn and datagram drop Consul's gossip at a client agent. Consul's agents go on sending it to a host that has
// switched, until they have forgotten that host.
func (f *foreign) gossipConn(c net.Conn, first byte) bool {
	if to := f.agents.Load(); to != nil {
		return (*to).GossipConn(c, first)
	}
	return consulagents.IsGossip(first)
}

func (f *foreign) datagram(p []byte, from netip.AddrPort) bool {
	if to := f.agents.Load(); to != nil {
		return (*to).Datagram(p, from)
	}
	return consulagents.IsGossip(p[0])
}

func (f *foreign) atWAN(first byte, from string) bool {
	to := f.agents.Load()
	return to != nil && (*to).AtWAN(first, from)
}

// formerConsul is authority.Config.Consul. The mesh CA asks right after a restore, before any search for Consul has
// ended. So live agents in the catalog count as Consul's until this server has taken them over.
func (a *Agent) formerConsul(ctx context.Context) vault.Consul {
	var tookOver, rehearsal bool
	a.foreign.with(func(f foreignAgents) { tookOver, rehearsal = f.TookOver(), f.Rehearsal() })
	if tookOver {
		return vault.ConsulReplaced
	}
	marked, err := markedNodes(ctx, a.trusted)
	if rehearsal || err != nil || slices.ContainsFunc(marked, func(m swim.Member) bool { return m.State.IsLive() }) {
		return vault.ConsulMayRun
	}
	return vault.ConsulUnknown
}

// host is a server as foreignAgents need it.
type host struct{ *Agent }

func (h host) Context() context.Context { return h.ctx }
func (h host) Logger() hclog.Logger     { return h.log }
func (h host) Wanted() *bool            { return h.cfg.ConsulAgents }
func (h host) Node() node.Config        { return h.cfg.Node }
func (h host) Certs() *certs.Store      { return h.certs }
func (h host) Loading() bool            { return h.initial.loading.Load() }
func (h host) Enrolls() bool            { return h.enrolls() }

func (h host) HandshakeTimeout() time.Duration { return h.cfg.RPC.HandshakeTimeout }

func (h host) StateAge() time.Duration {
	age, _ := h.runner.StateAge()
	return age
}

func (h host) HearsLeader(ctx context.Context) bool {
	resp := h.trusted(ctx, &wire.Request{Procedure: &wire.WhoAreYou{}})
	return resp.KnownLeader || resp.Code != wire.OK // a server that is too busy to tell must not send its load to others
}

func (h host) Relay() *endpoint.Relay { return h.http.server.API().Relay() }

func (h host) Budgets() *admission.ConsulAgents { return h.budgets.ConsulAgents }

func (h host) Dialer() network.Dialer { return h.dialer() }

func (h host) SendDatagram(p []byte, to netip.AddrPort) error {
	return h.sockets.lan.SendForeign(p, to)
}

func (h host) Call(ctx context.Context, f func(*node.Node)) error { return h.runner.Call(ctx, f) }

func (h host) Marked(ctx context.Context) ([]swim.Member, error) { return markedNodes(ctx, h.trusted) }

func (h host) RetryJoin(ctx context.Context) []netip.AddrPort {
	found, _ := h.resolve(ctx, h.discover(ctx, hclog.NewNullLogger(), h.cfg.LAN.Retry), h.cfg.SerfPort)
	return found // retryJoin tells of errors
}

// savedForeign is what foreignAgents keep for the next start, such as addresses. It is empty while they are off.
const savedForeign = "consul-agents"

// forgetForeign keeps a server without state from serving the agents of its former cluster. They would see an empty
// catalog until a snapshot is restored.
func (a *Agent) forgetForeign() error {
	if h := (host{a}); a.cfg.Node.Server && a.disk.Empty() && h.Remembered() != "" {
		return h.Remember("")
	}
	return nil
}

func (h host) Remembered() string {
	if h.files == nil {
		return ""
	}
	text, _ := h.remembered(savedForeign) // the catalog has addresses, too
	return text
}

func (h host) Remember(text string) error {
	if h.files == nil {
		return nil
	}
	return h.files.Write(savedForeign, []byte(text))
}
