package stream

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/internal/test/cost"
	"concord/transport"
	"concord/transport/certs"
)

// issuer makes certificates of one authority.
func issuer(t testing.TB) func(name string, change func(*certs.Settings)) *certs.Store {
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		return path
	}
	a, root, err := ca.New(ca.Root{Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	roots := write("ca.pem", root.Cert)
	return func(name string, change func(*certs.Settings)) *certs.Store {
		p, err := a.Issue(ca.Leaf{DNS: []string{name + ".dc1.consul"}, Server: true, Client: true, Valid: ca.Day}, time.Now())
		require.NoError(t, err)
		s := certs.Settings{CAFile: roots, CertFile: write(name, p.Cert), KeyFile: write(name+".key", p.Key)}
		change(&s)
		store, err := certs.Open(certs.Config{Datacenter: "dc1", Domain: "consul", RPC: s})
		require.NoError(t, err)
		return store
	}
}

func (l *lines) has(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(l.String(), text) }, 20*time.Second, time.Millisecond,
		text)
}

func logged(l *lines) hclog.Logger { return hclog.New(&hclog.LoggerOptions{Output: l}) }

// One port serves plain connections and TLS until verify_incoming is on, so that a cluster can change server by server.
// Both sides say why a connection is refused.
func TestWhoIsServedAtOnePort(t *testing.T) {
	t.Parallel()
	own, foreign := issuer(t), issuer(t)
	nothing := func(*certs.Settings) {}
	out := func(s *certs.Settings) { s.VerifyOutgoing = true }
	in := func(s *certs.Settings) { s.VerifyIncoming = true }
	named := func(s *certs.Settings) { s.VerifyIncoming, s.VerifyServerHostname = true, true }
	without, err := certs.Open(certs.Config{})
	require.NoError(t, err)
	for _, c := range []struct {
		name           string
		server, client Encryption
		class          transport.Class
		atServer       string // in its log; empty: the message arrives
		atClient       string
	}{
		{"plain", own("server", nothing), without, transport.RPC, "", ""},
		{"tls", own("server", nothing), own("client", out), transport.RPC, "", ""},
		{"plain, refused", own("server", in), without, transport.RPC,
			"Non-TLS connection attempted with VerifyIncoming set: conn=from=127.0.0.1:", "the remote agent requires TLS"},
		{"tls, required", own("server", in), own("client", out), transport.RPC, "", ""},
		{"tls at a server without it", without, own("client", out), transport.RPC,
			"TLS connection attempted, server not configured for TLS",
			"internal error"},
		{"another authority", own("server", in), foreign("server", out), transport.RPC, "bad certificate", "unknown authority"},
		{"no certificate", own("server", in), own("client", func(s *certs.Settings) {
			s.VerifyOutgoing, s.CertFile, s.KeyFile = true, "", ""
		}), transport.RPC, "didn't provide a certificate", "certificate required"},
		{"raft of a server", own("server", named), own("server", out), transport.Raft, "", ""},
		{"raft of a client agent", own("server", named), own("client", out), transport.Raft, "only servers may send this",
			"accepts this from servers only"},
		{"requests of a client agent", own("server", named), own("client", out), transport.RPC, "", ""},
	} {
		atServer, atClient := &lines{}, &lines{}
		_, got, addr := open(t, Config{TLS: c.server, Log: logged(atServer)})
		tr, answers, _ := open(t, Config{TLS: c.client, Log: logged(atClient)})
		large := bytes.Repeat([]byte("x"), 1<<20)
		tr.Send(transport.Envelope{To: addr, Class: c.class, Payload: large})
		if c.atServer != "" {
			require.Equal(t, transport.Unreachable, answers.event(t).Type, c.name)
			atServer.has(t, c.atServer)
			atClient.has(t, c.atClient)
			if strings.Contains(c.atServer, "certificate") { // or it never got that far
				<-c.client.(*certs.Store).Doubts()
			}
			require.Empty(t, got.got, c.name)
			continue
		}
		e := got.next(t)
		require.Equal(t, large, e.Payload, c.name)
	}
}

// Whatever a stranger sends or does not send, the server closes the connection soon.
func TestStrangersBeforeTheHandshake(t *testing.T) {
	t.Parallel()
	own := issuer(t)
	s, _, addr := open(t, Config{TLS: own("server", func(s *certs.Settings) { s.VerifyIncoming = true }),
		HelloTimeout: 100 * time.Millisecond})
	for _, said := range []string{"", "\x16", "\x16\x03\x01\xff\xff", "GET / HTTP/1.1\r\n\r\n", "\x00", magic} {
		c, err := net.Dial("tcp", string(addr))
		require.NoError(t, err)
		_, err = c.Write([]byte(said))
		require.NoError(t, err)
		require.NoError(t, c.SetDeadline(time.Now().Add(20*time.Second)))
		_, err = io.ReadAll(c)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "%q", said)
		require.NoError(t, c.Close())
	}
	require.Eventually(t, func() bool { return s.Stats().Conns == 0 }, 20*time.Second, time.Millisecond)
	// TLS within TLS is no hello. The outer handshake has to succeed, so it must not race a short timeout.
	_, _, addr = open(t, Config{TLS: own("server", func(s *certs.Settings) { s.VerifyIncoming = true })})
	c, err := tls.Dial("tcp", string(addr), own("client",
		func(s *certs.Settings) { s.VerifyOutgoing = true }).Outgoing(""))
	require.NoError(t, err)
	require.Error(t, tls.Client(c, &tls.Config{InsecureSkipVerify: true}).Handshake())
	require.NoError(t, c.NetConn().Close()) // an alert cannot be sent if the server has closed first
}

// Answers come back over TLS, too, with the proof of the gossip key inside.
func TestMessagesGoBothWaysOverTLS(t *testing.T) {
	t.Parallel()
	own := issuer(t)
	both := func(s *certs.Settings) { s.VerifyIncoming, s.VerifyServerHostname = true, true }
	a, gotA, addrA := open(t, Config{TLS: own("server", both),
		Credentials: func() transport.Credentials { return secrets(true, 1) }})
	b, gotB, addrB := open(t, Config{TLS: own("server", both),
		Credentials: func() transport.Credentials { return secrets(true, 1) }})
	a.Send(transport.Envelope{To: addrB, Class: transport.RPC, Payload: []byte("ask")})
	asked := gotB.next(t)
	require.Equal(t, addrA, asked.From)
	b.Send(transport.Envelope{To: asked.From, Conn: asked.Conn, Class: transport.RPC, Payload: []byte("answer")})
	require.Equal(t, "answer", string(gotA.next(t).Payload))
	// A server of another datacenter has another name in its certificate.
	a.Send(transport.Envelope{To: addrB, Datacenter: "dc2", Class: transport.RPC, Payload: []byte("ask")})
	require.Equal(t, transport.Unreachable, gotA.event(t).Type)
}

// said is a connection over which a stranger has said something, and hears nothing.
type said struct {
	net.Conn
	from *bytes.Reader
}

func (s *said) Read(p []byte) (int, error)  { return s.from.Read(p) }
func (s *said) Write(p []byte) (int, error) { return len(p), nil }

// Whatever a stranger says first, at a port that takes both or only TLS, costs little and opens no connection.
func FuzzFirstBytes(f *testing.F) {
	own := issuer(f)
	f.Add([]byte("\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00"))
	f.Add([]byte("\x16\x03\x01\xff\xff"))
	h := greeting(transport.Raft, "a", "b")
	f.Add(h.append(nil))
	var servers []*Transport
	for _, required := range []bool{false, true} {
		s, err := New(Config{TLS: own("server", func(s *certs.Settings) { s.VerifyIncoming = required }),
			Credentials: func() transport.Credentials { return secrets(true, 1) }})
		require.NoError(f, err)
		servers = append(servers, s)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, s := range servers {
			cost.Below(t, func() {
				_, err := s.meet(&conn{Conn: &said{from: bytes.NewReader(text)}})
				require.Error(t, err)
			})
		}
	})
}
