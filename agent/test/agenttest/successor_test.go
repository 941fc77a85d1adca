package agenttest

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// restartWithin lets the follower delete its old state, and waits until the next agent in its process has a new one.
func (s stall) restartWithin() {
	former := s.behind.Process()
	s.dead.Start()
	s.behind.awaitLog("deleting its old state")
	s.behind.awaitLog("installed remote snapshot")
	s.w.await("its readiness", func() bool { return s.behind.Try("GET", "/v1/agent/ready", "").OK() })
	require.NotSame(s.w, former, s.behind.Process())
}

func TestRestartWithinKeepsWhatWasSet(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const recovery, key = "7f0c2f0e-5f0b-4d55-9d3b-0c1b6f1f7a11", "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
		s := newStall(w, Spec{ACL: true, Encrypt: true, Config: "disable_keyring_file = true"}, false)
		a := s.behind
		a.Put("/v1/agent/token/default", `{"Token": "`+RootToken+`"}`)
		a.Put("/v1/agent/token/agent_recovery", `{"Token": "`+recovery+`"}`)
		a.Put("/v1/agent/token/dns", `{"Token": "unknown"}`) // in place of that of the configuration
		w.await("a new gossip key", func() bool { return a.Try("POST", "/v1/operator/keyring", `{"Key": "`+key+`"}`).OK() })
		time.Sleep(time.Minute) // until gossip would not bring the key again

		s.restartWithin()
		require.Contains(w, a.Get("/v1/operator/keyring?local-only=true"), `"`+key+`":2`)
		require.Empty(w, a.lookup("consul.service.consul.", dns.TypeA).Answer)
		require.True(w, a.as(recovery, "GET /v1/agent/self", "").OK())
		a.run("reload")
		a.Token = ""
		a.Get("/v1/kv/last")
	})
}

func TestRestartWithinAppliesOnlyWhatWasReloaded(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := newStall(w, Spec{TLS: true, ServerConfig: "auto_encrypt { allow_tls = true }"}, false)
		a := s.behind
		shows := func(stage string) {
			w.Helper()
			require.Equal(w, stage, get[struct{ Meta map[string]string }](a, "/v1/agent/self").Meta["stage"])
			require.Equal(w, []string{stage}, slices.Collect(maps.Keys(get[map[string]any](a, "/v1/agent/services"))))
		}
		usual := a.Config[:len(a.Config):len(a.Config)]
		a.Config = append(usual, `node_meta { stage = "reloaded" }, services { name = "reloaded" }, enable_debug = true
			alt_domain = "test"`)
		a.run("reload")
		a.Config = append(usual, `node_meta { stage = "edited" }, services { name = "edited" }`)
		certificate := filepath.Join(w.dir, a.IP.String()+".pem")
		require.NoError(w, os.WriteFile(certificate, []byte("half written"), 0o600))
		peers := filepath.Join(a.DataDir, "raft/peers.json")
		require.NoError(w, os.WriteFile(peers, []byte(`[{"id": "`+a.Process().ID()+`", "address": "`+a.rpcAddr()+`"}]`), 0o600))

		s.restartWithin()
		time.Sleep(10 * time.Second) // for the CA's roots
		shows("reloaded")
		require.True(w, pageHas("/debug/pprof/", "goroutine")(a))
		require.Equal(w, []string{"alt_domain"}, a.Process().NeedsRestart())
		require.FileExists(w, peers)
		require.NotContains(w, a.Log(), "cert/key pair")

		require.Contains(w, a.refuses("reload"), "cert/key pair")
		w.certify(a, "server.dc1.consul")
		a.run("reload")
		shows("edited")
	})
}
