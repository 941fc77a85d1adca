package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/internal/descriptors"
	"concord/internal/sys/socketerr"
	"concord/internal/text/checksum"
	"concord/swim"
	"concord/transport"
	"concord/transport/network"
	"concord/transport/tcp"
	"concord/transport/udp"
)

// sockets are the transports of an agent, each with the classes that it carries.
type sockets struct {
	all     []runner.Socket
	classes [][]transport.Class
	lan     *udp.Transport // one of all
	server  *tcp.Transport // likewise
}

func (s *sockets) add(t runner.Socket, classes ...transport.Class) {
	s.all, s.classes = append(s.all, t), append(s.classes, classes)
}

// of is the first transport that carries a class.
func (s *sockets) of(class transport.Class) transport.Transport {
	return s.all[slices.IndexFunc(s.classes, func(own []transport.Class) bool { return slices.Contains(own, class) })]
}

func (s *sockets) attach(r *runner.Runner) {
	for i, t := range s.all {
		r.Attach(t, s.classes[i]...)
	}
}

func (s *sockets) close() error {
	var errs []error
	for _, t := range s.all {
		errs = append(errs, t.Close())
	}
	return errors.Join(errs...)
}

func (a *Agent) network() network.Network { return network.Or(a.cfg.Network) }

// dialer opens connections to other agents.
func (a *Agent) dialer() network.Dialer { return network.Dialer{Network: a.leavingFrom(a.cfg.Bind)} }

func (l RPCLimits) connsPerIP() int { return cmp.Or(l.ConnsPerClient, math.MaxInt) }

func (a *Agent) openSockets() error {
	a.onClose(a.sockets.close)
	admit, err := a.openGatekeeper()
	if err == nil {
		err = a.openGossip("serf_lan", a.cfg.BindLAN, a.lanAddr(), transport.Gossip, transport.GossipStream, admit)
	}
	if err == nil && a.hasWAN() {
		err = a.openGossip("serf_wan", a.cfg.BindWAN, a.wanAddr(), transport.WANGossip, transport.WANGossipStream, nil)
	}
	if err != nil {
		return err
	}
	rpc := tcp.Config{Advertise: transport.Addr("node:" + a.id), Log: a.log, MaxConns: descriptors.Own().Server,
		Network: a.leavingFrom(a.cfg.Bind), HelloTimeout: a.cfg.RPC.HandshakeTimeout,
		MaxConnsPerIP: a.cfg.RPC.connsPerIP(), Descriptors: a.conns,
		Credentials: func() transport.Credentials { return a.runner.Credentials() }, TLS: a.certs, Preconnect: true}
	if a.cfg.TLS.Enroll {
		rpc.AwaitsCertificate = a.awaitsCertificate
	}
	if a.enrolls() {
		rpc.Guests = newEnroller(a).serve
	}
	if port := uint16(a.cfg.ServerPort); a.cfg.Node.Server {
		rpc.Foreign = a.foreign.serverConn
		rpc.Listen = netip.AddrPortFrom(a.cfg.Bind, port).String()
		rpc.Advertise = transport.Addr(netip.AddrPortFrom(a.cfg.Advertise, port).String())
		rpc.Names = []transport.Addr{rpc.Advertise, transport.Addr(netip.AddrPortFrom(a.cfg.AdvertiseWAN, port).String())}
	}
	if a.cfg.Federation.Enabled {
		a.throughGateways(&rpc)
	}
	server, err := tcp.New(rpc)
	if err != nil {
		return portError("server", a.cfg.ServerPort, err)
	}
	a.sockets.server, a.certs.Changed = server, server.Renew
	if a.cfg.Federation.Enabled {
		a.addTunnel(server)
	} else {
		a.sockets.add(server, transport.Raft, transport.RPC)
	}
	a.cfg.Node.RPCAddr = rpc.Advertise
	return nil
}

// openGossip opens the sockets of a pool: datagrams and streams on the same port. joiners are those of tcp.Config.
func (a *Agent) openGossip(name string, bind netip.Addr, advertise netip.AddrPort, packets,
	streams transport.Class, joiners func(net.Conn)) error {
	listen := netip.AddrPortFrom(bind, advertise.Port()).String()
	u, err := udp.NewOn(a.cfg.Network, listen, packets, a.log)
	if err != nil {
		return portError(name, int(advertise.Port()), err)
	}
	a.sockets.add(u, packets)
	cfg := tcp.Config{Network: a.leavingFrom(bind), Listen: listen, Advertise: transport.Addr(advertise.String()),
		MaxConns: descriptors.Own().Gossip, Descriptors: a.conns, Joiners: joiners, Log: a.log}
	if packets == transport.Gossip {
		a.sockets.lan, cfg.Foreign = u, a.foreign.gossipConn
		u.Share(a.foreign.datagram)
	} else if packets == transport.WANGossip {
		cfg.Foreign = func(c net.Conn, first byte) bool { return a.foreign.atWAN(first, c.RemoteAddr().String()) }
		u.Share(func(p []byte, from netip.AddrPort) bool { return a.foreign.atWAN(p[0], from.String()) })
	}
	t, err := tcp.New(cfg)
	if err != nil {
		return portError(name, int(advertise.Port()), err)
	}
	a.sockets.add(t, streams)
	return nil
}

func portError(name string, port int, err error) error {
	return fmt.Errorf("cannot listen on the %s port %d: %w: %s", name, port, err, listenAdvice(err,
		"choose another with ports."+name))
}

// listenAdvice says what to do about an address that the agent cannot listen on. Another port only helps if this one is
// in use.
func listenAdvice(err error, taken string) string {
	switch {
	case socketerr.Is(err, syscall.EADDRNOTAVAIL):
		return "this host does not have the address: choose one of its addresses with -bind or -client"
	case errors.Is(err, syscall.EACCES):
		return "ports below 1024 need the capability CAP_NET_BIND_SERVICE: give it to the agent (under systemd, add " +
			"AmbientCapabilities=CAP_NET_BIND_SERVICE to [Service] with 'systemctl edit'), or " + taken
	}
	return taken
}

func (a *Agent) lanAddr() netip.AddrPort {
	return netip.AddrPortFrom(a.cfg.Advertise, uint16(a.cfg.SerfPort))
}

func (a *Agent) wanAddr() netip.AddrPort {
	return netip.AddrPortFrom(a.cfg.AdvertiseWAN, uint16(a.cfg.SerfWANPort))
}

// hasWAN tells whether this agent is a member of the WAN pool.
func (a *Agent) hasWAN() bool { return a.cfg.Node.Server && a.cfg.SerfWANPort > 0 }

// firstEvent is the Lamport time of the first user event of a cluster, as in Consul.
const firstEvent = 2

// gossipIdentity sets this member's address in each pool, and its incarnations, which are higher in each life.
func (a *Agent) gossipIdentity(cfg *node.Config) error {
	cfg.LAN.Swim.Addr, cfg.LAN.Swim.MaxPacket = a.lanAddr(), transport.MaxDatagram-udp.Overhead
	cfg.WAN.Swim.MaxPacket = cfg.LAN.Swim.MaxPacket
	if a.cfg.AdvertiseWAN.IsValid() {
		cfg.AddressWAN = a.cfg.AdvertiseWAN.String()
	}
	if a.hasWAN() {
		cfg.WAN.Swim.Addr = a.wanAddr()
	}
	cfg.LAN.Swim.EventClock = firstEvent
	if a.files == nil {
		return nil
	}
	for name, number := range map[string]*uint64{node.SavedIncarnation: &cfg.LAN.Swim.Incarnation,
		node.SavedRemoteIncarnation: &cfg.WAN.Swim.Incarnation,
		node.SavedEventClock:        &cfg.LAN.Swim.EventClock} {
		text, err := a.remembered(name)
		if err != nil {
			return err
		}
		if saved, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64); err == nil {
			*number = saved
		}
	}
	cfg.LAN.Swim.Peers = a.knownPeers(node.SavedPeers)
	if a.hasWAN() && !a.cfg.Federation.Enabled { // behind mesh gateways, an address alone leads nowhere
		cfg.WAN.Swim.Peers = a.knownPeers(node.SavedRemotePeers)
	}
	former, err := a.remembered(node.SavedMember)
	cfg.LAN.Swim.Former = swim.ParseFormer(former)
	return err
}

// remembered is what this member saved of itself; empty: nothing, or it is damaged.
func (a *Agent) remembered(name string) (string, error) {
	text, err := a.files.Read(name)
	if errors.Is(err, checksum.ErrDamaged) {
		a.log.Warn("agent: ignored a damaged file; gossip will restore its content", "error", err)
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("gossip: %w", err)
	}
	return string(text), nil
}
