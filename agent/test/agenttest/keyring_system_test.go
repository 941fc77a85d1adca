//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A key is replaced in both pools while clients write. No client notices.
func TestKeyRotation(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.datacenter("dc1", withFirstKey+"\n"+withLabel)
		awaitAlive(wanPool, 3, c.Servers...)
		var writes atomic.Int64
		stop := repeat(c.Agents(), 200*time.Millisecond, func(a *Agent) {
			assert.Equal(w, "true", a.Try("PUT", "/v1/kv/load/"+a.Name, fmt.Sprint(writes.Add(1))).Body, a.Name)
			assert.Equal(w, 4, a.alive(lanPool), a.Name)
		})
		next := strings.TrimSpace(c.Clients[0].run("keygen"))
		for i, args := range [][]string{{"-install", next}, {"-use", next}, {"-remove", firstKey}} {
			c.Servers[i].run(append([]string{"keyring", "-relay-factor", "1"}, args...)...)
			time.Sleep(5 * time.Second) // for probes with these keys
		}
		require.Equal(w, fmt.Sprintf("==> Gathering installed encryption keys...\n\nWAN:\n  %s [3/3]\n\ndc1 (LAN):\n  %[1]s [4/4]\n",
			next), c.Servers[0].run("keyring", "-list"))
		stop()
		require.Greater(w, writes.Load(), int64(100))

		for _, a := range c.Agents() {
			require.NotContains(w, a.Log(), "EventMemberFailed", "%s lost a member", a.Name)
			require.NotContains(w, a.Log(), next, "a key is in the log")
			require.NotContains(w, a.Log(), firstKey, "a key is in the log")
			self := a.Get("/v1/agent/self")
			require.Contains(w, self, `"encrypted":"true"`)
			require.NotContains(w, self, firstKey)
		}
		s := c.Servers[0]
		require.Contains(w, s.refuses("keyring", "-install", "AAAA"), "key size must be 16, 24 or 32 bytes")
		require.Contains(w, s.refuses("keyring", "-use", firstKey), "Requested key is not in the keyring")
		require.Contains(w, s.refuses("keyring", "-remove", next), "Removing the primary key is not allowed")
		require.Contains(w, c.Clients[0].refuses("keyring", "-remove", next), "Removing the primary key is not allowed")
		require.Contains(w, c.Clients[0].run("keyring", "-list", "-local-only"), next+" [4/4]")
		restartsWithItsKeyring(w, c, next)
		strangerStaysOut(w, c)
	})
}

// restartsWithItsKeyring: the configuration still has the removed key, but the key in the keyring counts.
func restartsWithItsKeyring(w *World, c *Cluster, key string) {
	s := c.Servers[2]
	for _, name := range []string{"local.keyring", "remote.keyring"} {
		path := filepath.Join(s.DataDir, "serf", name)
		text, err := os.ReadFile(path)
		require.NoError(w, err)
		require.JSONEq(w, `["`+key+`"]`, string(text))
		info, err := os.Stat(path)
		require.NoError(w, err)
		require.Equal(w, os.FileMode(0o600), info.Mode().Perm())
	}
	s.Restart()
	s.awaitLeader()
	awaitAlive(wanPool, 3, c.Servers...)
	require.Contains(w, s.Log(), "LAN keyring exists but -encrypt given, using keyring")
}

// strangerStaysOut: agents with another key or no key cannot join, and both sides say why.
func strangerStaysOut(w *World, c *Cluster) {
	server := c.Servers[0]
	for _, s := range []struct{ name, config, why string }{
		{"wrong-key", withFirstKey, "encrypted with a key that is not in the keyring"},
		{"no-key", "", "message is not encrypted"},
	} {
		a := w.NewAgent(s.name, withLabel, s.config).Start()
		awaitAlive(lanPool, 1, a)
		require.Contains(w, a.refuses("join", server.lanAddr()), "with the same encryption key?")
		server.awaitLog(s.why)
		a.leave()
		require.Zero(w, a.Process().ExitCode())
	}
	out := server.run("info")
	require.Regexp(w, `dropped_wrong_key = [1-9]`, out)
	require.Regexp(w, `dropped_plaintext = [1-9]`, out)
	for _, a := range c.Agents() {
		a.awaitLen(lanPool, 4)
	}
}

// A pool that runs in the clear is encrypted by three restarts of each agent.
func TestRollingEncryptionIn(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		for _, step := range []string{
			withFirstKey + ", encrypt_verify_incoming = false, encrypt_verify_outgoing = false",
			"encrypt_verify_outgoing = true",
			"encrypt_verify_incoming = true",
		} {
			for _, a := range c.Agents() {
				a.Config = append(a.Config, step)
				a.Restart()
				a.awaitLeader()
				awaitAlive(lanPool, 4, c.Agents()...)
			}
		}
		require.Contains(w, c.Servers[1].run("keyring", "-list"), firstKey+" [4/4]")
		for _, a := range c.Agents() {
			require.NotContains(w, a.Log(), "message is not encrypted", "%s refused a member", a.Name)
		}
	})
}

// Each datacenter decides who may read and change its keys. One refusal leaves all pools as they were.
func TestKeysOfOtherDatacentersNeedTheirPermission(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		spec := Spec{Servers: 1, ACL: true, Config: withFirstKey}
		primary := w.Cluster(spec)
		spec.Datacenter, spec.Primary, spec.Clients = "dc2", primary, 1
		c := w.Cluster(spec)
		home, server := primary.Servers[0], c.Servers[0]
		const rules = `"Rules": "keyring = \"write\" operator = \"read\" agent_prefix \"\" { policy = \"read\" } ` +
			`node_prefix \"\" { policy = \"read\" }"`
		home.Put("/v1/acl/policy", `{"Name": "everywhere", `+rules+`}`)
		home.Put("/v1/acl/policy", `{"Name": "dc2", "Datacenters": ["dc2"], `+rules+`}`)
		token := func(policy string, local bool) string {
			var made struct{ SecretID string }
			body := fmt.Sprintf(`{"Policies": [{"Name": %q}], "Local": %t}`, policy, local)
			w.await("replication", func() bool { return server.Try("GET", "/v1/acl/policy/name/"+policy, "").OK() })
			require.NoError(w, json.Unmarshal([]byte(server.Put("/v1/acl/token", body)), &made))
			time.Sleep(time.Second) // for its replication
			return "-token=" + made.SecretID
		}
		next := strings.TrimSpace(server.run("keygen"))
		for _, weak := range []string{token("everywhere", true), token("dc2", false)} {
			for _, a := range c.Agents() {
				for _, op := range []string{"-install=" + next, "-list"} {
					require.Regexp(w, `403.*Permission denied.*"dc1"`, a.refuses("keyring", weak, op), a.Name)
				}
				require.Contains(w, a.run("keyring", weak, "-list", "-local-only"), firstKey)
				said, _ := a.CLI("doctor", weak)
				require.NotContains(w, said, "token-weak")
			}
		}
		require.NotContains(w, home.run("keyring", "-list"), next)

		global := token("everywhere", false)
		c.Clients[0].run("keyring", global, "-install="+next)
		require.Equal(w, 3, strings.Count(server.run("keyring", global, "-list"), next))

		local := token("everywhere", true)
		defer w.Net.Cut(server.Host, home.Host)()
		require.Regexp(w, `403.*Permission denied`, server.refuses("keyring", local, "-use="+next), "dc1 cannot deny it")
	})
}
