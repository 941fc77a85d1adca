package pool

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"log"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"concord/agent/node"
	"concord/internal/loglimit"
	"concord/swim"
	"concord/swim/coordinate"
)

// The tags that matter here. Only Concord's servers have tagConcord. It has the name of their cluster, once they know
// it.
const (
	tagRole, roleServer = "role", "consul"
	tagDatacenter       = "dc"
	tagID               = "id"
	tagPort             = "port"
	tagConcord          = "concord"
)

// self is what the node knows of this server.
type self struct {
	tags       map[string]string
	keys       []string // secret
	coordinate []byte   // as an ack carries it; nil: there is none
}

func (s *self) cluster() string { return s.tags[tagConcord] }

func (p *Pool) selfOf(n *node.Node) *self {
	me, _ := n.Member(n.Config().Name)
	s := &self{tags: maps.Clone(me.Tags), keys: n.Keys().LANKeys()}
	s.tags[tagConcord] = me.Tags[node.TagCluster]
	for _, ours := range append([]string{node.TagForeign, "expect", "bootstrap"}, node.InternalTags...) {
		delete(s.tags, ours)
	}
	if secure, _ := p.server.Certs().Incoming(); secure != nil {
		s.tags["use_tls"] = "1" // without it agents use TLS for calls, but not for their streams
	}
	if c, on := n.Coordinate(); on {
		s.coordinate = ackWith(c)
	}
	return s
}

// ackWith is the coordinate of a server in Serf's words. The servers tell the one that they have among Concord's
// agents, and do not move it here. So the agents of both kinds place themselves on one map.
func ackWith(c coordinate.Coordinate) []byte {
	fields := map[string]any{"Vec": c.Vec[:], "Error": c.Error, "Adjustment": c.Adjustment, "Height": c.Height}
	return append([]byte{serf.PingVersion}, pack(fields, &codec.MsgpackHandle{})...)
}

func pack(v any, h *codec.MsgpackHandle) (out []byte) {
	codec.NewEncoderBytes(&out, h).MustEncode(v) // the types are ours
	return out
}

// member is one life of this server in the pool.
type member struct {
	*serf.Serf
	pool  *Pool
	port  *port
	ring  *memberlist.Keyring // nil: gossip is not encrypted
	names atomic.Pointer[map[string]bool]
	ended chan struct{}
}

func (p *Pool) newMember() (*member, error) {
	own := p.own.Load()
	m := &member{pool: p, port: newPort(p.cfg.LAN.Swim.Addr, p.server), ended: make(chan struct{})}
	var err error
	if m.ring, err = keyring(own.keys); err != nil {
		return nil, err
	}
	events := make(chan serf.Event, maxTasks)
	lan, c := &p.cfg.LAN.Swim, serf.DefaultConfig()
	c.NodeName, c.Tags, c.EventCh, c.ProtocolVersion = p.cfg.Name, own.tags, events, 4
	c.Logger = log.New(serfLog{p.log, p.server.Logger()}, "", 0)
	c.ReconnectTimeout, c.ReconnectTimeoutOverride = lan.ReconnectTimeout, m
	c.EnableNameConflictResolution = false // or the pool could vote this server out
	c.DisableCoordinates = true            // see ackWith
	c.UserEventSizeLimit, c.MinQueueDepth, c.LeavePropagateDelay = 2*lan.MaxEvent, 4096, 500*time.Millisecond
	c.MemberlistConfig = p.gossipConfig(m.port, m.ring)
	c.MemberlistConfig.Logger, c.MemberlistConfig.Alive, c.MemberlistConfig.Ping = c.Logger, m, m
	for _, network := range p.cfg.AllowedLAN { // memberlist also checks where a packet comes from
		c.MemberlistConfig.CIDRsAllowed = append(c.MemberlistConfig.CIDRsAllowed, net.IPNet{
			IP: network.Masked().Addr().AsSlice(), Mask: net.CIDRMask(network.Bits(), network.Addr().BitLen())})
	}
	if m.Serf, err = serf.Create(c); err != nil {
		return nil, fmt.Errorf("join the gossip pool of the Consul agents: %w", err)
	}
	// Serf sets the delegate in Create. memberlist does not use it again before the port passes something on.
	c.MemberlistConfig.Delegate = probeReceiver{c.MemberlistConfig.Delegate, m}
	p.wg.Go(func() { m.drain(events) })
	return m, nil
}

// gossipConfig has Consul's timing, or that of gossip_lan where that is more patient.
func (p *Pool) gossipConfig(t memberlist.Transport, ring *memberlist.Keyring) *memberlist.Config {
	lan, c := &p.cfg.LAN, memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Keyring = p.cfg.Name, t, ring
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = !lan.AcceptPlaintext, !lan.SendPlaintext
	c.ProbeInterval = max(c.ProbeInterval, lan.Swim.ProbeInterval)
	c.ProbeTimeout = max(c.ProbeTimeout, lan.Swim.ProbeTimeout)
	c.SuspicionMult = max(c.SuspicionMult, lan.Swim.SuspicionMult)
	// In a small pool some agent would often miss the news of a server, until a push/pull.
	c.RetransmitMult *= 3
	c.DeadNodeReclaimTime = 30 * time.Second // then an agent may come back with another address
	return c
}

func keyring(keys []string) (*memberlist.Keyring, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	raw := make([][]byte, len(keys))
	for i, k := range keys {
		raw[i], _ = base64.StdEncoding.DecodeString(k) // the node has encoded them
	}
	return memberlist.NewKeyring(raw, raw[0])
}

func (m *member) close() {
	m.Shutdown() // it fails only if the port does
	close(m.ended)
}

// drain takes Serf's events, for which Serf waits with a lock.
func (m *member) drain(events <-chan serf.Event) {
	for {
		select {
		case <-m.ended:
			return
		case e := <-events:
			switch e := e.(type) {
			case serf.MemberEvent:
				m.pool.changed.raise()
			case serf.UserEvent:
				m.pool.events.add(e.Payload)
			}
		}
	}
}

var states = map[serf.MemberStatus]swim.State{serf.StatusAlive: swim.StateAlive, serf.StatusLeaving: swim.StateLeaving,
	serf.StatusFailed: swim.StateDead, serf.StatusLeft: swim.StateLeft}

// look returns the present view. Without a member it is empty.
func (m *member) look() *view {
	v := &view{ips: map[netip.Addr][]swim.Member{}, stale: make(chan struct{})}
	if m == nil {
		return v
	}
	names := map[string]bool{}
	for _, o := range m.Members() {
		ip, _ := netip.AddrFromSlice(o.Addr)
		u := swim.Update{Name: o.Name, ID: o.Tags[tagID], Addr: netip.AddrPortFrom(ip.Unmap(), o.Port),
			State: states[o.Status], Tags: o.Tags}
		switch names[o.Name] = true; {
		case o.Tags[tagRole] != roleServer:
			agent := swim.Member{Update: u}
			v.agents, v.ips[ip.Unmap()] = append(v.agents, agent), append(v.ips[ip.Unmap()], agent)
		case u.State == swim.StateAlive:
			v.servers = append(v.servers, swim.Member{Update: u})
		}
	}
	m.names.Store(&names)
	byName := func(a, b swim.Member) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(v.agents, byName)
	slices.SortFunc(v.servers, byName)
	return v
}

// NotifyAlive decides who is a member. Servers of others are none, but Serf has to refute what is said of a former
// server with this one's name.
func (m *member) NotifyAlive(n *memberlist.Node) error {
	p, o := m.pool, peerOf(n)
	names := m.names.Load()
	switch {
	case o.name == p.cfg.Name && o.addr == p.cfg.LAN.Swim.Addr:
		return nil
	case !p.allows(o.addr):
		return errors.New("its address is outside serf_lan_allowed_cidrs")
	case o.tags[tagDatacenter] != p.cfg.Datacenter:
		return fmt.Errorf("it belongs to datacenter %q", o.tags[tagDatacenter])
	case p.isStranger(o):
		p.noteStranger(o)
		return errors.New(quiet)
	case o.tags[tagID] != "" && uuid.Validate(o.tags[tagID]) != nil || !o.addr.IsValid():
		return errors.New("its ID or its address is not valid")
	case names != nil && len(*names) >= p.cfg.LAN.Swim.MaxMembers && !(*names)[o.name]:
		return errors.New("there are too many members")
	}
	return nil
}

// allows tells whether serf_lan_allowed_cidrs lets a member have an address.
func (p *Pool) allows(addr netip.AddrPort) bool {
	within := func(network netip.Prefix) bool { return network.Contains(addr.Addr().Unmap()) }
	return len(p.cfg.AllowedLAN) == 0 || slices.ContainsFunc(p.cfg.AllowedLAN, within)
}

// ReconnectTimeout lets an agent say when it may be forgotten (advertise_reconnect_timeout).
func (m *member) ReconnectTimeout(o *serf.Member, usual time.Duration) time.Duration {
	if own, err := time.ParseDuration(o.Tags["rc_tm"]); err == nil {
		return own
	}
	return usual
}

func (m *member) AckPayload() []byte { return m.pool.own.Load().coordinate }

func (*member) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {}

// quiet is in errors that are no news for an operator.
const quiet = "it is a server of others, or a former one"

// serfLog takes the lines of the libraries. Strangers can cause most of them.
type serfLog struct {
	limited *loglimit.Log
	log     hclog.Logger
}

func (l serfLog) Write(p []byte) (int, error) {
	tag, text, _ := strings.Cut(strings.TrimSpace(string(p)), " ")
	level := cmp.Or(map[string]hclog.Level{"[INFO]": hclog.Info, "[WARN]": hclog.Warn, "[ERR]": hclog.Warn}[tag],
		hclog.Debug)
	// Every replacement of a server, and every restart, leads to these.
	for _, usual := range []string{quiet, "Refuting an alive message", "Shutdown without a Leave",
		"Refuting a suspect message", "Failed to deliver query response"} {
		if strings.Contains(text, usual) {
			level = hclog.Debug
		}
	}
	if replacedAgent.MatchString(text) {
		level = hclog.Debug
	}
	switch line := "agent.consul_agents: " + text[:min(len(text), maxLine)]; {
	case level < l.log.GetLevel():
	case level == hclog.Info:
		l.limited.Tell(level, tag, line)
	default:
		words := strings.SplitN(text, " ", 4)
		l.limited.Hint(level, strings.Join(words[:min(len(words), 3)], " "), line)
	}
	return len(p), nil
}

// replacedAgent matches a contact with a host that no longer runs Consul. The member's failure is logged in its turn.
var replacedAgent = regexp.MustCompile(
	`(Failed fallback TCP ping|Push/Pull with .* failed): .*(connection reset|connection refused|broken pipe|EOF)`)

// maxLine bounds a line of the libraries in bytes.
const maxLine = 1024
