package sidecar

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// Both kinds of proxy pass the tests of gateways in agent/mesh/envoy. Here is what only the built-in one does.

// A terminating gateway ends the connections that its state no longer allows, and no others.
func TestTerminatingGatewayCloses(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	app, err := net.ResolveTCPAddr("tcp", echo(t))
	require.NoError(t, err)
	outside := func(name string) *state.Outside {
		return &state.Outside{Link: &catalog.GatewayService{}, Leaf: w.leaf(name), Access: state.Access{DefaultAllow: true},
			Served: state.Served{Name: name, Protocol: "tcp", Endpoints: map[string][]state.Endpoint{
				"": {{Address: "127.0.0.1", Port: app.Port, Healthy: true}}}}}
	}
	g := w.sidecar("exit", app.String(), "tcp")
	g.Registration.Kind, g.Leaf = catalog.KindTerminatingGateway, nil
	with := func(all ...*state.Outside) *state.Proxy {
		next := *g
		next.Terminating = &state.Terminating{Services: all}
		return &next
	}
	bank, shop := outside("bank"), outside("shop")
	gateway, web := w.run(with(bank, shop)), w.sidecar("web", app.String(), "tcp")
	_, toBank := calls(w, web, "tcp", "bank", g)
	_, toShop := calls(w, web, "tcp", "shop", g)
	w.run(web)
	open := func(at string) net.Conn {
		c := dialTest(t, at)
		_, err := says(c, "hello")
		require.NoError(t, err)
		return c
	}
	other := open(toShop)

	denied, unread := *bank, *bank
	denied.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Action: "deny"}}}
	unread.Link = &catalog.GatewayService{CAFile: filepath.Join(t.TempDir(), "missing")}
	for _, c := range []struct {
		next *state.Proxy
		says string
	}{{with(&denied, shop), ""}, {with(shop), ""}, {with(&unread, shop), `does not route to "bank": CAFile: open`}} {
		require.NoError(t, gateway.Set(with(bank, shop)))
		standing := open(toBank)
		if err := gateway.Set(c.next); c.says == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.says)
		}
		_, err = io.ReadAll(standing)
		require.Error(t, err)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		require.True(t, refused(toBank))
	}
	_, err = says(other, "still there")
	require.NoError(t, err)

	extended := with(shop)
	extended.Registration.Config.EnvoyExtensions = []map[string]any{{"Name": "builtin/lua"}}
	require.NoError(t, gateway.Set(extended), "the extension is for sidecars")
	open(toShop)
	extended.Registration.Config.EnvoyExtensions = []map[string]any{{"Name": "builtin/ext-authz",
		"Arguments": map[string]any{"proxy_type": "terminating-gateway"}}}
	require.ErrorContains(t, gateway.Set(extended), "only Envoy can run its extension builtin/ext-authz")
	require.True(t, refused(toShop))
}

// New files count without a restart, and broken ones do no harm.
func TestFilesAreReadAgain(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t, domain), t.TempDir()
	cert, key, first, second := filepath.Join(dir, "cert"), filepath.Join(dir, "key"), w.leaf("a"), w.leaf("b")
	write := func(path, text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o600)) }
	write(cert, first.CertPEM)
	write(key, first.PrivateKeyPEM)
	files, err := readFiles(New(nil), keyPair, cert, key)
	require.NoError(t, err)
	later := func() string {
		files.looked = time.Now().Add(-lookEvery)
		return files.get().Leaf.Subject.CommonName
	}
	write(cert, second.CertPEM)
	require.Equal(t, "a", later(), "the key does not fit yet")
	write(key, second.PrivateKeyPEM)
	require.Equal(t, "b", later())
}
