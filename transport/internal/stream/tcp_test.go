package stream

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/freeport"
	"concord/transport"
	"concord/transport/network"
)

type sink struct {
	got    chan transport.Envelope
	events chan transport.Event
}

func newSink() *sink {
	return &sink{make(chan transport.Envelope, 4096), make(chan transport.Event, 4096)}
}

func (s *sink) Deliver(e transport.Envelope) { s.got <- e }
func (s *sink) PeerEvent(e transport.Event)  { s.events <- e }

func (s *sink) next(t *testing.T) transport.Envelope {
	t.Helper()
	select {
	case e := <-s.got:
		return e
	case <-time.After(20 * time.Second):
		t.Fatal("nothing arrives")
	}
	return transport.Envelope{}
}

func (s *sink) event(t *testing.T) transport.Event {
	t.Helper()
	select {
	case e := <-s.events:
		return e
	case <-time.After(20 * time.Second):
		t.Fatal("no event")
	}
	return transport.Event{}
}

// open starts a transport on loopback, which advertises its own address.
func open(t *testing.T, c Config) (*Transport, *sink, transport.Addr) {
	t.Helper()
	if c.Listen == "" && c.Advertise == "" {
		c.Listen = "127.0.0.1:0"
	}
	tr, err := New(c)
	require.NoError(t, err)
	if c.Advertise == "" {
		tr.cfg.Advertise = transport.Addr(tr.Addr().String())
	}
	s := newSink()
	tr.Start(s)
	t.Cleanup(func() { tr.Close() })
	return tr, s, tr.cfg.Advertise
}

func TestBothDirectionsShareAConnection(t *testing.T) {
	t.Parallel()
	a, gotA, addrA := open(t, Config{})
	b, gotB, addrB := open(t, Config{})
	a.Send(transport.Envelope{To: addrB, Class: transport.RPC, Payload: []byte("ask")})
	e := gotB.next(t)
	require.Equal(t, transport.Envelope{From: addrA, To: addrB, Conn: e.Conn, Class: transport.RPC, Payload: []byte("ask")}, e)
	require.NotZero(t, e.Conn)
	b.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: []byte("answer")})
	require.Equal(t, transport.Envelope{From: addrB, To: addrA, Class: transport.RPC, Payload: []byte("answer")}, gotA.next(t))
	require.Zero(t, b.Stats().Dials, "the answer must go over the connection of the request")
}

func TestAnswersReachAPeerThatDoesNotListen(t *testing.T) {
	t.Parallel()
	server, got, addr := open(t, Config{})
	client, gotClient, label := open(t, Config{Advertise: "node:1"})
	client.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("ask")})
	e := got.next(t)
	require.Equal(t, label, e.From)
	server.Send(transport.Envelope{To: label, Conn: e.Conn, Class: transport.RPC, Payload: []byte("answer")})
	require.Equal(t, "answer", string(gotClient.next(t).Payload))
	server.Send(transport.Envelope{To: "node:2", Class: transport.RPC, Payload: []byte("x")})
	require.Equal(t, transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: "node:2", Unsent: [][]byte{[]byte("x")}}, got.event(t))
}

// Servers of different datacenters may have the same private address at home. Each gets its own answers.
func TestServersWithTheSameAddressElsewhere(t *testing.T) {
	t.Parallel()
	server, got, addr := open(t, Config{})
	var clients []*Transport
	var sinks []*sink
	for range 2 {
		c, s, _ := open(t, Config{Advertise: "10.9.9.9:8300"})
		clients, sinks = append(clients, c), append(sinks, s)
	}
	for round := range 3 {
		for i, c := range clients {
			c.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte{byte(i), byte(round)}})
			e := got.next(t)
			server.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: e.Payload})
			require.Equal(t, []byte{byte(i), byte(round)}, sinks[i].next(t).Payload)
		}
	}
	require.Zero(t, server.Stats().Dials)
}

// Gossip of both pools has streams; datagrams have no connections.
func TestClasses(t *testing.T) {
	t.Parallel()
	a, _, addrA := open(t, Config{})
	_, got, addr := open(t, Config{})
	for _, c := range []transport.Class{transport.GossipStream, transport.WANGossipStream, transport.Raft, transport.RPC} {
		a.Send(transport.Envelope{To: addr, Class: c, Payload: []byte("x")})
		e := got.next(t)
		require.Equal(t, transport.Envelope{From: addrA, To: addr, Conn: e.Conn, Class: c, Payload: []byte("x")}, e)
	}
	for _, c := range []transport.Class{0, transport.Gossip, transport.WANGossip, transport.Classes} {
		h := greeting(c, "a", "b")
		_, err := a.meet(&conn{Conn: &begun{first: h.append(nil)}})
		require.ErrorIs(t, err, errHello)
	}
}

func TestOrderAndSizes(t *testing.T) {
	t.Parallel()
	a, _, _ := open(t, Config{})
	_, got, addr := open(t, Config{})
	sizes := []int{0, 1, 300, 1 << 20, 3<<20 + 1, 5}
	for i, n := range sizes {
		a.Send(transport.Envelope{To: addr, Class: transport.Raft, Payload: bytes.Repeat([]byte{byte(i)}, n)})
	}
	for i, n := range sizes {
		require.Equal(t, bytes.Repeat([]byte{byte(i)}, n), append([]byte{}, got.next(t).Payload...))
	}
}

// A peer whose process ends is reported as refused without anything being sent to it.
func TestAPeerThatEndsIsNoticed(t *testing.T) {
	t.Parallel()
	a, gotA, _ := open(t, Config{})
	b, gotB, addrB := open(t, Config{})
	a.Send(transport.Envelope{To: addrB, Class: transport.Raft, Payload: []byte("x")})
	gotB.next(t)
	b.Close()
	for {
		if e := gotA.event(t); e.Type == transport.Refused {
			require.Equal(t, addrB, e.Peer)
			return
		}
	}
}

// nobody returns an address where nobody listens.
func nobody(t *testing.T) transport.Addr {
	port, err := freeport.Find()
	require.NoError(t, err)
	return transport.Addr(fmt.Sprintf("127.0.0.1:%d", port))
}

func TestNothingListens(t *testing.T) {
	t.Parallel()
	addr := nobody(t)
	a, got, _ := open(t, Config{})
	a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
	require.Equal(t, transport.Event{Type: transport.Refused, Class: transport.RPC, Peer: addr, Unsent: [][]byte{[]byte("x")}}, got.event(t))
	require.EqualValues(t, 1, a.Stats().Dropped)
}

// neverReads is a peer that accepts connections and introductions, and then reads nothing.
func neverReads(t *testing.T) transport.Addr {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { c.Close() })
			receive(c, nil, transport.Credentials{}, nil)
		}
	}()
	return transport.Addr(l.Addr().String())
}

func TestAFullQueueDropsAndDoesNotBlock(t *testing.T) {
	t.Parallel()
	deaf := neverReads(t)
	a, got, _ := open(t, Config{QueueLen: 8, QueueBytes: 64 << 20, WriteTimeout: 20 * time.Second})
	big := make([]byte, 8<<20)
	for range 64 {
		a.Send(transport.Envelope{To: deaf, Class: transport.RPC, Payload: big})
	}
	require.Equal(t, transport.Unreachable, got.event(t).Type)
	require.NotZero(t, a.Stats().Dropped)
}

// The handler sends its requests again when it hears of a loss. If these are lost in silence, it waits for their
// timeout.
func TestLossesAfterTheFirstAreToldToo(t *testing.T) {
	t.Parallel()
	a, got, _ := open(t, Config{QueueLen: 1})
	_, _, addr := open(t, Config{})
	p := newPeer(a, key{addr: addr, class: transport.RPC})
	p.push([]byte("sent"))
	p.push([]byte("first"))
	require.Equal(t, [][]byte{[]byte("first")}, got.event(t).Unsent)
	p.push([]byte("second"))
	a.run(p.run)
	require.Equal(t, transport.Unreachable, got.event(t).Type)
}

func TestTooLarge(t *testing.T) {
	t.Parallel()
	a, _, addr := open(t, Config{MaxFrame: 10})
	a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: make([]byte, 11)})
	require.EqualValues(t, 1, a.Stats().Dropped)
}

// TestStrangers sends an invalid hello, or a frame that is too large. The connection is closed and counted.
func TestStrangers(t *testing.T) {
	t.Parallel()
	good := greeting(transport.RPC, "a", "b")
	for name, in := range map[string][]byte{
		"http":      []byte("GET / HTTP/1.1\r\n\r\n"),
		"older":     []byte(magic + "\x01\x04\x01a"),
		"newer":     []byte(magic + "\x09\x04\x01a"),
		"class":     []byte(magic + "\x02\x63\x01a"),
		"no label":  []byte(magic + "\x02\x04\x00"),
		"too large": binary.BigEndian.AppendUint32(good.append(nil), 1<<31),
		"silence":   nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tr, _, addr := open(t, Config{HelloTimeout: 300 * time.Millisecond})
			c, err := net.Dial("tcp", string(addr))
			require.NoError(t, err)
			defer c.Close()
			_, err = c.Write(in)
			require.NoError(t, err)
			c.SetReadDeadline(time.Now().Add(20 * time.Second))
			_, err = io.Copy(io.Discard, c)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection was left open")
			require.EqualValues(t, 1, tr.Stats().Malformed)
		})
	}
}

func TestCloseLeavesNothingBehind(t *testing.T) {
	before := runtime.NumGoroutine()
	for range 3 {
		a, _, _ := open(t, Config{})
		b, got, addr := open(t, Config{})
		a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
		got.next(t)
		require.NoError(t, a.Close())
		require.NoError(t, b.Close())
		require.NoError(t, b.Close(), "closing twice does no harm")
		a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
	}
	require.Eventually(t, func() bool { return runtime.NumGoroutine() <= before+2 }, 10*time.Second, time.Millisecond,
		"no goroutine is left but the one that counts")
}

func FuzzReadHello(f *testing.F) {
	h := greeting(transport.Raft, "127.0.0.1:8300", "127.0.0.2:8300")
	h.secrets = [][nameSize]byte{{1}, {2}}
	f.Add(h.append(nil))
	f.Fuzz(func(t *testing.T, in []byte) {
		h, err := readHello(bytes.NewReader(in))
		if err != nil {
			return
		}
		require.True(t, bytes.HasPrefix(in, h.append(nil)), fmt.Sprintf("%q", in))
	})
}

// FuzzReadFrames: the reader delivers exactly the payloads of the frames, and allocates no more than arrives.
func FuzzReadFrames(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 'a', 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff})
	f.Add([]byte{0x7f, 0xff, 0xff, 0xff, 'a'})
	f.Add([]byte{0, 0, 0x10, 0, 'a'})
	f.Fuzz(func(t *testing.T, in []byte) {
		near, far := net.Pipe()
		go func() {
			far.Write(in)
			far.Close()
		}()
		var again []byte
		renew := func() { again = binary.BigEndian.AppendUint32(again, renewal) }
		c := &patient{Conn: near, idle: time.Minute, frame: time.Minute, hold: func(int) {}, renew: renew}
		err := readFrames(c, 16, 1<<20, func() bool { return true }, func(p []byte) {
			again = append(binary.BigEndian.AppendUint32(again, uint32(len(p))), p...)
		})
		require.Error(t, err)
		require.True(t, bytes.HasPrefix(in, again))
		near.Close()
	})
}

func TestWriteFrames(t *testing.T) {
	t.Parallel()
	sizes := []int{0, 1, 300, batch - 5, batch - 4, batch - 3, batch, batch + 1, stride, stride + 1, 3 * stride, 7}
	var frames [][]byte
	for i, n := range sizes {
		frames = append(frames, bytes.Repeat([]byte{byte(i)}, n))
	}
	near, far := net.Pipe()
	wrote := make(chan error, 1)
	go func() {
		wrote <- writeFrames(far, frames, time.Minute)
		far.Close()
	}()
	var got [][]byte
	err := readFrames(&patient{Conn: near, idle: time.Minute, frame: time.Minute, hold: func(int) {}}, 4096, 1<<20, func() bool { return false },
		func(p []byte) { got = append(got, p) })
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, <-wrote)
	require.Equal(t, frames, got)
}

// An idle connection is closed at both ends, and that does not open it again.
func TestIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	a, _, _ := open(t, Config{IdleTimeout: 50 * time.Millisecond})
	b, gotB, addr := open(t, Config{IdleTimeout: 60 * time.Millisecond})
	for n := uint64(1); n <= 2; n++ {
		a.Send(transport.Envelope{To: addr, Class: transport.Raft, Payload: []byte("x")})
		gotB.next(t)
		require.Eventually(t, func() bool { return a.Stats().Conns+b.Stats().Conns == 0 }, 20*time.Second, time.Millisecond)
		require.Equal(t, n, a.Stats().Dials)
		require.Zero(t, b.Stats().Dials)
	}
	require.Eventually(t, func() bool { return a.talkingTo()+b.talkingTo() == 0 }, 20*time.Second, time.Millisecond, "peers are forgotten")
	require.Empty(t, gotB.events)
}

func (t *Transport) talkingTo() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.peers)
}

// A stranger gives the address of another machine. This side never connects there, whatever the stranger says or does.
func TestNobodySendsUsElsewhere(t *testing.T) {
	t.Parallel()
	tr, got, addr := open(t, Config{})
	c := stranger(t, addr, transport.RPC, "192.0.2.1:8300")
	require.NoError(t, writeFrames(c, [][]byte{[]byte("x")}, time.Minute))
	e := got.next(t)
	tr.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: []byte("answer")})
	answer := make([]byte, 10)
	_, err := io.ReadFull(c, answer)
	require.NoError(t, err)
	require.Equal(t, "\x00\x00\x00\x06answer", string(answer), "it is answered where it came from")
	c.Close()
	require.Eventually(t, func() bool { return tr.Stats().Conns == 0 }, 20*time.Second, time.Millisecond)
	tr.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: []byte("late")})
	require.Zero(t, tr.talkingTo())
	require.Zero(t, tr.Stats().Dials)
}

// When a connection breaks but the peer is there, messages under way may be lost, and the handler hears of it.
func TestABrokenConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	a, gotA, _ := open(t, Config{})
	b, gotB, addr := open(t, Config{})
	a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("1")})
	gotB.next(t)
	b.mu.Lock()
	for c := range b.conns {
		c.Close()
	}
	b.mu.Unlock()
	require.Equal(t, transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: addr}, gotA.event(t))
	a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("2")})
	require.Equal(t, "2", string(gotB.next(t).Payload))
}

// A peer that starts again is found again.
func TestAPeerThatComesBack(t *testing.T) {
	t.Parallel()
	a, gotA, _ := open(t, Config{BackoffMax: 20 * time.Millisecond})
	b, gotB, addr := open(t, Config{})
	a.Send(transport.Envelope{To: addr, Class: transport.Raft, Payload: []byte("x")})
	gotB.next(t)
	b.Close()
	require.Equal(t, transport.Refused, gotA.event(t).Type)
	_, again, _ := open(t, Config{Listen: string(addr), Advertise: addr})
	require.Eventually(t, func() bool {
		a.Send(transport.Envelope{To: addr, Class: transport.Raft, Payload: []byte("y")})
		return len(again.got) > 0
	}, 20*time.Second, 5*time.Millisecond)
}

// Attempts to reach a peer that is down become rarer.
func TestBackoff(t *testing.T) {
	t.Parallel()
	addr := nobody(t)
	a, got, _ := open(t, Config{BackoffMax: time.Hour})
	const tries = 2000
	for range tries {
		a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
		got.event(t)
	}
	require.Eventually(t, func() bool { return a.Stats().Dropped == tries }, 20*time.Second, time.Millisecond)
	require.LessOrEqual(t, a.Stats().Dials, uint64(20))
}

// A frame that begins and then stops ends the connection. So does one that a reader never takes.
func TestAStalledFrame(t *testing.T) {
	t.Parallel()
	tr, _, addr := open(t, Config{FrameTimeout: 50 * time.Millisecond})
	c := stranger(t, addr, transport.RPC, "node:1")
	_, err := c.Write([]byte{0, 0, 1, 0, 'x'})
	require.NoError(t, err)
	ended(t, c)
	require.Eventually(t, func() bool { return tr.Stats().Conns == 0 }, 20*time.Second, time.Millisecond)
}

func TestAReaderThatNeverReads(t *testing.T) {
	t.Parallel()
	deaf := neverReads(t)
	a, got, _ := open(t, Config{WriteTimeout: 50 * time.Millisecond})
	for range 3 {
		a.Send(transport.Envelope{To: deaf, Class: transport.RPC, Payload: make([]byte, 16<<20)})
	}
	e := got.event(t)
	require.Equal(t, transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: deaf}, e)
}

// unanswered is a network on which nobody answers. It tells of the first attempt to connect.
type unanswered struct {
	network.Network
	dialing chan struct{}
}

func (u unanswered) Dial(ctx context.Context, _, _ string, _ network.Options) (net.Conn, error) {
	close(u.dialing)
	<-ctx.Done()
	return nil, ctx.Err()
}

// Close does not wait for a machine that does not answer.
func TestCloseWhileDialing(t *testing.T) {
	t.Parallel()
	dialing := make(chan struct{})
	a, _, addr := open(t, Config{DialTimeout: time.Hour, Network: unanswered{network.Or(nil), dialing}})
	a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
	<-dialing
	closed := make(chan error)
	go func() { closed <- a.Close() }()
	select {
	case err := <-closed:
		require.NoError(t, err)
	case <-time.After(20 * time.Second):
		t.Fatal("it waits")
	}
}

// Many senders, many receivers, and connections that break: nothing arrives twice or damaged, nor out of order on one
// connection.
func TestUnderLoad(t *testing.T) {
	t.Parallel()
	const n = 2000
	b, got, addr := open(t, Config{QueueLen: 2 * n})
	for i := range 4 {
		a, gotA, label := open(t, Config{Advertise: transport.Addr(fmt.Sprint("node:", i)), QueueLen: 2 * n})
		go func() {
			for j := range uint32(n) {
				a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: binary.BigEndian.AppendUint32(nil, j)})
			}
		}()
		t.Cleanup(func() {
			for j := range uint32(n) {
				require.Equal(t, j, binary.BigEndian.Uint32(gotA.next(t).Payload), label)
			}
		})
	}
	next := map[transport.Addr]uint32{}
	for range 4 * n {
		e := got.next(t)
		require.Equal(t, next[e.From], binary.BigEndian.Uint32(e.Payload))
		next[e.From]++
		b.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: e.Payload})
	}
}

func pair(b *testing.B) (left *Transport, got *sink, right *Transport) {
	left, _ = New(Config{Listen: "127.0.0.1:0"})
	right, _ = New(Config{Listen: "127.0.0.1:0"})
	left.cfg.Advertise, right.cfg.Advertise = transport.Addr(left.Addr().String()), transport.Addr(right.Addr().String())
	got = newSink()
	left.Start(got)
	b.Cleanup(func() { left.Close(); right.Close() })
	return left, got, right
}

// BenchmarkStream sends frames of 300 bytes one way, with 1024 under way at a time.
func BenchmarkStream(b *testing.B) {
	left, _, right := pair(b)
	got := newSink()
	right.Start(got)
	payload := make([]byte, 300)
	const window = 1024
	b.ReportAllocs()
	b.SetBytes(300)
	sent, received := 0, 0
	for b.Loop() {
		left.Send(transport.Envelope{To: right.cfg.Advertise, Class: transport.Raft, Payload: payload})
		for sent++; sent-received >= window; received++ {
			<-got.got
		}
	}
}

// BenchmarkKilledPeer measures from the end of a leader to the event at its follower.
func BenchmarkKilledPeer(b *testing.B) {
	follower, got, _ := pair(b)
	for b.Loop() {
		b.StopTimer()
		leader, _ := New(Config{Listen: "127.0.0.1:0"})
		leader.cfg.Advertise = transport.Addr(leader.Addr().String())
		heard := newSink()
		leader.Start(heard)
		follower.Send(transport.Envelope{To: leader.cfg.Advertise, Class: transport.Raft, Payload: []byte("x")})
		<-heard.got
		b.StartTimer()
		leader.Close()
		for e := <-got.events; e.Type != transport.Refused || e.Peer != leader.cfg.Advertise; e = <-got.events {
		}
	}
}

func BenchmarkRoundTrip(b *testing.B) {
	left, got, right := pair(b)
	right.Start(echo{right})
	payload := make([]byte, 300)
	b.ReportAllocs()
	for b.Loop() {
		left.Send(transport.Envelope{To: right.cfg.Advertise, Class: transport.RPC, Payload: payload})
		<-got.got
	}
}

type echo struct{ t *Transport }

func (e echo) Deliver(m transport.Envelope) {
	e.t.Send(transport.Envelope{To: m.From, Conn: m.Conn, Class: m.Class, Payload: m.Payload})
}
func (e echo) PeerEvent(transport.Event) {}

// Payloads that a transport reports as unsent have not arrived anywhere, however often the peer comes and goes.
func TestUnsentIsCertain(t *testing.T) {
	t.Parallel()
	a, events, _ := open(t, Config{BackoffMax: time.Millisecond})
	b, got, addr := open(t, Config{})
	arrived, unsent := map[string]bool{}, map[string]bool{}
	collect := func() {
		for {
			select {
			case e := <-got.got:
				arrived[string(e.Payload)] = true
			case e := <-events.events:
				for _, p := range e.Unsent {
					unsent[string(p)] = true
				}
			default:
				return
			}
		}
	}
	sent := 0
	for round := range 40 {
		for range 20 {
			sent++
			a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte(strconv.Itoa(sent))})
		}
		collect()
		require.NoError(t, b.Close())
		for range 20 {
			sent++
			a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte(strconv.Itoa(sent))})
		}
		require.Eventually(t, func() bool { // that it is gone is noticed at least once
			sent++
			a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte(strconv.Itoa(sent))})
			collect()
			return round > 0 || len(unsent) > 0
		}, 20*time.Second, time.Millisecond)
		require.Eventually(t, func() bool {
			again, err := New(Config{Listen: string(addr), Advertise: addr})
			if err == nil {
				b = again
				b.Start(got)
			}
			return err == nil
		}, 20*time.Second, time.Millisecond, "the port is not free again")
	}
	t.Cleanup(func() { b.Close() })
	last := len(arrived)
	require.Eventually(t, func() bool {
		a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("last")})
		collect()
		return len(arrived) > last && arrived["last"]
	}, 20*time.Second, time.Millisecond)
	delete(unsent, "last") // it was sent more than once
	require.NoError(t, a.Close())
	collect()
	for p := range unsent {
		require.False(t, arrived[p], "%s was told not to have been sent, and arrived", p)
	}
	t.Logf("%d sent: %d arrived, %d certainly not sent", sent, len(arrived), len(unsent))
}

func TestAnHTTPServerIsNamed(t *testing.T) {
	t.Parallel()
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		far.Read(make([]byte, 4096))
		io.WriteString(far, "HTTP/1.1 400 Bad Request\r\n\r\n")
		far.Close()
	}()
	require.ErrorIs(t, introduce(near, hello{version: newest}, transport.Credentials{}, time.Minute), errHTTP)
}
