package agenttest

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACLsWarnOfWhatDeniesNothing(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := closedServer(w)
		require.Contains(w, a.run("acl", "policy", "create", "-name=p", `-rules=keys "a" { policy = "deny" }`),
			`Warning: The unknown kind of rule "keys"`)
		require.Contains(w, a.run("acl", "policy", "update", "-name=p", `-rules={"nodes": {"a": {"policy": "deny"}}}`),
			`Warning: The unknown kind of rule "nodes"`)
		require.NotContains(w, a.run("acl", "policy", "update", "-name=p", `-rules=acl = "deny"`), "Warning")
		r := a.Do(patience, "PUT", "/v1/acl/policy", `{"Name": "q", "Rules": "acls = \"deny\""}`)
		require.Contains(w, r.Header.Get("X-Concord-Warning"), `"acls"`)
		require.NotContains(w, r.Body, "unknown")
		a.awaitLog("has no effect: policy=q")

		token, backup := a.create("/v1/acl/token", `{"Description": "leaked"}`), filepath.Join(w.dir, "backup.snap")
		a.run("snapshot", "save", backup)
		a.run("acl", "token", "delete", "-accessor-id="+token.AccessorID)
		out := a.run("snapshot", "restore", backup)
		require.Regexp(w, `^Restored snapshot\nWarning: .*\n1 revived .*\n +"leaked" \(`+token.AccessorID, out)
		require.Regexp(w, "revived tokens: .*"+token.AccessorID, a.Log())
		require.NotContains(w, out+a.Log(), token.SecretID)
	})
}
