//go:build system && linux

package e2e

import (
	"fmt"
	"net"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// TestServerAloneDeniesNothing starts only one server of a cluster again. Its state may lack names that are in its log,
// and there is no leader to ask. It must not answer that such a name does not exist.
func TestServerAloneDeniesNothing(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t)
	server := c.Servers[0]
	c.Client.Must("PUT", "/v1/catalog/register", map[string]any{"Node": "a", "Address": "10.0.0.1", "Service": map[string]any{"Service": "web", "Port": 80}})
	answered := func() bool { return len(server.Lookup("web.service.consul.", dns.TypeA).Answer) == 1 }
	testcluster.Eventually(t, "the server has the service", func() string { return map[bool]string{false: "no answer"}[answered()] })
	for _, p := range c.All() {
		p.Kill()
	}
	server.Start()
	testcluster.Eventually(t, "the server listens", func() string {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", server.DNS))
		if err != nil {
			return err.Error()
		}
		conn.Close()
		return ""
	})
	for _, name := range []string{"web.service.consul.", "a.node.consul.", "1.0.0.10.in-addr.arpa."} {
		r := server.Lookup(name, dns.TypeANY)
		require.NotEqual(t, dns.RcodeNameError, r.Rcode, name)
		require.Equal(t, r.Rcode == dns.RcodeSuccess, len(r.Answer) == 1, name)
	}
}
