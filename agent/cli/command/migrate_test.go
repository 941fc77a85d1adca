package command

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
)

const recordedSnapshots = "../../test/conformance/recorded/snapshots/"

// All commands that read a snapshot of Consul name the same records. None of them changes anything.
func TestLossesAreNamedBeforeTheMigration(t *testing.T) {
	t.Parallel()
	var changes atomic.Int32
	consul := func(file string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method != http.MethodGet:
				changes.Add(1)
			case r.URL.Path == "/v1/snapshot":
				http.ServeFile(w, r, recordedSnapshots+file)
			case r.URL.Path == "/v1/catalog/datacenters":
				io.WriteString(w, `["dc1"]`)
			default:
				io.WriteString(w, `{"Config": {"Datacenter": "dc1"}, "Servers": [{"Voter": true}, {"Voter": true}]}`)
			}
		}))
		t.Cleanup(server.Close)
		return "-http-addr=" + server.URL
	}
	do := func(verb string, args ...string) (int, string) {
		ui := new(clitest.UI)
		return Commands(ui)[verb].Run(args), ui.Stdout() + ui.Stderr()
	}
	at, file := consul("troubled.snap"), recordedSnapshots+"troubled.snap"
	for _, c := range []struct {
		verb, args string
		code       int
	}{
		{"migrate check", "", 2},
		{"migrate check", "-accept=left-out -accept=unusable", 2},
		{"migrate check", "-accept=left-out -accept=unusable -accept=mesh-write", 0},
		{"migrate check", "-accept=left-out=ConfigEntry -accept=unusable -accept=mesh-write", 2},
		{"migrate check", "-accept=left-out=ConfigEntry -accept=left-out=PeeringWrite/other -accept=unusable " +
			"-accept=mesh-write=Proxy/raw-proxy", 0},
		{"migrate check", "-accept=left-out -accept=unusable -accept=mesh-write=Proxy/raw", 2},
		{"snapshot inspect", file, 0},
		{"snapshot restore", "-strict " + file, 2},
	} {
		code, out := do(c.verb, append([]string{at}, strings.Fields(c.args)...)...)
		require.Equal(t, c.code, code, out)
		for _, name := range []string{`"other" (`, `"service-defaults/web"`, `"service-router/api"`, "1 DiscoveryChain",
			`"iam"`, `"raw-proxy"`} {
			require.Contains(t, out, name, c.verb)
		}
		require.NotContains(t, out, "api-proxy")
		require.Regexp(t, `(?m)^ *1 DiscoveryChain:$`, out, "%s lists the records on lines of their own", c.verb)
		require.Equal(t, c.verb == "migrate check", strings.Contains(out, "auto_config: host."))
	}
	for _, wrong := range []string{"typo", "left-out=", "federation=dc2"} {
		code, out := do("migrate check", at, "-accept="+wrong)
		require.Equal(t, 1, code, out)
	}
	code, out := do("migrate check", consul("full.snap"))
	require.Zero(t, code, out)
	require.Contains(t, out, "-agent-arg")
	withArgs := []string{consul("full.snap"), "-agent-arg=-dev", `-agent-arg=-hcl=acl_replication_token = "hush"`}
	code, out = do("migrate check", withArgs...)
	require.Equal(t, 2, code, out)
	require.Contains(t, out, "acl.enable_token_replication is off")
	require.NotContains(t, out, "hush")
	code, out = do("migrate check", append(withArgs, "-agent-arg=-hcl=acl { enable_token_replication = true }")...)
	require.Zero(t, code, out)
	require.NotContains(t, out, "-agent-arg")
	code, out = do("migrate check", at, "-agent-arg=-config-dir=missing")
	require.Equal(t, 1, code, out)
	require.Zero(t, changes.Load())

	code, out = do("snapshot restore", at, "-strict", recordedSnapshots+"full.snap")
	require.Zero(t, code, out)
	require.EqualValues(t, 1, changes.Load())
}
