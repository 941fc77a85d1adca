package node

import (
	"errors"
	"net/netip"
	"strconv"
	"time"

	"concord/gossip"
	"concord/internal/prng"
	"concord/swim"
	"concord/transport"
	"concord/transport/seal"
)

// pool is the node's part in a gossip pool. That is the LAN pool of all agents of its datacenter or, on a server, the
// WAN pool of the servers of all datacenters.
type pool struct {
	*gossip.Pool
	env              Env
	log              logger
	component        string          // of its log lines
	packets, streams transport.Class // of what it sends
	incarnation      string          // names for Env.Save
	peers            string
	keyring          string // name for Env.SaveKeyring

	keyOps map[uint64]func(gossip.KeyResponse) // that wait for their end

	joins map[netip.AddrPort][]func(swim.JoinResult)
	known bool   // this member's name and address were saved, or need not be
	saved string // the last saved peers, so that the file is written only when they change
	left  bool   // the others know of this member's departure
}

func newLAN(cfg gossip.Config, env Env, log logger, rng *prng.Rand, now time.Duration) (*pool, error) {
	p := &pool{component: "swim", packets: transport.Gossip, streams: transport.GossipStream, incarnation: SavedIncarnation,
		peers: SavedPeers, keyring: SavedKeyring, env: env, log: log}
	return p.open(cfg, rng.Fork("swim"), now)
}

func newWAN(cfg gossip.Config, env Env, log logger, rng *prng.Rand, now time.Duration) (*pool, error) {
	p := &pool{component: "swim.wan", packets: transport.WANGossip, streams: transport.WANGossipStream,
		incarnation: SavedRemoteIncarnation, peers: SavedRemotePeers, keyring: SavedRemoteKeyring, env: env, log: log,
		known: true}
	return p.open(cfg, rng.Fork("swim-wan"), now)
}

func (p *pool) open(cfg gossip.Config, rng *prng.Rand, now time.Duration) (*pool, error) {
	var err error
	p.Pool, err = gossip.New(cfg, rng, now)
	p.keyOps = map[uint64]func(gossip.KeyResponse){}
	p.joins = map[netip.AddrPort][]func(swim.JoinResult){}
	return p, err
}

// members is Members for a pool that may be nil.
func (p *pool) members() []swim.Member {
	if p == nil {
		return nil
	}
	return p.Members()
}

// nextDeadline is the pool's next deadline.
func (p *pool) nextDeadline() time.Duration {
	if p == nil {
		return never
	}
	return p.NextDeadline()
}

// join asks the members at the addresses to let this node in, and calls done once for each.
func (p *pool) join(now time.Duration, addrs []netip.AddrPort, done func(swim.JoinResult)) {
	for _, a := range addrs {
		p.joins[a] = append(p.joins[a], done)
	}
	p.AddSeeds(now, addrs)
	p.Join(now, addrs)
}

// emit carries out the part of a pool's output that goes to the network, the disk and the log.
func (p *pool) emit(out *gossip.Output) {
	for _, s := range out.Sends {
		class := p.packets
		if s.Stream {
			class = p.streams
		}
		p.env.Send(transport.Envelope{To: transport.Addr(s.To.String()), Conn: s.Conn, Class: class, Payload: s.Payload})
	}
	for _, o := range out.Notices {
		p.log(noticeLevels[o.Level], p.component, o.Text)
	}
	if out.Incarnation != 0 {
		p.env.Save(p.incarnation, strconv.AppendUint(nil, out.Incarnation, 10))
	}
	if !p.known && !p.InDoubt() && out.Stop == nil {
		p.known = true
		own := p.Local()
		p.env.Save(SavedMember, savedMember(&own.Update))
	}
	if out.Stop != nil {
		p.log(Error, p.component, out.Stop.Error())
		p.env.Stop(out.Stop)
		out.Joined = nil // each of them failed for the same reason
	}
	for _, s := range out.SaveKeyrings {
		p.env.SaveKeyring(KeyringTask{Name: p.keyring, Seq: s.Seq, Data: s.Data})
	}
}

// complete passes the results of key operations and joins to those who wait for them.
func (p *pool) complete(out *gossip.Output) {
	for _, r := range out.KeyResults {
		done := p.keyOps[r.ID]
		delete(p.keyOps, r.ID)
		if done != nil {
			done(r.KeyResponse)
		}
	}
	for _, j := range out.Joined {
		waiting := p.joins[j.Addr]
		delete(p.joins, j.Addr)
		for _, done := range waiting {
			done(j)
		}
	}
}

// receive takes a message. The network may duplicate a datagram, so a replayed one is dropped without a log line.
func (p *pool) receive(now time.Duration, e *transport.Envelope) {
	from, err := netip.ParseAddrPort(string(e.From))
	if err == nil {
		err = p.ReceiveOver(now, from, e.Conn, e.Class == p.streams, e.Payload)
	}
	if err != nil && !errors.Is(err, seal.ErrReplayed) {
		p.log(Warn, p.component, "dropped a message", "from", string(e.From), "error", err)
	}
}

// drainPool carries out a pool's output, and tells whether that may lead to more.
func (n *Node) drainPool(p *pool) bool {
	if !p.HasOutput() {
		return false
	}
	out := p.Output()
	p.emit(&out)
	n.keys.publish(n.env)
	p.complete(&out)
	for _, ev := range out.Events {
		n.onMember(p, ev)
	}
	if p == n.lan {
		n.onUserEvents(out.UserEvents)
	}
	if p == n.lan && out.Refuted {
		n.local.MayHaveFailed(n.now)
	}
	if p == n.lan && out.Probed {
		n.local.Probed(n.now)
	}
	if len(out.Events) > 0 || out.Proofs {
		n.gossipChanged(p)
		n.askOthersThan(out.Events)
	}
	if out.Left {
		p.left = true
		n.leaveTick()
	}
	return true
}
