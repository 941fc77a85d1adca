// Package bench measures Concord: go test -bench . ./bench
//
// Servers run in this process, with real sockets and real disks. The times of gossip and of BenchmarkFailover are
// virtual.
package bench

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	dnsapi "concord/agent/api/dns"
	"concord/agent/daemon"
	"concord/agent/node"
	"concord/agent/test/testcluster"
	"concord/agent/wire"
	"concord/gossip"
	"concord/raft/autopilot"
	"concord/swim"
)

// servers starts n servers that form a cluster, and returns them with the leader first.
func servers(tb testing.TB, n int, change ...func(*daemon.Config)) []*daemon.Agent {
	tb.Helper()
	loopback := netip.MustParseAddr("127.0.0.1")
	var all []*daemon.Agent
	var join []string
	for i := range n {
		serf := testcluster.FreePort(tb)
		cfg := daemon.Config{
			Node:    node.Config{Name: fmt.Sprintf("s%d", i), Datacenter: "dc1", Server: true, Expect: n, Build: "bench", LAN: gossip.Config{Swim: swim.LAN()}, Raft: node.RaftTiming(1)},
			DataDir: tb.TempDir(), Bind: loopback, BindLAN: loopback, Advertise: loopback, ServerPort: testcluster.FreePort(tb), SerfPort: serf,
			HTTPAddrs: []string{fmt.Sprintf("127.0.0.1:%d", testcluster.FreePort(tb))}, DNSAddrs: []string{fmt.Sprintf("127.0.0.1:%d", testcluster.FreePort(tb))},
			DNS: dnsapi.Config{AllowStale: true},
			LAN: daemon.Joining{Retry: join, RetryInterval: 100 * time.Millisecond}, Log: hclog.NewNullLogger(),
		}
		cfg.Node.Autopilot.LastContactThreshold = autopilot.DefaultConfig().LastContactThreshold
		for _, f := range change {
			f(&cfg)
		}
		a, err := daemon.Start(cfg)
		require.NoError(tb, err)
		tb.Cleanup(func() { a.Close() })
		all = append(all, a)
		join = append(join, fmt.Sprintf("127.0.0.1:%d", serf))
	}
	leader := waitForLeader(tb, all)
	all[0], all[leader] = all[leader], all[0]
	return all
}

// waitForLeader returns the number of the server that all of them take for the leader.
func waitForLeader(tb testing.TB, all []*daemon.Agent) int {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	for {
		agreed := map[string]int{}
		leader := -1
		for i, a := range all {
			resp := a.As("").Do(ctx, &wire.Request{Procedure: &wire.Peers{}})
			require.Equal(tb, wire.OK, resp.Code, resp.Err)
			of := "" // nobody, as far as this server knows
			for _, s := range resp.Reply.Servers {
				if s.Leader {
					of = s.Address
				}
			}
			agreed[of]++
			self, err := a.As("").Self(ctx)
			require.NoError(tb, err)
			if stats := self["Stats"].(map[string]map[string]string); stats["raft"]["state"] == "Leader" {
				leader = i
			}
		}
		if len(agreed) == 1 && agreed[""] == 0 && leader >= 0 {
			return leader
		}
		select {
		case <-ctx.Done():
			tb.Fatal("no leader")
		case <-time.After(5 * time.Millisecond):
		}
	}
}
