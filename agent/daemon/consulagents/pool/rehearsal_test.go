//go:build system

package pool_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
)

const remedy = "set consul_agents = true on all servers"

// awaitRehearsal waits until a server has refused the agents for good. Not even a join makes it a member then.
func (e *estate) awaitRehearsal(s, client *tc.Agent) {
	e.t.Helper()
	e.await(s.Name+" is part of a rehearsal", 0, func() bool { return memberAt(s, s.Name).Tags["consul_rehearsal"] != "" })
	e.awaitLog(s, remedy)
	out, code := s.Run("join", client.Host)
	require.NotZero(e.t, code)
	require.Contains(e.t, out, remedy)
	require.Empty(e.t, memberAt(client, s.Name).Name)
}

// A rehearsal has production's settings. It leaves the agents alone while Consul is down, until the operator decides.
func TestRehearsalTakesNoAgents(t *testing.T) {
	e := newEstate(t)
	old := start(e.consul(2, config{"bootstrap": true}))[0]
	client := e.startClients(old, 1)[0]
	archive := old.Must("GET", "/v1/snapshot", nil)
	e.startServers(1, config{"retry_join": nil})
	first := e.servers[0]
	first.Must("PUT", "/v1/snapshot", archive)
	e.awaitRehearsal(first, client)
	out, _ := first.Run("doctor")
	require.Contains(t, strings.Join(strings.Fields(out), " "), remedy)
	require.NotRegexp(t, "servers-mixed|agents-unserved|agents-unheard", out)

	old.Kill()
	e.await("the agent has no server", 0, func() bool { return memberAt(client, old.Name).Status == failed })
	e.awaitRehearsal(first, client)
	first.Kill()
	first.Start()
	e.awaitRehearsal(first, client)

	second := start(e.concord(3, config{"retry_join": []string{first.Host}}))[0] // it never sees Consul's server
	e.awaitRehearsal(second, client)
	first.Kill()
	second.Kill()
	second.Start()
	e.awaitRehearsal(second, client)

	second.Kill()
	e.servers = append(e.servers, second)
	for _, s := range e.servers {
		tc.AddConfigFile(s, "remedy.json", config{"consul_agents": true})
		s.Start()
	}
	e.awaitServers("the operator has decided", 0, client)
	e.awaitWeb(client, "the agent is served", 0, client)
	for _, s := range e.servers {
		e.await("gossip tells that "+s.Name+" serves", 0, func() bool { return memberAt(first, s.Name).Tags["consul_agents"] != "" })
	}
	out, _ = first.Run("doctor")
	require.NotContains(t, out, "rehearsal")
}

// demandTLS has the settings of servers that demand a certificate of a new authority.
func demandTLS(t *testing.T) config {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	self := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"server.dc1.consul"}, IsCA: true,
		BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, self, self, public, key)
	require.NoError(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	file := func(kind string, der []byte) string {
		path := filepath.Join(t.TempDir(), "file.pem")
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return path
	}
	certFile := file("CERTIFICATE", cert)
	return config{"ca_file": certFile, "cert_file": certFile, "key_file": file("PRIVATE KEY", secret),
		"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true}
}

// A single server tells its leader to one that has a certificate. Two servers need not tell anything.
func TestRehearsalBesideTLS(t *testing.T) {
	for name, n := range map[string]int{"with a certificate": 1, "without one": 2} {
		t.Run(name, func(t *testing.T) {
			e, secure := newEstate(t), demandTLS(t)
			prepare := func(a *tc.Agent) *tc.Agent { tc.AddConfigFile(a, "tls.json", secure); return a }
			var old []*tc.Agent
			for i := range n {
				old = append(old, prepare(e.consul(2+i, config{"bootstrap_expect": n})))
			}
			client := prepare(e.consul(10, nil))
			start(append(old, client)...)
			e.awaitWeb(old[0], "Consul's cluster is there", 0, client)
			rehearsal := e.concord(5, config{"bootstrap": true, "retry_join": nil})
			if n == 1 {
				prepare(rehearsal)
			}
			start(rehearsal)[0].WaitForLeader()
			rehearsal.Must("PUT", "/v1/snapshot", old[0].Must("GET", "/v1/snapshot", nil))
			e.awaitRehearsal(rehearsal, client)
		})
	}
}

// Consul starts again by mistake after a move. That makes no rehearsal of the cluster, whose servers restart meanwhile.
func TestConsulReturnsAfterAMove(t *testing.T) {
	e := newEstate(t)
	old := start(e.consul(2, config{"bootstrap": true}))[0]
	client := e.startClients(old, 1)[0]
	archive := old.Must("GET", "/v1/snapshot", nil)
	old.Kill()
	e.startServers(1, config{"retry_join": nil})
	server := e.servers[0]
	server.Must("PUT", "/v1/snapshot", archive)
	e.awaitServers("the agent has moved", 0, client)
	e.await("the server remembers that", 0, func() bool {
		saved, _ := os.ReadFile(filepath.Join(server.Dir, "data/serf/consul-agents"))
		return strings.Contains(string(saved), client.Host)
	})

	server.Kill()
	start(old)[0].WaitForLeader()
	e.await("Consul is back", 0, func() bool { return memberAt(client, old.Name).Status == alive })
	server.Start()
	e.awaitLog(server, "refused to serve Consul agents")
	old.Kill()
	e.awaitServers("the server has its agent again", 0, client)
	require.NotContains(t, server.Log(), remedy)
}
