package sockets_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/freeport"
	"concord/transport"
	"concord/transport/sockets"
	"concord/transport/transporttest"
)

var secret = []byte("sixteen or more bytes")

func listen(t *testing.T, c sockets.Config, address string) *sockets.Endpoint {
	t.Helper()
	e, err := c.Listen(address)
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
	return e
}

// holder has a certificate that is its own CA, and trusts that and those of others.
func holder(t *testing.T, name string, trusted ...*tls.Config) *tls.Config {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	c := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}},
		RootCAs: x509.NewCertPool()}
	for _, other := range append(trusted, c) {
		c.RootCAs.AddCert(other.Certificates[0].Leaf)
	}
	return c
}

func TestConformance(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]sockets.Config{
		"plain": {}, "secure with a host name": {Advertise: "localhost:0", Secret: secret, TLS: holder(t, "node")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transporttest.Run(t, transporttest.Suite{
				// The suite sends to closed endpoints, so no other test may get their ports.
				New: func(t *testing.T) transport.Endpoint {
					port, err := freeport.Find()
					require.NoError(t, err)
					return listen(t, c, fmt.Sprint("127.0.0.1:", port))
				},
				Reopen: func(t *testing.T, addr transport.Addr) transport.Endpoint {
					_, port, _ := net.SplitHostPort(string(addr))
					return listen(t, c, "127.0.0.1:"+port)
				},
			})
		})
	}
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	const free = "127.0.0.1:0"
	good := holder(t, "node")
	lax := good.Clone()
	lax.InsecureSkipVerify = true
	for _, c := range []struct {
		config        sockets.Config
		address, want string
	}{
		{sockets.Config{}, "7000", "is not a host and a port"},
		{sockets.Config{}, "127.0.0.1:70000", "is not a host and a port"},
		{sockets.Config{}, ":0", "set Config.Advertise"},
		{sockets.Config{}, "0.0.0.0:0", "set Config.Advertise"},
		{sockets.Config{}, "[::]:0", "set Config.Advertise"},
		{sockets.Config{}, string(listen(t, sockets.Config{}, free).Address()), "choose another address or port"},
		{sockets.Config{Advertise: "node"}, free, `Config.Advertise "node" is not a host and a port`},
		{sockets.Config{Advertise: "0.0.0.0:1"}, free, "is a wildcard"},
		{sockets.Config{Secret: []byte{}}, free, "has 0 bytes"},
		{sockets.Config{TLS: &tls.Config{RootCAs: good.RootCAs}}, free, "has no certificate"},
		{sockets.Config{TLS: &tls.Config{Certificates: good.Certificates}}, free, "has no RootCAs"},
		{sockets.Config{TLS: lax}, free, "always mutual"},
	} {
		_, err := c.config.Listen(c.address)
		require.ErrorContains(t, err, c.want)
	}
}

// heard has what an endpoint receives, and its log.
type heard chan string

func (h heard) Deliver(e transport.Envelope) { h <- string(e.Payload) }
func (h heard) PeerEvent(transport.Event)    {}

func (h heard) Write(line []byte) (int, error) {
	h <- string(line)
	return len(line), nil
}

// A stranger gets nothing through, not even a datagram, and is sent nothing. A member is served meanwhile.
func TestStrangers(t *testing.T) {
	t.Parallel()
	member, other := holder(t, "node"), holder(t, "other")
	named, misnamed := holder(t, "node", other), other.Clone()
	named.ServerName = "node"
	misnamed.RootCAs = named.RootCAs
	for name, c := range map[string]struct{ member, stranger sockets.Config }{
		"no secret":      {sockets.Config{Secret: secret}, sockets.Config{}},
		"another secret": {sockets.Config{Secret: secret}, sockets.Config{Secret: []byte("another one of these")}},
		"no TLS":         {sockets.Config{TLS: member}, sockets.Config{}},
		"another CA":     {sockets.Config{TLS: member}, sockets.Config{TLS: holder(t, "node", member)}},
		"another name":   {sockets.Config{TLS: named}, sockets.Config{TLS: misnamed}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := func(c sockets.Config) (*sockets.Endpoint, heard) {
				h := make(heard, 100)
				c.Log = slog.New(slog.NewTextHandler(h, nil))
				e := listen(t, c, "127.0.0.1:0")
				e.Start(h)
				return e, h
			}
			a, atA := start(c.member)
			b, _ := start(c.member)
			stranger, atStranger := start(c.stranger)
			for _, class := range []transport.Class{transport.Gossip, transport.Raft} {
				stranger.Send(transport.Envelope{To: a.Address(), Class: class, Payload: []byte("forged")})
			}
			require.Contains(t, <-atA, "level=WARN")
			a.Send(transport.Envelope{To: stranger.Address(), Class: transport.Gossip, Payload: []byte("private")})
			b.Send(transport.Envelope{To: a.Address(), Class: transport.Gossip, Payload: []byte("genuine")})
			for genuine, refused := false, false; !genuine || !refused; {
				line := <-atA
				require.NotEqual(t, "forged", line)
				genuine, refused = genuine || line == "genuine", refused || strings.Contains(line, "cannot connect")
			}
			for len(atStranger) > 0 {
				require.NotEqual(t, "private", <-atStranger)
			}
		})
	}
}
