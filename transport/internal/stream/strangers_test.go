package stream

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/transport"
)

// stranger is a connection that claims an address.
func stranger(t *testing.T, to transport.Addr, class transport.Class, from transport.Addr) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", string(to))
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	require.NoError(t, introduce(c, greeting(class, from, to), transport.Credentials{}, time.Minute))
	return c
}

// ended waits until the other side has closed a connection.
func ended(t *testing.T, c net.Conn) {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(20 * time.Second))
	_, err := io.Copy(io.Discard, c)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection stays open")
}

// A stranger that claims to be a peer gets nothing that is meant for that peer, neither before nor after the two have
// met.
func TestAForgedHelloReplacesNothing(t *testing.T) {
	t.Parallel()
	a, _, addrA := open(t, Config{})
	_, gotB, addrB := open(t, Config{})
	for round := range 3 {
		var forged []net.Conn
		for range 20 {
			for _, class := range []transport.Class{transport.Raft, transport.RPC, transport.GossipStream} {
				forged = append(forged, stranger(t, addrA, class, addrB))
			}
		}
		for _, class := range []transport.Class{transport.Raft, transport.RPC, transport.GossipStream} {
			a.Send(transport.Envelope{To: addrB, Class: class, Payload: []byte{byte(round)}})
			require.Equal(t, []byte{byte(round)}, gotB.next(t).Payload)
		}
		for _, c := range forged {
			c.SetReadDeadline(time.Now().Add(time.Millisecond))
			n, _ := c.Read(make([]byte, 1))
			require.Zero(t, n, "a stranger got what was meant for another one")
			c.Close()
		}
	}
	require.EqualValues(t, 3, a.Stats().Dials)
}

// When there are too many connections, unused ones are closed first, and one in use stays.
func TestConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]Config{"of an address": {MaxConnsPerIP: 8}, "of all": {MaxConns: 8}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tr, got, addr := open(t, cfg)
			busy, heard, _ := open(t, Config{})
			ask := func() {
				busy.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
				e := got.next(t)
				tr.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: []byte("y")})
				heard.next(t)
			}
			ask()
			var silent []net.Conn
			for i := range 40 {
				if i%2 == 0 {
					c, err := net.Dial("tcp", string(addr))
					require.NoError(t, err)
					defer c.Close()
					silent = append(silent, c)
				} else {
					silent = append(silent, stranger(t, addr, transport.Raft, "127.0.0.1:1"))
				}
				require.LessOrEqual(t, tr.Stats().Inbound, 8)
			}
			ask()
			require.EqualValues(t, 1, busy.Stats().Dials)
			for _, c := range silent[:32] {
				ended(t, c)
			}
		})
	}
}

// When all connections are in use, a new one is refused.
func TestConnectionsInUseStay(t *testing.T) {
	t.Parallel()
	tr, got, addr := open(t, Config{MaxConnsPerIP: 2, HelloTimeout: time.Hour})
	for range 2 {
		c := stranger(t, addr, transport.RPC, "node:1")
		require.NoError(t, writeFrames(c, [][]byte{[]byte("x")}, time.Minute))
		got.next(t)
	}
	c, err := net.Dial("tcp", string(addr))
	require.NoError(t, err)
	defer c.Close()
	ended(t, c)
	require.EqualValues(t, 1, tr.Stats().Rejected)
}

// A stranger that connects and then says nothing is disconnected.
func TestSilenceAfterTheHello(t *testing.T) {
	t.Parallel()
	_, _, addr := open(t, Config{HelloTimeout: 2 * time.Second, IdleTimeout: time.Hour})
	ended(t, stranger(t, addr, transport.Raft, "127.0.0.1:1"))
}

// Answers that nobody reads, and frames that do not end, take a bounded part of the memory. Meanwhile others get
// answers.
func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	const limit, large = 16 << 20, 4 << 20
	tr, got, addr := open(t, Config{MaxHeld: limit, WriteTimeout: time.Hour, FrameTimeout: time.Hour})
	for i := range 20 {
		c := stranger(t, addr, transport.RPC, "node:1")
		if i%2 == 0 {
			c.Write(append([]byte{0, 0x80, 0, 0}, make([]byte, large)...)) // it fails if the connection was closed meanwhile
			continue
		}
		require.NoError(t, writeFrames(c, [][]byte{[]byte("x")}, time.Minute))
		e := got.next(t)
		for range 4 {
			tr.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: make([]byte, large)})
		}
	}
	require.Eventually(t, func() bool { return tr.held.Load() <= limit }, 20*time.Second, time.Millisecond)
	asker, heard, _ := open(t, Config{})
	asker.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
	e := got.next(t)
	tr.Send(transport.Envelope{To: e.From, Conn: e.Conn, Class: transport.RPC, Payload: make([]byte, large)})
	require.Len(t, heard.next(t).Payload, large)
}

// The asker must not wait for an answer that cannot come any more. It learns of it when the connection ends, even if
// nothing broke.
func TestAQuestionOverAClosedConnection(t *testing.T) {
	t.Parallel()
	a, gotA, _ := open(t, Config{})
	_, gotB, addrB := open(t, Config{IdleTimeout: 50 * time.Millisecond})
	a.Send(transport.Envelope{To: addrB, Class: transport.RPC, Payload: []byte("a question that takes long")})
	gotB.next(t)
	require.Equal(t, transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: addrB}, gotA.event(t))
}

func secrets(required bool, fill ...byte) transport.Credentials {
	c := transport.Credentials{Required: required}
	for _, b := range fill {
		c.Secrets = append(c.Secrets, transport.Secret(bytes.Repeat([]byte{b}, 32)))
	}
	return c
}

// TestCredentials: one secret that both have is enough. It is needed if either side requires it.
func TestCredentials(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dials, accepts transport.Credentials
		err            error
	}{
		"none":                        {secrets(false), secrets(false), nil},
		"the same":                    {secrets(true, 1), secrets(true, 1), nil},
		"a rotation begins":           {secrets(true, 1), secrets(true, 1, 2), nil},
		"a rotation goes on":          {secrets(true, 2, 1), secrets(true, 1, 2), nil},
		"a rotation ends":             {secrets(true, 2), secrets(true, 2, 1), nil},
		"others":                      {secrets(true, 1), secrets(true, 2), errRefused},
		"only the other side":         {secrets(false), secrets(true, 1), errRefused},
		"only this side":              {secrets(true, 1), secrets(false), errNoSecret},
		"rolled in, asked by new":     {secrets(false, 1), secrets(false), nil},
		"rolled in, asked by old":     {secrets(false), secrets(false, 1), nil},
		"rolled in, others before it": {secrets(false, 1), secrets(true, 1), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log lines
			a, gotA, _ := open(t, Config{Credentials: func() transport.Credentials { return c.dials }, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
			_, gotB, addr := open(t, Config{Credentials: func() transport.Credentials { return c.accepts }})
			a.Send(transport.Envelope{To: addr, Class: transport.Raft, Payload: []byte("x")})
			if c.err == nil {
				require.Equal(t, "x", string(gotB.next(t).Payload))
				require.NoError(t, a.Probe(addr, transport.Raft))
				return
			}
			require.Equal(t, [][]byte{[]byte("x")}, gotA.event(t).Unsent)
			require.Contains(t, log.String(), c.err.Error())
			require.ErrorIs(t, a.Probe(addr, transport.Raft), ErrSecret)
			require.Empty(t, gotB.got)
		})
	}
}

// lines is a log that can be read while it is written.
type lines struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// A connection outlives the secret that it was opened with.
func TestRotationUnderAConnection(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	now := secrets(true, 1)
	current := func() transport.Credentials { mu.Lock(); defer mu.Unlock(); return now }
	a, _, _ := open(t, Config{Credentials: current})
	_, got, addr := open(t, Config{Credentials: current})
	for _, next := range []transport.Credentials{secrets(true, 1, 2), secrets(true, 2, 1), secrets(true, 2)} {
		a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
		got.next(t)
		mu.Lock()
		now = next
		mu.Unlock()
	}
	require.EqualValues(t, 1, a.Stats().Dials)
}

// conversation introduces two sides to each other. A stranger in between may change their messages. It returns how it
// ended for each side.
func conversation(patience time.Duration, change func(from string, p []byte) []byte) (dialling, accepting error) {
	near, middle := net.Pipe()
	other, far := net.Pipe()
	var mu sync.Mutex // one of them speaks at a time
	var relays sync.WaitGroup
	relay := func(from string, src, dst net.Conn) {
		buf := make([]byte, 4096)
		for {
			n, err := src.Read(buf)
			if err != nil {
				dst.Close()
				return
			}
			mu.Lock()
			p := change(from, slices.Clone(buf[:n]))
			mu.Unlock()
			dst.Write(p)
		}
	}
	relays.Go(func() { relay("dialled", middle, other) })
	relays.Go(func() { relay("accepted", other, middle) })
	done := make(chan error, 1)
	go func() {
		far.SetDeadline(time.Now().Add(patience))
		_, err := receive(far, []transport.Addr{"b"}, secrets(true, 1), nil)
		far.Close()
		done <- err
	}()
	dialling = introduce(near, greeting(transport.Raft, "a", "b"), secrets(true, 1), patience)
	if dialling != nil {
		near.Close()
	}
	accepting = <-done
	near.Close()
	relays.Wait()
	return dialling, accepting
}

// A message that was changed on its way, or recorded from an earlier introduction, proves nothing.
func TestProofsAreForOneConnection(t *testing.T) {
	t.Parallel()
	said := map[string][][]byte{}
	dialling, accepting := conversation(time.Minute, func(from string, p []byte) []byte {
		said[from] = append(said[from], p)
		return p
	})
	require.NoError(t, dialling)
	require.NoError(t, accepting)
	for from, all := range said {
		for i, old := range all {
			n := 0
			dialling, accepting := conversation(20*time.Millisecond, func(who string, p []byte) []byte {
				if who == from {
					if n++; n == i+1 {
						return old
					}
				}
				return p
			})
			require.True(t, dialling != nil || accepting != nil, "%s, part %d of an earlier introduction is taken", from, i)
			require.Error(t, accepting)
			for bit := 0; bit < len(old)*8; bit += 5 {
				n = 0
				dialling, accepting := conversation(20*time.Millisecond, func(who string, p []byte) []byte {
					if who == from {
						if n++; n == i+1 {
							p[bit/8] ^= 1 << (bit % 8)
						}
					}
					return p
				})
				require.True(t, dialling != nil || accepting != nil, "%s, part %d, bit %d", from, i, bit)
			}
		}
	}
}

// A node that dialled the wrong node learns that, and so does one that speaks another version.
func TestRefusals(t *testing.T) {
	t.Parallel()
	_, _, addr := open(t, Config{Names: []transport.Addr{"10.0.0.1:8300"}, HelloTimeout: 2 * time.Second})
	c, err := net.Dial("tcp", string(addr))
	require.NoError(t, err)
	defer c.Close()
	require.ErrorIs(t, introduce(c, greeting(transport.Raft, "a", addr), transport.Credentials{}, time.Minute), errAddress)

	c, err = net.Dial("tcp", string(addr))
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Write([]byte(magic + "\x07 something newer"))
	require.NoError(t, err)
	a := make([]byte, answerSize)
	_, err = io.ReadFull(c, a)
	require.NoError(t, err)
	require.Equal(t, magic+"\x03\x02", string(a[:secretAt]), "a newer release learns what this one speaks")
	ended(t, c)

	l, err := net.Listen("tcp", "127.0.0.1:0") // an older release closes the connection, a newer one says what it speaks
	require.NoError(t, err)
	defer l.Close()
	go func() {
		for i := 0; ; i++ {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Read(make([]byte, 4096))
			if i > 0 {
				c.Write(append([]byte(magic+"\x04"), make([]byte, answerSize)...))
			}
			c.Close()
		}
	}()
	for _, want := range []error{errNoAnswer, errVersion(4)} {
		c, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		defer c.Close()
		require.ErrorIs(t, introduce(c, greeting(transport.Raft, "a", "b"), transport.Credentials{}, time.Minute), want)
	}
}

// greeting is the hello of this release.
func greeting(class transport.Class, from, to transport.Addr) hello {
	return hello{version: newest, class: class, from: from, to: to}
}

// A side that speaks newer versions, too, is refused once, and then speaks ours.
func TestVersionInCommon(t *testing.T) {
	t.Parallel()
	_, _, addr := open(t, Config{})
	tr, _, _ := open(t, Config{})
	c, err := newPeer(tr, key{addr: addr, class: transport.RPC}).connect(newest + 1)
	require.NoError(t, err)
	tr.drop(c)
}

// An old release takes answers for malformed frames, and dials again at once. So it gets no answer, and its connection
// stays open.
func TestOldReleasesAreHeld(t *testing.T) {
	t.Parallel()
	const hold = 300 * time.Millisecond
	_, _, addr := open(t, Config{HelloTimeout: hold})
	began := time.Now()
	c, err := net.Dial("tcp", string(addr))
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Write([]byte(magic + "\x01 something older"))
	require.NoError(t, err)
	c.SetReadDeadline(began.Add(time.Minute))
	answer, err := io.ReadAll(c)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Empty(t, answer)
	require.GreaterOrEqual(t, time.Since(began), hold)
}
