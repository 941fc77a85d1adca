package daemon

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/recovery"
	"concord/gossip"
)

// A server that finds peers.json at its start takes the servers named there, once.
func TestPeersFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	leads := func(a *Agent) {
		require.Eventually(t, func() bool {
			leader, err := leaderOf(t, a)
			return err == nil && leader == fmt.Sprint("127.0.0.1:", a.cfg.ServerPort)
		}, soon, 10*time.Millisecond)
	}
	first := start(t, "own", func(c *Config) { c.DataDir, c.Node.Server, c.Node.Bootstrap = dir, true, true })
	leads(first)
	require.NoError(t, first.Close())

	file := recovery.FilesIn(dir).PeersFile()
	at := port(t)
	peers := fmt.Appendf(nil, `[{"id": %q, "address": "127.0.0.1:%d"}]`, first.id, at)
	require.NoError(t, os.WriteFile(file, peers, 0o600))
	again := start(t, "own", func(c *Config) { c.DataDir, c.Node.Server, c.ServerPort = dir, true, at })
	require.NoFileExists(t, file)
	leads(again)
}

// The HTTP API answers where the agent says. An agent without its port does not start.
func TestHTTPDoor(t *testing.T) {
	t.Parallel()
	a := start(t, "own", func(c *Config) { c.HTTPAddrs, c.DNSAddrs = []string{"127.0.0.1:0"}, []string{"127.0.0.1:0"} })
	require.NotNil(t, a.DNSAddr())
	resp, err := http.Get("http://" + a.HTTPAddr().String() + "/v1/agent/self")
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode)
	closed := start(t, "closed", func(*Config) {})
	require.Nil(t, closed.HTTPAddr())
	require.Nil(t, closed.DNSAddr())

	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := Config{Bind: loopback, Advertise: loopback, BindLAN: loopback, SerfPort: port(t), SerfWANPort: -1,
		Log: hclog.NewNullLogger(), HTTPAddrs: []string{a.HTTPAddr().String()}}
	cfg.Node.Name = "late"
	_, err = Start(cfg)
	require.ErrorContains(t, err, "choose another port with -http-port")
	var taken *net.OpError
	require.ErrorAs(t, err, &taken)
}

// A server has members and statistics of a second pool, that of all datacenters.
func TestWANPool(t *testing.T) {
	t.Parallel()
	a := start(t, "own", func(c *Config) {
		c.Node.Server, c.SerfWANPort, c.BindWAN, c.AdvertiseWAN = true, port(t), c.Bind, c.Advertise
	})
	members, err := a.Members(within(t), true)
	require.NoError(t, err)
	require.Len(t, members, 1)
	require.Equal(t, "own.dc1", members[0].Name)
	for req, want := range map[gossip.KeyRequest]string{
		{Op: gossip.RemoveKey, Key: keyA}:    "primary key", // is in use
		{Op: gossip.InstallKey, Key: "AAAA"}: "key size",    // this server asks nobody
	} {
		answers, err := a.keyringFor(within(t), "", endpoint.KeyringRequest{KeyRequest: req})
		require.NoError(t, err)
		require.Len(t, answers, 2, "one for each pool")
		for i, name := range []string{"own.dc1", "own"} {
			require.Equal(t, i == 0, answers[i].WAN)
			require.Contains(t, answers[i].Messages[name], want)
		}
	}
	self, err := a.Self(within(t))
	require.NoError(t, err)
	require.Equal(t, "1", self["Stats"].(map[string]map[string]string)["serf_wan"]["members"])
	self, err = start(t, "alone", func(*Config) {}).Self(within(t))
	require.NoError(t, err)
	require.NotContains(t, self["Stats"], "serf_wan")
}
