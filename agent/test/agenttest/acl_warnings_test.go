package agenttest

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/transport/network"
)

func TestACLsWarnOfWhatDeniesNothing(t *testing.T) {
	busy.Excuse(t, "it counts the tokens that a restore revives")
	t.Parallel()
	Run(t, func(w *World) {
		a := closedServer(w)
		require.Contains(w, a.run("acl", "policy", "create", "-name=p", `-rules=kv "a" { policy = "read" }`),
			`Warning: The unknown kind of rule "kv"`)
		require.Contains(w, a.run("acl", "policy", "update", "-name=p", `-rules={"namespace": {"a": {"acl": "read"}}}`),
			`Warning: The unknown kind of rule "namespace"`)
		require.NotContains(w, a.run("acl", "policy", "update", "-name=p", `-rules=acl = "deny"`), "Warning")
		require.Contains(w, a.run("acl", "policy", "update", "-name=p", "-valid-datacenter="), "matches no datacenter")
		r := a.Do(patience, "PUT", "/v1/acl/policy", `{"Name": "q", "Rules": "kv = \"read\""}`)
		require.Contains(w, r.Header.Get("X-Concord-Warning"), `"kv"`)
		require.NotContains(w, r.Body, "unknown")
		a.awaitLog("has no effect: policy=q")

		token, backup := a.create("/v1/acl/token", `{"Description": "leaked"}`), filepath.Join(w.dir, "backup.snap")
		a.run("snapshot", "save", backup)
		a.run("acl", "token", "delete", "-accessor-id="+token.AccessorID)
		out := a.run("snapshot", "restore", "-revive-tokens", backup)
		require.Regexp(w, `^Restored snapshot\nTokens that are valid again .*\n1 ACLToken:\n +"leaked" \(`+token.AccessorID, out)
		require.Regexp(w, "revived tokens: .*"+token.AccessorID, a.Log())
		require.NotContains(w, out+a.Log(), token.SecretID)
	})
}

func TestAuthMethodWithoutAudiencesWarns(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		l, err := a.Host.Listen(":80", network.Options{})
		require.NoError(w, err)
		provider := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
			io.WriteString(out, `{"issuer": "http://127.0.0.1", "jwks_uri": "http://127.0.0.1/keys"}`)
		})}
		defer provider.Close()
		go provider.Serve(l)
		const config, advice = `{"OIDCDiscoveryURL": "http://127.0.0.1"`, "set BoundAudiences"
		require.Contains(w, a.run("acl", "auth-method", "create", "-name=ci", "-type=jwt", "-config="+config+"}"), advice)
		require.Contains(w, a.run("acl", "auth-method", "update", "-name=ci", "-description=d"), advice)
		r := a.Must("PUT", "/v1/acl/auth-method/ci", `{"Config": `+config+"}}")
		require.Contains(w, r.Header.Get("X-Concord-Warning"), advice)
		require.Contains(w, a.Log(), advice)
		require.NotContains(w, a.run("acl", "auth-method", "update", "-name=ci",
			"-config="+config+`, "BoundAudiences": ["c"]}`), "Warning")
	})
}
