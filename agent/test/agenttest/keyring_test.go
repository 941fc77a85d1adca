package agenttest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	firstKey     = "cg8StVXbQJ0gPvMd9o7yrg==" // AES-128
	withFirstKey = `encrypt = "` + firstKey + `"`
	withLabel    = `gossip_lan { label = "prod" }`
)

// An operation at a server or a client agent reaches the agents of every datacenter.
func TestKeysOfAllDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		first := w.Cluster(Spec{Servers: 1, Clients: 1, Config: withFirstKey})
		one, client := first.Servers[0], first.Clients[0]
		two := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Config: withFirstKey}).Servers[0]
		one.run("join", "-wan", two.IP.String())
		awaitAlive(wanPool, 2, one, two)
		next := strings.TrimSpace(one.run("keygen"))
		client.run("keyring", "-install", next)
		client.run("keyring", "-use", next)
		one.run("keyring", "-remove", firstKey)
		one.run("keyring", "-install", firstKey)
		client.run("keyring", "-remove", firstKey)
		require.Equal(w, one.run("keyring", "-list"), client.run("keyring", "-list"))
		require.NotContains(w, client.run("keyring", "-list"), firstKey)
		require.Contains(w, two.run("keyring", "-list-primary"),
			"WAN:\n  "+next+" [2/2]\n\ndc2 (LAN):\n  "+next+" [1/1]\n\ndc1 (LAN):\n  "+next+" [2/2]\n")
		out := two.run("keyring", "-list", "-local-only")
		require.NotContains(w, out, "dc1")
		require.NotContains(w, out, "WAN")
		awaitAlive(wanPool, 2, one)
	})
}
