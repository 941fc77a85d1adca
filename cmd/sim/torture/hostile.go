package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"concord/agent/wire"
	"concord/internal/prng"
	"concord/internal/sys/sleep"
	"concord/swim"
	"concord/transport"
	"concord/transport/udp"
)

// attacker is a stranger in the servers' network. It reaches all their ports and never stops.
type attacker struct {
	servers []*server
	http    *http.Client
}

// attack attacks one server, until it is done or the context ends.
type attack struct {
	name string
	do   func(a *attacker, ctx context.Context, s *server, r *prng.Rand)
}

var attacks = []attack{
	{"readers that do not read", (*attacker).dontRead},
	{"bodies that never come", (*attacker).dontSend},
	{"costly filters", (*attacker).costlyFilters},
	{"noise at every TCP port", (*attacker).noise},
	{"silent connections at every TCP port", (*attacker).silence},
	{"noise at the UDP ports", (*attacker).datagrams},
	{"silent connections in the name of a server", (*attacker).impostor},
	{"a member with the ID of a server", (*attacker).namesake},
	{"invented members", (*attacker).crowd},
}

const (
	heldConnections = 60 // by each attack that holds some
	holdFor         = 3 * time.Second
	bulkKeys        = 24 // of the large list that is asked for
	bulkSize        = 400 << 10
)

// run runs all attacks at the same time until the context ends.
func (a *attacker) run(ctx context.Context, rng *prng.Rand) {
	a.fill(ctx)
	var wg sync.WaitGroup
	for _, at := range attacks {
		r := rng.Fork(at.name)
		wg.Go(func() {
			for sleep.For(ctx, r.Duration(10*time.Millisecond, 200*time.Millisecond)) {
				at.do(a, ctx, a.servers[r.IntN(len(a.servers))], r)
			}
		})
	}
	wg.Wait()
}

// fill stores enough data for a long answer.
func (a *attacker) fill(ctx context.Context) {
	value := strings.Repeat("x", bulkSize)
	for i := range bulkKeys {
		a.ask(ctx, a.servers[0], http.MethodPut, fmt.Sprintf("/v1/kv/hostile/%d", i), value)
	}
}

func (a *attacker) ask(ctx context.Context, s *server, method, path, body string) ([]byte, error) {
	return (&target{name: s.Name, url: s.url, http: a.http}).ask(ctx, method, path, body)
}

// hold opens connections, sends the same over each, and keeps them open in silence.
func (a *attacker) hold(ctx context.Context, addr, text string) {
	var held []net.Conn
	for range heldConnections {
		c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", addr)
		if err != nil {
			break
		}
		held = append(held, c)
		io.WriteString(c, text)
	}
	sleep.For(ctx, holdFor)
	for _, c := range held {
		c.Close()
	}
}

func (s *server) httpAddr() string { return fmt.Sprintf("%s:%d", s.place.client, s.place.HTTP) }

// tcpAddrs are all addresses at which the server takes connections.
func (s *server) tcpAddrs() []string {
	return []string{s.httpAddr(), fmt.Sprintf("%s:%d", s.place.client, s.place.DNS), rpcAddr(s)}
}

func (s *server) gossipAddr() netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr(s.place.bind), uint16(s.place.LAN))
}

func (a *attacker) dontRead(ctx context.Context, s *server, _ *prng.Rand) {
	a.hold(ctx, s.httpAddr(), "GET /v1/kv/hostile/?recurse&stale HTTP/1.1\r\nHost: localhost\r\n\r\n")
}

func (a *attacker) dontSend(ctx context.Context, s *server, _ *prng.Rand) {
	a.hold(ctx, s.httpAddr(), "PUT /v1/kv/hostile/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nx")
}

func (a *attacker) silence(ctx context.Context, s *server, r *prng.Rand) {
	addrs := s.tcpAddrs()
	a.hold(ctx, addrs[r.IntN(len(addrs))], "")
}

// impostor claims to be another server, which any machine can do in the servers' protocol (transport/tcp). Then it
// sends nothing, or noise.
func (a *attacker) impostor(ctx context.Context, s *server, r *prng.Rand) {
	victim := a.servers[r.IntN(len(a.servers))]
	from, to := rpcAddr(victim), rpcAddr(s)
	hello := append([]byte("CNCD\x02"), byte(transport.Raft), byte(len(from)))
	hello = append(append(append(hello, from...), byte(len(to))), to...)
	hello = append(append(hello, random(r, 32)...), 0)
	if r.Chance(1, 2) {
		hello = append(hello, random(r, 1+r.IntN(300))...)
	}
	a.hold(ctx, to, string(hello))
}

func rpcAddr(s *server) string { return fmt.Sprintf("%s:%d", s.place.bind, s.place.RPC) }

func (a *attacker) noise(ctx context.Context, s *server, r *prng.Rand) {
	for _, addr := range s.tcpAddrs() {
		if c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", addr); err == nil {
			c.SetDeadline(time.Now().Add(time.Second))
			c.Write(random(r, 1+r.IntN(2000)))
			c.Close()
		}
	}
}

func (a *attacker) costlyFilters(ctx context.Context, s *server, _ *prng.Rand) {
	a.ask(ctx, s, http.MethodGet, "/v1/catalog/nodes?filter="+url.QueryEscape(strings.Repeat("(", 400)+"x"), "")
}

func (a *attacker) datagrams(_ context.Context, s *server, r *prng.Rand) {
	for _, addr := range []string{s.gossipAddr().String(), fmt.Sprintf("%s:%d", s.place.client, s.place.DNS)} {
		if c, err := net.Dial("udp", addr); err == nil {
			for range 20 {
				c.Write(random(r, 1+r.IntN(600)))
			}
			c.Close()
		}
	}
}

// namesake claims that another server's ID now has a new name, at an address where nobody answers.
func (a *attacker) namesake(ctx context.Context, s *server, r *prng.Rand) {
	id, err := a.nodeID(ctx, a.servers[r.IntN(len(a.servers))])
	if err != nil {
		return
	}
	a.forge(s, &swim.Update{State: swim.StateAlive, Name: "a-namesake", ID: id, Addr: deadEnd(r), Incarnation: 1 + r.Uint64N(1000),
		Tags: map[string]string{"role": "consul", "dc": "dc1", "vsn": "2", "port": "8300"}})
}

func (a *attacker) crowd(_ context.Context, s *server, r *prng.Rand) {
	for range 50 {
		a.forge(s, &swim.Update{State: swim.StateAlive, Name: fmt.Sprintf("invented-%d", r.IntN(100_000)), ID: uuid.Must(uuid.NewRandomFromReader(r)).String(),
			Addr: deadEnd(r), Incarnation: 1, Tags: map[string]string{"role": "node", "dc": "dc1", "vsn": "2"}})
	}
}

// forge sends a server a false claim.
func (a *attacker) forge(s *server, u *swim.Update) {
	socket, err := udp.Listen(":0", nil)
	if err != nil {
		return
	}
	defer socket.Close()
	p := swim.Packet{Message: swim.Message{Type: swim.MsgGossip, From: "a-stranger"}, Updates: []*swim.Update{u}}
	socket.Send(make([]byte, udp.BufferSize), s.gossipAddr(), wire.AppendPacket(nil, &p))
}

// nodeID asks a server for its ID.
func (a *attacker) nodeID(ctx context.Context, s *server) (string, error) {
	body, err := a.ask(ctx, s, http.MethodGet, "/v1/agent/self", "")
	if err != nil {
		return "", err
	}
	var self struct{ Config struct{ NodeID string } }
	err = json.Unmarshal(body, &self)
	return self.Config.NodeID, err
}

// deadEnd is an address on the servers' loopback at which nobody answers.
func deadEnd(r *prng.Rand) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 66, byte(r.IntN(250)), byte(1 + r.IntN(250))}), 9)
}

func random(r *prng.Rand, n int) []byte {
	out := make([]byte, n)
	r.Read(out)
	return out
}

const (
	maxMemory = 1 << 30 // of a server, in bytes
	maxLog    = 8 << 20 // that a server writes in the whole run
)

// harm tells what damage the attacks have left in a cluster at rest.
func (t *test) harm() error {
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	var nodes []struct{ Node string }
	body, err := t.workload.targets[0].ask(ctx, http.MethodGet, "/v1/catalog/nodes", "")
	if err == nil {
		err = json.Unmarshal(body, &nodes)
	}
	if err != nil {
		return err
	}
	var found []error
	var invented []string
	for _, n := range nodes {
		if n.Node != external && !slices.ContainsFunc(t.servers, func(s *server) bool { return s.Name == n.Node }) {
			invented = append(invented, n.Node)
		}
	}
	if len(invented) > 0 {
		found = append(found, fmt.Errorf("the catalog has %d nodes that do not exist, such as %s", len(invented), invented[0]))
	}
	for _, s := range t.servers {
		peak, err := s.peakKiB()
		log, err2 := s.lines.file.Stat()
		if err := errors.Join(err, err2); err != nil {
			return fmt.Errorf("read the peak memory and the log of %s: %w", s.Name, err)
		}
		fmt.Printf("%s: at most %d MiB of memory, %d KiB of log\n", s.Name, peak>>10, log.Size()>>10)
		if peak<<10 > maxMemory || log.Size() > maxLog {
			found = append(found, fmt.Errorf("%s took %d MiB of memory (most: %d) and wrote %d KiB of log (most: %d)", s.Name,
				peak>>10, maxMemory>>20, log.Size()>>10, maxLog>>10))
		}
	}
	return errors.Join(found...)
}
