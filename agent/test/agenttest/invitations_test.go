package agenttest

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// closedCluster is a cluster with `secure = true`. All its agents have the same addresses to join.
type closedCluster struct {
	*Cluster
	operator string // the token
}

// closeWith gives an agent a join secret in a file, and nothing else.
func (a *Agent) closeWith(secret string) {
	file := a.DataDir + ".secret"
	require.NoError(a.w, os.WriteFile(file, []byte(secret), 0o600))
	a.Flags = append(a.Flags, "-secure", "-join-secret-file", file)
}

// newcomer adds an agent that is not started yet.
func (c *closedCluster) newcomer(name, secret string, flags ...string) *Agent {
	a := c.w.NewAgent(name, c.join)
	a.Flags = flags
	a.closeWith(secret)
	return a
}

// turnedAway has an agent ask to be let in until its log tells why it is not.
func (a *Agent) turnedAway(why string) {
	a.w.Helper()
	rt, err := a.load()
	require.NoError(a.w, err)
	ctx, giveUp := context.WithCancel(a.w.Context())
	ended := make(chan error, 1)
	go func() { ended <- rt.Enter(ctx, rt.Agent.Log) }()
	a.awaitLog(why)
	giveUp()
	require.Error(a.w, <-ended)
	require.NoFileExists(a.w, filepath.Join(a.DataDir, "secure", "member.json"))
}

// Three servers and a client agent form a closed cluster with a shared secret. That secret is worth nothing later.
func TestClosedClusterAdmitsOnlyTheInvited(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := &closedCluster{Cluster: w.NewCluster(Spec{Servers: 3, Clients: 1})}
		first := c.Servers[0]
		secret, started := first.run("keygen"), make(chan error, len(c.Agents()))
		for _, a := range c.Agents() {
			a.closeWith(secret)
			go func() { started <- a.TryStart() }() // each waits for the others
		}
		for range c.Agents() {
			require.NoError(w, <-started)
		}
		first.awaitLog("file=" + filepath.Join(first.DataDir, "secure", "operator-token"))
		c.operator = strings.TrimSpace(first.file("secure", "operator-token"))
		each(c.Agents(), c.servesOnlyTheOperator)
		c.keepsStrangersOut(secret)
		c.invites()
	})
}

func (c *closedCluster) servesOnlyTheOperator(a *Agent) {
	w := c.w
	w.Helper()
	w.await(a.Name+" to serve the operator", func() bool { return a.as(c.operator, "PUT /v1/kv/a", "1").OK() })
	require.Contains(w, a.refuses("kv", "put", "a", "2"), "Permission denied")
	require.Equal(w, http.StatusForbidden, a.as("", "PUT /v1/acl/bootstrap", "").Status)
	require.Equal(w, "[]", a.Get("/v1/agent/members"))
	a.awaitLen("/v1/catalog/nodes?token="+c.operator, 4)
}

// keepsStrangersOut shows what someone gets who has no secret, or closes the cluster and then has the right one.
func (c *closedCluster) keepsStrangersOut(secret string) {
	c.newcomer("guesser", c.Clients[0].run("keygen"), "-server").turnedAway("the remote agent has a different join secret")
	plain := c.w.NewAgent("plain", c.join).Start()
	plain.awaitLog("Join cluster failed")
	require.JSONEq(c.w, `{"Verdict": "stranger"}`, c.askWithoutProof(plain, `{"Node": "x", "Datacenter": "dc1"}`))
	plain.Stop()

	for _, s := range c.Servers {
		require.Empty(c.w, s.run("invite", "-data-dir", s.DataDir, "-for=0s"))
	}
	for _, flags := range [][]string{{"-server"}, {"-server", "-bootstrap-expect=1"}, {}} {
		c.newcomer("late", secret, flags...).turnedAway("the cluster has no open invitation")
	}
}

// askWithoutProof sends a question about admission from an agent's host, and returns the answer.
func (c *closedCluster) askWithoutProof(from *Agent, question string) string {
	raw, err := from.Host.Dial(c.w.Context(), "tcp", c.Servers[0].lanAddr(), network.Options{})
	require.NoError(c.w, err)
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"concord-join/1"}})
	defer conn.Close()
	require.NoError(c.w, conn.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(conn, question)
	require.NoError(c.w, err)
	answer, err := io.ReadAll(conn)
	require.NoError(c.w, err)
	return string(answer)
}

// invites lets a new client agent in at one server, with a secret of its own.
func (c *closedCluster) invites() {
	at := c.Servers[1]
	secret := at.run("invite", "-data-dir", at.DataDir)
	c.newcomer("intruder", secret, "-server").turnedAway("this secret is for client agents only")
	c.newcomer(c.Servers[0].Name, secret).turnedAway("this agent's name is already used by a member")

	c.Clients[0].Token = c.operator
	c.Clients[0].leave() // the new agent takes its place among the four
	second := c.newcomer("second", secret).Start()
	c.servesOnlyTheOperator(second)
	second.Crash()
	c.servesOnlyTheOperator(second.Start())
}
