package agenttest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const closedConfig = `secure = true, join_secret = "YSBqb2luIHNlY3JldCBmb3IgdGVzdHMsIDMyIGJ5dGU="`

func (a *Agent) file(path ...string) string {
	a.w.Helper()
	text, err := os.ReadFile(filepath.Join(a.DataDir, filepath.Join(path...)))
	require.NoError(a.w, err)
	return string(text)
}

// closedServer starts the only server of a closed cluster. Its requests have the operator's token.
func closedServer(w *World) *Agent {
	s := w.NewAgent("server", closedConfig, "server = true, bootstrap_expect = 1")
	s.Config = append(s.Config, retryJoin(s.IP))
	s.Start().awaitLog("file=" + filepath.Join(s.DataDir, "secure", "operator-token"))
	s.Token = strings.TrimSpace(s.file("secure", "operator-token"))
	w.useIfWanted(s)
	return s
}

// admit lets a client agent in. When the catalog has it, the leader has looked at all members before it, too.
func admit(server *Agent, name string) *Agent {
	a := server.w.NewAgent(name, closedConfig, retryJoin(server.IP)).Start()
	a.Token = server.Token
	server.awaitText("/v1/health/node/"+name, `"Status":"passing"`, true)
	return a
}

// The gossip key is on every client agent. In a closed cluster its thief can neither take over a node that failed, nor
// add one, nor be a server.
func TestTheGossipKeyAlone(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := closedServer(w)
		victim := admit(server, "victim")
		var stolen struct{ GossipKey string }
		require.NoError(w, json.Unmarshal([]byte(victim.file("secure", "member.json")), &stolen))
		server.Put("/v1/catalog/register", `{"Node": "victim", "SkipNodeUpdate": true, "Service": {"Service": "pay", "Port": 443}}`)
		victim.Stop()
		server.awaitText("/v1/health/node/victim", `"Status":"critical"`, true)
		intrude := func(name, config string) *Agent {
			a := w.NewAgent(name, fmt.Sprintf("encrypt = %q", stolen.GossipKey), retryJoin(server.IP), config).Start()
			server.awaitLog(fmt.Sprint("EventMemberJoin: ", name, " ", a.IP))
			return a
		}
		intruders := []*Agent{intrude("victim", ""), intrude("stranger", ""), intrude("rogue", "server = true")}
		server.awaitLog("claims to be a server, but has not authenticated with a server certificate: member=rogue")
		second := admit(server, "second")
		waitsForItsName(w, server)
		followsOnlyTheOperator(w, server, second, intruders[2], stolen.GossipKey)

		require.Equal(w, "[]", server.Get("/v1/health/service/pay?passing"))
		require.Contains(w, server.Get("/v1/catalog/node/victim"), fmt.Sprintf(`"Address":"%s"`, victim.IP))
		for _, path := range []string{"/v1/catalog/nodes", "/v1/catalog/service/consul", "/v1/operator/raft/configuration"} {
			for _, a := range intruders {
				require.NotContains(w, server.Get(path), a.IP.String(), path)
			}
		}
	})
}

// waitsForItsName: an agent with the join secret stays out as long as a node of the catalog has its name.
func waitsForItsName(w *World, server *Agent) {
	server.Put("/v1/catalog/register", `{"Node": "Printer", "Address": "192.0.2.1"}`)
	printer, started := w.NewAgent("printer", closedConfig, retryJoin(server.IP)), make(chan error, 1)
	go func() { started <- printer.TryStart() }()
	printer.awaitLog("this agent's name is already used by a member")
	require.False(w, printer.Running())
	server.Put("/v1/catalog/deregister", `{"Node": "Printer"}`)
	require.NoError(w, <-started)
}

// followsOnlyTheOperator: no agent follows the commands of a rogue. Those of the operator work at servers and clients.
func followsOnlyTheOperator(w *World, server, client, rogue *Agent, key string) {
	r := rogue.Do(patience, "PUT", "/v1/operator/keyring", fmt.Sprintf(`{"Key": %q}`, key))
	require.Equal(w, 500, r.Status, r.Body)
	server.awaitLog("refused to use-key for rogue: a command was not signed by a server of this cluster")
	fresh := strings.TrimSpace(client.run("keygen"))
	server.CLI("keyring", "-install", fresh) // it fails, because the intruders do not take part
	w.await("the operator's new key", func() bool { return strings.Contains(client.file("serf", "local.keyring"), fresh) })

	rogue.Put("/v1/event/fire/deploy", "")
	client.awaitLog("dropped a user event that is not valid")
	client.Put("/v1/event/fire/wanted", "")
	for _, a := range []*Agent{client, server} {
		a.awaitLen("/v1/event/list", 1)
		require.Contains(w, a.Get("/v1/event/list"), "wanted")
	}
}

// Without secure, a server of a closed cluster would serve everyone. So it does not start.
func TestAClosedClusterStaysClosed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := closedServer(w)
		admit(server, "client")
		server.Stop()
		server.Config = []string{"server = true"}
		require.ErrorContains(w, server.TryStart(), "start this agent with -secure")
	})
}
