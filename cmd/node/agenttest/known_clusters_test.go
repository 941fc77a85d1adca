package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/known"
)

func TestSecureRestoreOlderThanAnAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := closedServer(w)
		server.Put("/v1/kv/env", "old")
		snapshot := server.Get("/v1/snapshot")
		late := admit(server, "late")
		late.Restart()
		w.await("a read after a restart", readsEnv(late, "old"))

		server.Put("/v1/snapshot", snapshot)
		late.Restart()
		time.Sleep(2 * time.Minute)
		r := late.Do(time.Minute, "GET", "/v1/kv/env?raw", "")
		known.Bug(w, "secure-restore", "ACL not found", func(t require.TestingT) {
			require.Equal(t, "old", r.Body, late.Log())
		})
	})
}
