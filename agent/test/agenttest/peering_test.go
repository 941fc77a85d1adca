package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// Two operators connect their clusters, and the servers restart in between.
func TestPeering(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		island := func(name string) *Agent {
			return w.Cluster(Spec{Datacenter: name, Prefix: name + "-", Servers: 1,
				Config: `addresses { grpc_tls = "0.0.0.0" }`}).Servers[0]
		}
		east, west := island("east"), island("west")
		imports := func(service string, n int) { west.awaitLen("/v1/health/service/"+service+"?passing&peer=east", n) }
		for _, name := range []string{"web", "secret"} {
			east.Put("/v1/agent/service/register", `{"Name": "`+name+`", "Port": 80, "Tags": ["v1"],
				"Ports": [{"Name": "http", "Port": 80, "Default": true}, {"Name": "admin", "Port": 81}]}`)
		}
		token := "-peering-token=" + strings.TrimSpace(east.run("peering", "generate-token", "-name=west"))
		require.Contains(w, west.run("peering", "establish", "-name=east", token), "Successfully established")
		east.run("services", "export", "-name=web", "-consumer-peers=west")
		imports("web", 1)
		imports("secret", 0)
		require.NotContains(w, west.run("catalog", "services"), "web")
		require.Equal(w, "web\n", east.run("peering", "exported-services", "-name=west"))
		require.Regexp(w, `^Service +Source Peer\nweb +east\n$`, west.run("services", "imported-services"))
		require.Contains(w, west.run("peering", "list"), "ACTIVE  1              0")
		require.NotContains(w, east.Log(), "peering: lost the connection")
		findsImports(w, west)
		require.Contains(w, west.refuses("peering", "establish", "-name=again", token), "the peering token was already used")

		east.Stop()
		imports("web", 1)
		east.Start().awaitLeader()
		west.Restart()
		west.awaitLeader()
		east.Put("/v1/agent/service/register", `{"Name": "web", "ID": "web2", "Port": 81}`)
		imports("web", 2)

		east.Must("DELETE", "/v1/config/exported-services/default", "")
		imports("web", 0)
		east.run("services", "export", "-name=web", "-consumer-peers=west")
		imports("web", 2)
		east.run("peering", "delete", "-name=west")
		west.awaitText("/v1/peering/east", `"State":"TERMINATED"`, true)
		imports("web", 0)
	})
}

// findsImports finds the service of the peer by DNS, and by a prepared query.
func findsImports(w *World, west *Agent) {
	for name, kind := range map[string]uint16{"web.service.east.peer.consul.": dns.TypeA,
		"admin.port.web.service.east.peer.consul.": dns.TypeSRV,
		"v1.web.service.east.peer.consul.":         dns.TypeSRV, "east-s1.node.east.peer.consul.": dns.TypeA} {
		require.Len(w, west.lookup(name, kind).Answer, 1, name)
	}
	srv := west.lookup("web.service.east.peer.consul.", dns.TypeSRV).Answer[0].(*dns.SRV)
	require.Equal(w, "east-s1.node.east.peer.consul.", srv.Target)
	west.Must("POST", "/v1/query", `{"Name": "web", "Service": {"Service": "web", "Failover": {"Targets": [{"Peer": "east"}]}}}`)
	found := get[struct {
		PeerName string
		Nodes    []any
	}](west, "/v1/query/web/execute")
	require.Equal(w, "east", found.PeerName)
	require.Len(w, found.Nodes, 1)
}

// The leader that accepted the connection freezes, so nothing closes it.
func TestPeeringLeavesAFrozenLeader(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const config = `addresses { grpc_tls = "0.0.0.0" }, performance { raft_multiplier = 1 }`
		east := w.Cluster(Spec{Datacenter: "east", Prefix: "east-", Servers: 3, Config: config})
		west := w.Cluster(Spec{Datacenter: "west", Prefix: "west-", Servers: 1, Config: config}).Servers[0]
		leader, other := east.Leader(), east.Followers()[0]
		external := "-server-external-addresses=" + leader.IP.String() + ":8503," + other.IP.String() + ":8503," +
			east.Followers()[1].IP.String() + ":8503"
		token := strings.TrimSpace(other.run("peering", "generate-token", "-name=west", external))
		west.run("peering", "establish", "-name=east", "-peering-token="+token)
		other.run("services", "export", "-name=*", "-consumer-peers=west")
		other.Put("/v1/agent/service/register", `{"Name": "early"}`)
		west.awaitLen("/v1/health/service/early?peer=east", 1)
		require.NotContains(w, other.Get("/v1/peering/west"), "PeerServerAddresses")

		w.Net.Cut(leader.Host, nil)
		other.Put("/v1/agent/service/register", `{"Name": "late"}`)
		w.Within(10*time.Second, "the new service", func() bool {
			return len(get[[]any](west, "/v1/health/service/late?peer=east")) == 1
		})
	})
}
