//go:build system && linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// closedCluster is a closed cluster on its way. All agents have the same join secret and the same addresses to join.
type closedCluster struct {
	*testcluster.Cluster
	t      *testing.T
	secret string // file
	join   []string
}

func newSecret(t *testing.T, p *testcluster.Agent) string {
	t.Helper()
	out, code := p.Run("keygen")
	require.Zero(t, code, out)
	path := filepath.Join(t.TempDir(), "join.secret")
	require.NoError(t, os.WriteFile(path, []byte(out), 0o600))
	return path
}

// agent prepares an agent that has nothing but a join secret.
func (s *closedCluster) agent(name string, ports testcluster.Ports, secret string, args ...string) *testcluster.Agent {
	p := testcluster.NewAgentAt(s.t, name, "127.0.0.1", ports, map[string]any{"retry_join": s.join})
	p.Args = append(append(p.Args, "-secure", "-join-secret-file", secret), args...)
	return p
}

func dataDir(p *testcluster.Agent) string { return filepath.Join(p.Dir, "data") }

// logs waits for a text in an agent's log.
func logs(t *testing.T, p *testcluster.Agent, text string) {
	t.Helper()
	testcluster.Eventually(t, p.Name+" says "+text, func() string {
		if strings.Contains(p.Log(), text) {
			return ""
		}
		return "its log is:\n" + p.Log()
	})
}

// Three servers and a client agent form a closed cluster with a shared secret, and need it no more after kill -9.
func TestSecure(t *testing.T) {
	t.Parallel()
	s := &closedCluster{t: t, Cluster: &testcluster.Cluster{}}
	var ports []testcluster.Ports
	for range 3 {
		free := testcluster.FreePorts(t)
		ports, s.join = append(ports, free), append(s.join, fmt.Sprint("127.0.0.1:", free.LAN))
	}
	s.secret = newSecret(t, testcluster.NewAgent(t, "any", nil))
	for i := range 3 {
		s.Servers = append(s.Servers, s.agent(fmt.Sprint("server", i+1), ports[i], s.secret, "-server", "-bootstrap-expect=3"))
	}
	s.Client = s.agent("client", testcluster.FreePorts(t), s.secret)
	for _, p := range s.All() {
		p.Start()
	}
	token := s.operator()
	for _, p := range s.All() {
		s.works(p, token)
	}
	s.interruptsAStranger()
	s.survives(token)
}

// operator returns the token that the first server names in its log.
func (s *closedCluster) operator() string {
	first := s.Servers[0]
	file := filepath.Join(dataDir(first), "secure", "operator-token")
	logs(s.t, first, "file="+file)
	info, err := os.Stat(file)
	require.NoError(s.t, err)
	require.Equal(s.t, os.FileMode(0o600), info.Mode())
	token, err := os.ReadFile(file)
	require.NoError(s.t, err)
	for _, p := range s.All() {
		require.NotContains(s.t, p.Log(), strings.TrimSpace(string(token)))
	}
	return strings.TrimSpace(string(token))
}

// works waits until an agent serves the operator, and checks that it serves nobody else.
func (s *closedCluster) works(p *testcluster.Agent, token string) {
	s.t.Helper()
	testcluster.Eventually(s.t, p.Name+" serves the operator", func() string {
		out, code := p.Run("kv", "put", "-token", token, "a", "1")
		if code == 0 {
			return ""
		}
		return out
	})
	out, code := p.Run("kv", "put", "a", "2")
	require.Equal(s.t, 1, code)
	require.Contains(s.t, out, "Permission denied")
	status, _, answer, err := p.Try("PUT", "/v1/acl/bootstrap", nil)
	require.NoError(s.t, err)
	require.Equal(s.t, 403, status, string(answer))
	require.Equal(s.t, "[]", string(p.Must("GET", "/v1/agent/members", nil)))
	p.WaitFor(s.t, "all agents are there", with(token, "/v1/catalog/nodes"), 4)
}

// interruptsAStranger: an agent that is not let in waits, until a signal ends it.
func (s *closedCluster) interruptsAStranger() {
	guesser := s.agent("guesser", testcluster.FreePorts(s.t), newSecret(s.t, s.Client), "-server")
	guesser.Start()
	logs(s.t, guesser, "the remote agent has a different join secret")
	guesser.Stop(syscall.SIGINT)
}

// survives kills each agent and starts it again. Nobody has a join secret any more.
func (s *closedCluster) survives(token string) {
	require.NoError(s.t, os.Remove(s.secret))
	for _, p := range s.All() {
		p.Kill()
		p.Start()
		s.works(p, token)
	}
	for _, p := range s.Servers { // all at once
		p.Kill()
	}
	for _, p := range s.Servers {
		p.Start()
	}
	for _, p := range s.All() {
		s.works(p, token)
	}
}
