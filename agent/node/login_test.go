package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

const (
	loginAccessor = "11111111-2222-4333-8444-000000000001"
	loginRoot     = "11111111-2222-4333-8444-00000000000a"
	loginSecret   = "11111111-2222-4333-8444-000000000002"
)

// loginCluster has an auth method and a binding rule.
func loginCluster(t *testing.T, servers int) *cluster {
	c := newClusterOf(t, servers, 1, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true, Open: true} })
	root := ""
	for _, cmd := range []catalog.Command{
		&catalog.BootstrapACL{Token: catalog.Token{AccessorID: "11111111-2222-4333-8444-00000000000b", SecretID: loginRoot}},
		&catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: "ci", Type: "jwt"}},
		&catalog.WriteBindingRule{Create: true, Rule: catalog.BindingRule{ID: "11111111-2222-4333-8444-00000000000c",
			AuthMethod: "ci",
			BindType:   catalog.BindService, BindName: "web"}},
	} {
		resp := c.boss().ask(&wire.Request{Token: catalog.Fingerprint(root), Command: wire.AppendCommand(nil, cmd)})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Empty(t, resp.Result.Err)
		root = loginRoot
	}
	return c
}

func loginRequest(method string) *wire.Request {
	return &wire.Request{Procedure: &wire.Login{Proof: &wire.Proof{AuthMethod: method, Bearer: "jwt"}}}
}

// proven answers a task as if the proof were good.
func proven(t ProofTask) *ProofDone {
	return &ProofDone{Number: t.Number, Login: &catalog.Login{MethodIndex: t.Method.ModifyIndex, Token: catalog.Token{
		AccessorID: loginAccessor, SecretID: loginSecret, AuthMethod: t.Method.Name,
		Grants: catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: t.Rules[0].BindName}}}}}}
}

// A client agent sends a login to the leader. That has the proof checked, and creates the token.
func TestLogin(t *testing.T) {
	t.Parallel()
	c := loginCluster(t, 1)
	server, client := c.hosts[0], c.hosts[1]
	client.OnRequest(100, loginRequest("CI"))
	client.Drain()
	c.until("the proof is checked", func() bool { return len(server.proofs) == 1 })
	require.Nil(t, client.answers[100])
	task := server.proofs[0]
	require.Equal(t, "jwt", task.Proof.Bearer)
	server.later(func() { server.OnDone(proven(task)) })
	c.until("there is an answer", func() bool { return client.answers[100] != nil })
	require.Equal(t, wire.OK, client.answers[100].Code, client.answers[100].Err)

	mine := catalog.Fingerprint(loginSecret)
	resp := client.ask(&wire.Request{Token: mine, Read: &wire.Read{Query: &catalog.TokensQuery{Secret: mine}}})
	require.Equal(t, "web", resp.Answer.Value.([]*catalog.Token)[0].ServiceIdentities[0].ServiceName)

	server.later(func() { server.OnDone(proven(task)) }) // nobody waits for it any more
	c.until("nothing happens", func() bool { return len(c.events) == 0 })
	require.Equal(t, wire.Denied, client.ask(loginRequest("none")).Code)
	require.Equal(t, wire.Denied, client.ask(loginRequest("")).Code)
	require.Equal(t, wire.Denied, client.ask(&wire.Request{Procedure: &wire.Login{}}).Code)
}

// If the leader changes meanwhile, the next one checks the proof again.
func TestLoginAtTwoLeaders(t *testing.T) {
	t.Parallel()
	c := loginCluster(t, 3)
	client, first := c.hosts[3], c.boss()
	client.OnRequest(100, loginRequest("ci"))
	client.Drain()
	c.until("the proof is checked", func() bool { return len(first.proofs) == 1 })
	require.Equal(t, wire.OK, first.ask(&wire.Request{Procedure: &wire.TransferLeader{}}).Code)
	c.until("another server leads", func() bool { return c.boss() != nil && c.boss() != first })
	first.later(func() { first.OnDone(proven(first.proofs[0])) })
	c.until("the next leader checks it", func() bool { return len(c.boss().proofs) == 1 })
	next := c.boss()
	next.later(func() { next.OnDone(proven(next.proofs[0])) })
	c.until("there is an answer", func() bool { return client.answers[100] != nil })
	require.Equal(t, wire.OK, client.answers[100].Code, client.answers[100].Err)
}

// Only the primary datacenter makes tokens for all: the others drop what it does not have.
func TestGlobalLoginElsewhere(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true, Primary: "first"} })
	method := &catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: "ci", TokenLocality: "global"}}
	made := c.boss().ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, method)})
	require.True(t, made.Result.OK, made.Result.Err)
	resp := c.boss().ask(loginRequest("ci"))
	require.Equal(t, wire.Refused, resp.Code)
	require.Contains(t, resp.Err, `are created in "first"`)
	require.Empty(t, c.boss().proofs)
}

// The leader finds out for its administrators whether an auth method can work.
func TestTryAuthMethod(t *testing.T) {
	t.Parallel()
	c := loginCluster(t, 1)
	server, client := c.hosts[0], c.hosts[1]
	try := &wire.Request{Procedure: &wire.TryAuthMethod{Method: &catalog.AuthMethod{Name: "new"}}}
	try.Token = catalog.Fingerprint("")
	require.Equal(t, wire.Denied, client.ask(try).Code)
	try.Token = catalog.Fingerprint(loginRoot)
	client.OnRequest(100, try)
	client.Drain()
	c.until("the method is tried", func() bool { return len(server.proofs) == 1 })
	require.Equal(t, "new", server.proofs[0].Method.Name)
	require.Nil(t, server.proofs[0].Proof)
	server.later(func() {
		server.OnDone(&ProofDone{Number: server.proofs[0].Number, Response: &wire.Response{Reply: &wire.Reply{}}})
	})
	c.until("there is an answer", func() bool { return client.answers[100] != nil })
	require.Equal(t, wire.OK, client.answers[100].Code)
}

// Clients that log in do not take all of a server's memory.
func TestLoginsAreBounded(t *testing.T) {
	t.Parallel()
	c := loginCluster(t, 1)
	server := c.hosts[0]
	for i := range maxLogins {
		server.OnRequest(uint64(1000+i), loginRequest("ci"))
	}
	server.Drain()
	c.until("all proofs are checked", func() bool { return len(server.proofs) == maxLogins })
	require.Equal(t, wire.Busy, server.ask(loginRequest("ci")).Code)
	server.later(func() {
		server.OnDone(&ProofDone{Number: server.proofs[0].Number, Response: &wire.Response{Code: wire.Refused, Err: "bad"}})
	})
	c.until("the first is refused", func() bool { return server.answers[1000] != nil })
	require.Equal(t, "bad", server.answers[1000].Err)
}

// The first leader writes the token of the configuration before it serves anyone who waited for it. So no stranger can
// get a token that may do everything.
func TestNobodyBootstrapsBeforeTheLeader(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	h := c.start(true, func(cfg *Config) {
		cfg.Expect, cfg.ACL = 1, ACLConfig{Enabled: true, InitialManagement: loginRoot}
	})
	require.Nil(t, c.boss())
	resp := h.ask(&wire.Request{Command: wire.AppendCommand(nil, &catalog.BootstrapACL{
		Token: catalog.Token{AccessorID: loginAccessor, SecretID: loginSecret}})})
	require.True(t, resp.Code == wire.Denied || resp.Result.Denied, resp)
}
