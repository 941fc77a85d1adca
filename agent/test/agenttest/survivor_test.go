package agenttest

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// Two of five servers return after a power failure, and only one has its commit position.
func TestSurvivorOfAPowerFailureIsUseful(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 5, ACL: true})
		s, unmarked := c.Servers[0], c.Servers[1]
		revoked := s.create("/v1/acl/token", `{"Policies":[{"Name":"global-management"}]}`)
		s.Must("DELETE", "/v1/acl/token/"+revoked.AccessorID, "")
		s.Put("/v1/kv/late", "new")
		time.Sleep(2 * time.Second)
		for _, a := range c.Servers {
			a.Crash()
			require.NoError(w, os.RemoveAll(filepath.Join(a.DataDir, "server/state"))) // only the stop has flushed it
		}
		require.NoError(w, os.Remove(filepath.Join(unmarked.DataDir, "server/raft/COMMIT")))
		time.Sleep(time.Hour)
		s.Start()
		unmarked.Start()

		s.awaitBody("/v1/kv/late?raw&stale", "new")
		require.Equal(w, "new", s.Get("/v1/kv/late?raw&max_stale=61m"))
		require.False(w, s.Try("GET", "/v1/kv/late?max_stale=1h", "").OK())
		require.NotEmpty(w, s.lookup("consul.service.consul.", dns.TypeA).Answer)
		require.Equal(w, http.StatusForbidden,
			s.Do(time.Minute, "GET", "/v1/kv/late?stale", "", "X-Consul-Token", revoked.SecretID).Status)
		out, _ := s.CLI("doctor", "-token="+RootToken)
		require.Contains(w, out, "quorum-lost")

		file := filepath.Join(w.TempDir(), "snap")
		require.Contains(w, unmarked.refuses("snapshot", "save", "-stale", file), "try each of the other servers")
		s.run("snapshot", "save", "-stale", file)
		require.Contains(w, s.run("kv", "export", "-snapshot="+file), `"late"`)
	})
}
