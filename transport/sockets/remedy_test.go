package sockets_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport"
	"concord/transport/sockets"
)

// issue signs a certificate with a CA. Without one, the certificate signs itself.
func issue(t *testing.T, template x509.Certificate, ca *tls.Certificate) *tls.Certificate {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	if ca == nil {
		ca = &tls.Certificate{Leaf: &template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, ca.Leaf, public, ca.PrivateKey)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func newCA(t *testing.T, name string) *tls.Certificate {
	return issue(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotAfter: time.Now().Add(time.Hour)}, nil)
}

func trusting(own *tls.Certificate, name string, cas ...*tls.Certificate) *tls.Config {
	c := &tls.Config{Certificates: []tls.Certificate{*own}, RootCAs: x509.NewCertPool(), ServerName: name}
	for _, ca := range cas {
		c.RootCAs.AddCert(ca.Leaf)
	}
	return c
}

// talk sends from one new endpoint to another, until each has heard its text: in its log, or as a message.
func talk(t *testing.T, from, to *tls.Config, atSender, atReceiver string) {
	t.Helper()
	start := func(c *tls.Config) (*sockets.Endpoint, heard) {
		h := make(heard, 1000)
		e := listen(t, sockets.Config{TLS: c, Log: slog.New(slog.NewTextHandler(h, nil))}, "127.0.0.1:0")
		e.Start(h)
		return e, h
	}
	sender, first := start(from)
	receiver, second := start(to)
	await(t, sender, receiver, first, atSender)
	await(t, sender, receiver, second, atReceiver)
}

// await keeps sending, as a protocol does, because the reset of a connection may overtake its TLS alert.
func await(t *testing.T, sender, receiver *sockets.Endpoint, h heard, text string) {
	t.Helper()
	var all string
	for timeout := time.After(30 * time.Second); !strings.Contains(all, text); {
		sender.Send(transport.Envelope{To: receiver.Address(), Class: transport.RPC, Payload: []byte("delivered")})
		select {
		case line := <-h:
			all += line
		case <-time.After(time.Second):
		case <-timeout:
			t.Fatalf("%q is not in %q", text, all)
		}
	}
}

func TestBothSidesNameTheFlawOfACertificate(t *testing.T) {
	t.Parallel()
	ca, otherCA := newCA(t, "ours"), newCA(t, "other")
	server, client := x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	signed := func(ca *tls.Certificate, name string, lasts time.Duration, usages ...x509.ExtKeyUsage) *tls.Certificate {
		return issue(t, x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(lasts), ExtKeyUsage: usages}, ca)
	}
	good, foreign := signed(ca, "node", time.Hour, server, client), signed(otherCA, "node", time.Hour)
	expired, misnamed := signed(ca, "node", -time.Hour), signed(ca, "other", time.Hour)
	for name, c := range map[string]struct {
		flawed         *tls.Certificate
		serverName     string
		dials, accepts bool // when the flaw shows
		want           string
	}{
		"no clientAuth": {signed(ca, "node", time.Hour, server), "", true, false,
			"lacks the extended key usage clientAuth: issue it with both"},
		"no serverAuth": {signed(ca, "node", time.Hour, client), "", false, true,
			"lacks the extended key usage serverAuth: issue it with both"},
		"expired":      {expired, "", true, true, "or its CA has expired, or is not valid yet: renew it"},
		"another CA":   {foreign, "", true, true, "is not signed by a trusted CA: issue it from the CA"},
		"another name": {misnamed, "node", true, true, "lacks the name in Config.TLS.ServerName: issue it with"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flawed, sound := trusting(c.flawed, c.serverName, ca), trusting(good, c.serverName, ca)
			own, theirs := "this endpoint's certificate "+c.want, "the peer's certificate "+c.want
			if c.dials {
				talk(t, flawed, sound, own, theirs)
			}
			if c.accepts {
				talk(t, sound, flawed, theirs, own)
			}
		})
	}
	t.Run("only the peer knows the flaw", func(t *testing.T) {
		talk(t, trusting(foreign, "", ca, otherCA), trusting(good, "", ca), "look for the cause in its log", "trusted CA")
	})
	t.Run("the remedies", func(t *testing.T) {
		talk(t, trusting(good, "node", ca), trusting(good, "node", ca), "", "delivered")
		talk(t, trusting(foreign, "", ca, otherCA), trusting(good, "", ca, otherCA), "", "delivered")
		talk(t, trusting(misnamed, "", ca), trusting(good, "", ca), "", "delivered")
		earlier := trusting(expired, "", ca)
		earlier.Time = func() time.Time { return time.Now().Add(-2 * time.Hour) }
		talk(t, earlier, earlier, "", "delivered")
	})
}

// This test is not parallel, because it takes the output of the default logger.
func TestNilLogIsTheDefaultLogger(t *testing.T) {
	logged, received := make(heard, 100), make(heard, 100)
	defer log.SetOutput(log.Writer())
	log.SetOutput(logged)
	start := func(c *tls.Config) *sockets.Endpoint {
		e := listen(t, sockets.Config{TLS: c}, "127.0.0.1:0")
		e.Start(received)
		return e
	}
	member := holder(t, "node")
	a, b := start(member), start(member)
	check, err := net.Dial("tcp", string(b.Address()))
	require.NoError(t, err)
	require.NoError(t, check.Close())
	await(t, a, b, received, "delivered")
	require.NoError(t, b.Close())
	a.Send(transport.Envelope{To: b.Address(), Class: transport.RPC})
	require.NoError(t, a.Close())
	require.Empty(t, logged, "a check of the port and a shutdown are no problems")

	await(t, start(member), start(holder(t, "stranger")), logged, "the peer's certificate is not signed by a trusted CA")
}
