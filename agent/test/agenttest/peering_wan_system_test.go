//go:build system

package agenttest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// Both the token and what the peer learns later have the WAN addresses, and then the LAN addresses.
func TestPeersDialWANAddresses(t *testing.T) {
	t.Parallel()
	for _, config := range []string{"", "translate_wan_addrs = true", "ports { serf_wan = -1 }"} {
		Run(t, func(w *World) {
			const listens = `addresses { grpc_tls = "0.0.0.0" }`
			c := w.NewCluster(Spec{Datacenter: "east", Prefix: "east-", Servers: 1, Config: listens})
			east, public := c.Servers[0], w.NewIP()
			east.Host.SetAddrs(east.IP, public)
			east.Config = append(east.Config, config, fmt.Sprintf(`advertise_addr_wan = %q`, public))
			c.Start()
			west := w.Cluster(Spec{Datacenter: "west", Prefix: "west-", Servers: 1, Config: listens}).Servers[0]
			east.awaitText("/v1/catalog/nodes", public.String(), true)

			token := strings.TrimSpace(east.run("peering", "generate-token", "-name=west"))
			text, err := base64.StdEncoding.DecodeString(token)
			require.NoError(w, err)
			var in struct{ ServerAddresses []string }
			require.NoError(w, json.Unmarshal(text, &in))
			want := []string{public.String() + ":8503", east.IP.String() + ":8503"}
			require.Equal(w, want, in.ServerAddresses, config)

			west.run("peering", "establish", "-name=east", "-peering-token="+token)
			time.Sleep(time.Minute) // east repeats its addresses meanwhile
			learned := get[struct {
				State               string
				PeerServerAddresses []string
			}](west, "/v1/peering/east")
			require.Equal(w, "ACTIVE", learned.State, config)
			require.Equal(w, want, learned.PeerServerAddresses, config)
		})
	}
}

// A firewall drops the packets to one kind of addresses. The peering works all the same, also after restarts, and the
// silent addresses do not each cost the time after which a dial gives up.
func TestPeersReachOneNetwork(t *testing.T) {
	t.Parallel()
	for _, wanOpen := range []bool{false, true} {
		Run(t, func(w *World) {
			const listens = `addresses { grpc_tls = "0.0.0.0" }`
			c := w.NewCluster(Spec{Datacenter: "east", Prefix: "east-", Servers: 3})
			west := w.Cluster(Spec{Datacenter: "west", Prefix: "west-", Servers: 1, Config: listens}).Servers[0]
			for _, s := range c.Servers {
				public, silent := w.NewIP(), w.NewIP()
				s.Host.SetAddrs(s.IP, public)
				w.Net.Add(memnet.Rule{To: w.Net.Host(silent), Loss: 1})
				if wanOpen {
					s.Config = append(s.Config, fmt.Sprintf(`addresses { grpc_tls = %q }`, public))
				} else {
					public, s.Config = silent, append(s.Config, listens)
				}
				s.Config = append(s.Config, fmt.Sprintf(`advertise_addr_wan = %q`, public))
			}
			c.Start()
			token := strings.TrimSpace(c.Servers[0].run("peering", "generate-token", "-name=west"))
			begun := time.Now()
			west.run("peering", "establish", "-name=east", "-peering-token="+token)
			require.Less(w, time.Since(begun), 5*time.Second, "of virtual time")
			c.Servers[0].writeEntry(`{"Kind": "exported-services", "Name": "default",
				"Services": [{"Name": "db", "Consumers": [{"Peer": "west"}]}]}`)
			for _, node := range []string{"first", "second", "third"} {
				leader := c.Leader()
				leader.Restart()
				leader.awaitLeader()
				leader.external(node, "192.0.2.1", "db", "tag")
				west.awaitText("/v1/health/service/db?peer=east", node, true)
			}
		})
	}
}
