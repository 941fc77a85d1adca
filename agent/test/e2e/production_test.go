//go:build system && linux

package e2e

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/catalog"
)

// TestProduction checks that the fixture is as closed as it says, and that an application works in it.
func TestProduction(t *testing.T) {
	t.Parallel()
	p := testcluster.StartProduction(t, testcluster.ProductionOptions{})
	app := p.Secondary.Client
	app.Must("PUT", "/v1/kv/app/a", "v")
	app.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": "web", "Port": 80})
	p.Primary.Client.As("").WaitFor(t, "web", "/v1/catalog/service/web?dc=dc2", 1)
	found := testcluster.Get[[]struct{ Address string }](p.Primary.Client.As(""), "/v1/catalog/service/web?dc=dc2")
	require.Equal(t, "127.2.1.100", found[0].Address, "the WAN address")
	for path, as := range map[string]*testcluster.Agent{"other": app, "app/a": app.As(""), "app/a?dc=dc1": app} {
		status, _, _, err := as.Try("PUT", "/v1/kv/"+path, "v")
		require.NoError(t, err)
		require.Equal(t, 403, status, path)
	}

	// A wider token would hide what an agent wrongly reads with its own.
	for _, d := range p.Datacenters() {
		for _, a := range d.All() {
			own := testcluster.Get[catalog.Grants](a.As(testcluster.FixedID(a.Name)), "/v1/acl/token/self")
			require.Equal(t, catalog.Grants{NodeIdentities: []catalog.NodeIdentity{{NodeName: a.Name, Datacenter: d.Name}}}, own)
		}
	}
	app.Must("PUT", "/v1/agent/check/register",
		map[string]any{"Name": "alias", "ServiceID": "web", "AliasNode": p.Secondary.Servers[0].Name})
	app.WaitFor(t, "the alias", "/v1/health/checks/web?filter=Status==passing", 1)

	reaches := func(source, address string) (presented bool) {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}, Timeout: testcluster.Patience}
		c, err := tls.DialWithDialer(dialer, "tcp", address, &tls.Config{InsecureSkipVerify: true,
			VerifyConnection: func(tls.ConnectionState) error { presented = true; return nil }})
		if err == nil {
			c.Close()
		}
		return presented
	}
	lan := p.Primary.Servers[0].RPCAddr()
	require.True(t, reaches(p.Primary.Client.Host, lan))
	require.False(t, reaches(p.Secondary.Client.Host, lan))
}
