package pool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"concord/internal/sys/socketerr"
	"concord/transport/network"
)

// A scout asks one member for its list of members, and tells nothing itself. A join would tell the member of this
// server before the answer comes.

// peer is a member as another one has it.
type peer struct {
	name  string
	addr  netip.AddrPort
	tags  map[string]string
	state memberlist.NodeStateType
}

// tagsFollow is the first byte of Serf's tags.
const tagsFollow = 255

func peerOf(n *memberlist.Node) peer {
	ip, _ := netip.AddrFromSlice(n.Addr)
	o := peer{name: n.Name, addr: netip.AddrPortFrom(ip.Unmap(), n.Port), state: n.State}
	if len(n.Meta) > 0 && len(n.Meta) <= memberlist.MetaMaxSize && n.Meta[0] == tagsFollow &&
		codec.NewDecoderBytes(n.Meta[1:], &codec.MsgpackHandle{}).Decode(&o.tags) != nil {
		o.tags = nil
	}
	return o
}

func (o peer) alive() bool { return o.state == memberlist.StateAlive }

// report is what a scout has found at an address.
type report struct {
	peers []peer // nil: err says why
	err   error
	// spoke tells that something has answered. It may have another key. ended tells that the machine has, but that no
	// member of Serf listens there.
	spoke, ended bool
}

// dialTime bounds how long a scout waits for a connection, scoutTime how long it takes in all.
const dialTime, scoutTime = time.Second, 2 * time.Second

type scout struct {
	ctx    context.Context
	dialer network.Dialer
	conn   net.Conn // to read from; nil: it dials
	report
}

var errMalformed = errors.New("its member list is malformed")

func (p *Pool) scout(addr netip.AddrPort) report {
	return p.send(&scout{dialer: p.server.Dialer()}, addr)
}

// screenTimeout is how long a stream may take to arrive, and then to take its response.
const screenTimeout = 5 * time.Second

// screen lets a scout read a stream first, and returns it as it came. If gossip needs no key, strangers can send
// lists of members. memberlist reads them on a goroutine of its own, where a panic would end the process.
func (p *Pool) screen(c net.Conn) (net.Conn, error) {
	var read bytes.Buffer
	c.SetDeadline(time.Now().Add(screenTimeout))
	in := io.TeeReader(io.LimitReader(c, int64(p.cfg.LAN.Swim.MaxState)), &read)
	r := p.send(&scout{conn: redirected{c, in, io.Discard}}, p.cfg.LAN.Swim.Addr)
	if errors.Is(r.err, errMalformed) {
		return nil, r.err
	}
	c.SetDeadline(time.Now().Add(screenTimeout))
	return redirected{c, &read, c}, nil // memberlist reads one message, and no more than the scout has
}

// redirected is a connection that reads and writes elsewhere. Its deadline and its end are its owner's to set.
type redirected struct {
	net.Conn
	r io.Reader
	w io.Writer
}

func (c redirected) Read(p []byte) (int, error)  { return c.r.Read(p) }
func (c redirected) Write(p []byte) (int, error) { return c.w.Write(p) }
func (redirected) SetDeadline(time.Time) error   { return nil }
func (redirected) Close() error                  { return nil }

func (p *Pool) send(s *scout, addr netip.AddrPort) (r report) {
	var cancel func()
	s.ctx, cancel = context.WithTimeout(p.ctx, scoutTime)
	defer cancel()
	defer func() {
		if bad := recover(); bad != nil {
			r = report{err: fmt.Errorf("%w: %v", errMalformed, bad), spoke: true}
		}
	}()
	c := p.gossipConfig(s, nil)
	if m := p.member.Load(); m != nil {
		c.Keyring = m.ring
	} else if c.Keyring, r.err = keyring(p.own.Load().keys); r.err != nil {
		return r
	}
	c.Alive, c.Merge, c.Logger = s, s, log.New(io.Discard, "", 0)
	c.ProbeInterval, c.PushPullInterval, c.GossipInterval = 0, 0, 0
	list, err := memberlist.Create(c)
	if err != nil {
		return report{err: err}
	}
	defer list.Shutdown()
	if _, err := list.Join([]string{addr.String()}); s.peers == nil && s.err == nil {
		s.ended = !s.spoke && s.ctx.Err() == nil
		if s.err = errNoMember; s.spoke {
			s.err = fmt.Errorf("give both the same gossip key (encrypt): %w", errors.Unwrap(err))
		}
	}
	return s.report
}

var (
	errNoMember = errors.New("no Consul agent responds at that address")
	errScout    = errors.New("this connection only reads the member list, and does not join")
)

// NotifyAlive refuses all members, and the scout itself.
func (*scout) NotifyAlive(*memberlist.Node) error { return errScout }

func (s *scout) NotifyMerge(nodes []*memberlist.Node) error {
	s.peers = make([]peer, len(nodes))
	for i, n := range nodes {
		s.peers[i] = peerOf(n)
	}
	return errScout
}

func (s *scout) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	if s.conn != nil {
		return s.conn, nil
	}
	s.dialer.Timeout = dialTime
	c, err := s.dialer.DialContext(s.ctx, "tcp", addr)
	if err != nil {
		s.err, s.ended = err, socketerr.Is(err, syscall.ECONNREFUSED)
		return nil, err
	}
	context.AfterFunc(s.ctx, func() { c.Close() })
	return noting{c, &s.spoke}, nil
}

// noting is a connection that notes whether anything came.
type noting struct {
	net.Conn
	came *bool
}

func (c noting) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	*c.came = *c.came || n > 0
	return n, err
}

func (*scout) FinalAdvertiseAddr(string, int) (net.IP, int, error) { return net.IPv6loopback, 0, nil }
func (*scout) WriteTo([]byte, string) (time.Time, error)           { return time.Time{}, errScout }
func (*scout) PacketCh() <-chan *memberlist.Packet                 { return nil }
func (*scout) StreamCh() <-chan net.Conn                           { return nil }
func (*scout) Shutdown() error                                     { return nil }

// each calls f for all items side by side, and returns the results in their order.
func each[T, R any](items []T, f func(T) R) []R {
	out := make([]R, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { out[i] = f(item) })
	}
	all.Wait()
	return out
}

// some draws at most n of the items, and changes their order.
func some[T any](items []T, n int) []T {
	rand.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items[:min(n, len(items))]
}

// withPort completes an address of the catalog. As a rule, all agents gossip at the same port.
func (p *Pool) withPort(addr netip.AddrPort) netip.AddrPort {
	if addr.Port() == 0 {
		return netip.AddrPortFrom(addr.Addr(), p.cfg.LAN.Swim.Addr.Port())
	}
	return addr
}
