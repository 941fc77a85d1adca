package agenttest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// followedElement is the size of each element of the lists here, and followedLength is their number.
const followedElement, followedLength = 2000, 100

// writeElement writes one instance, one proxy and one key.
func (a *Agent) writeElement(number int, text string) {
	text += strings.Repeat("x", followedElement)
	a.Put("/v1/txn", fmt.Sprintf(`[{"Node": {"Verb": "set", "Node": {"Node": "host", "Address": "192.0.2.1"}}},
		{"Service": {"Verb": "set", "Node": "host", "Service": {"ID": "web-%d", "Service": "web", "Tags": [%q]}}},
		{"Service": {"Verb": "set", "Node": "host", "Service": {"ID": "proxy-%[1]d", "Service": "proxy", "Tags": [%[2]q],
			"Port": 1, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "web"}}}},
		{"KV": {"Verb": "set", "Key": "app/%[1]d-%[2]s"}}]`, number, text))
}

func TestAClientAgentReceivesOnlyChanges(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, Config: `acl { tokens { dns = "` + RootToken + `" } }`})
		server, client, changes := c.Servers[0], c.Clients[0], 0
		for i := range followedLength {
			server.writeElement(i, "first")
		}
		cheap := func(what string, read func()) {
			before := client.Host.Received()
			changes++
			server.writeElement(7, fmt.Sprint(changes))
			read()
			require.Less(w, int(client.Host.Received()-before), followedElement*followedLength/4, what)
		}
		lists := []string{"/v1/health/service/web?passing", "/v1/health/connect/web?", "/v1/kv/app/?recurse",
			"/v1/kv/app/?keys"}
		for _, list := range lists {
			for _, mode := range []string{"", "&stale", "&consistent", "&cached"} {
				index := client.Must("GET", list+mode, "").Index()
				cheap(list+mode, func() {
					got, want := client.Must("GET", list+mode+"&index="+index, ""), server.Must("GET", list, "")
					require.Equal(w, want.Index(), got.Index())
					require.True(w, want.Body == got.Body, list+mode)
				})
			}
		}
		client.lookup("web.service.consul.", dns.TypeA)
		cheap("DNS", func() { require.NotEmpty(w, client.lookup("web.service.consul.", dns.TypeA).Answer) })

		server.Put("/v1/acl/policy", `{"Name": "one-host",
			"Rules": "node \"host\" { policy = \"read\" } service \"web\" { policy = \"read\" }"}`)
		narrow := lists[0] + "&token=" + server.create("/v1/acl/token", `{"Policies": [{"Name": "one-host"}]}`).SecretID
		filtered := func() string { return client.Must("GET", narrow, "").Header.Get("X-Consul-Results-Filtered-By-ACLs") }
		server.Put("/v1/catalog/register", `{"Node": "hidden", "Address": "192.0.2.2", "Service": {"Service": "web"}}`)
		require.Equal(w, "true", filtered())
		server.Put("/v1/catalog/deregister", `{"Node": "hidden"}`)
		cheap("the last hidden instance leaves", func() { require.Empty(w, filtered()) })

		readAll := func() {
			for _, list := range lists {
				require.True(w, server.Get(list) == client.Get(list), list)
			}
		}
		readAll()
		server.Restart()
		w.await("the cluster is back", c.Ready)
		cheap("after a restart", readAll)
	})
}

// The server then uses the indexes of the lost writes again, in the same epoch.
func TestACopyEndsWhenAnOlderDataDirectoryIsPutBack(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1})
		server, client, backup := c.Servers[0], c.Clients[0], t.TempDir()
		restart := func(from, to string) {
			server.Stop()
			require.NoError(w, os.RemoveAll(to))
			require.NoError(w, os.CopyFS(to, os.DirFS(from)))
			server.Start()
			w.Within(time.Minute, "the cluster is back", c.Ready)
		}
		restart(server.DataDir, backup)
		server.Put("/v1/kv/app/lost", "")
		require.Contains(w, client.Get("/v1/kv/app/?keys"), "lost")
		require.Contains(w, client.Get("/v1/kv/app/?recurse"), "lost")
		restart(backup, server.DataDir)
		for i := range 10 {
			server.Put(fmt.Sprint("/v1/kv/app/", i), "")
		}
		require.Equal(w, server.Get("/v1/kv/app/?keys"), client.Get("/v1/kv/app/?keys"))
		restart(server.DataDir, backup)
		require.Equal(w, server.Get("/v1/kv/app/?recurse"), client.Get("/v1/kv/app/?recurse"), "after a second restart")
	})
}
