package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/internal/test/tier"
	"concord/replica/chunk"
)

// ownLoad starts a cluster and a load whose verdict the test reads itself.
func ownLoad(w *World, servers int) (*Cluster, *busy.Load) {
	busy.Excuse(w, "it tests the load itself")
	c := w.Cluster(Spec{Servers: servers, ACL: true})
	var at []busy.Agent
	for _, a := range c.Servers {
		at = append(at, busy.Agent{URL: a.URL(""), Transport: a.HTTP.Transport})
	}
	load, err := busy.Start(RootToken, at...)
	require.NoError(w, err)
	return c, load
}

func TestTheLoadOutlastsOutagesAndRestores(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, load := ownLoad(w, 3)
		require.Greater(w, len(c.Leader().Get("/v1/kv/?recurse"))*3/4, 2*chunk.Bytes, "the seed has several pages")
		archive := c.Leader().Get("/v1/snapshot")
		for _, a := range c.Servers {
			time.Sleep(time.Second)
			a.Crash()
		}
		time.Sleep(time.Minute)
		c.Start()
		time.Sleep(10 * time.Second)
		restored := load.Restore()
		c.Leader().Put("/v1/snapshot", archive)
		restored()
		result, err := load.Stop()
		require.NoError(w, err)
		require.Equal(w, 1, result.Rewinds)
	})
}

func TestTheLoadFindsALoss(t *testing.T) {
	t.Parallel()
	// NAME is that of the load. {ID} is that of the first record in the list.
	for _, harm := range []struct{ name, list, request, found string }{
		{"key", "", "DELETE /v1/kv/NAME/plain/NAME-1 ", ": key NAME-1"},
		{"expiring key", "", "PUT /v1/kv/NAME/expiring/NAME-1 other", `expiring key NAME-1 is "other"`},
		{"service", "", `PUT /v1/catalog/deregister {"Node": "NAME", "ServiceID": "NAME-1"}`, "service NAME-1"},
		{"check", "", `PUT /v1/catalog/deregister {"Node": "NAME", "CheckID": "NAME-1"}`, "check NAME-1"},
		{"session", "/v1/session/node/NAME", "PUT /v1/session/destroy/{ID} ", "session NAME-1"},
		{"token", "/v1/acl/tokens?servicename=NAME", "DELETE /v1/acl/token/{ID} ", "token NAME-1"},
		{"seed", "", "DELETE /v1/kv/NAME/seed/07/0700 ", "3799 of 3800 keys"},
		{"unannounced restore", "", "PUT /v1/snapshot {ARCHIVE}", `is "created", want "changed"`},
	}[tier.Sample(6, 0):] {
		t.Run(harm.name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c, load := ownLoad(w, 1)
				a, id := c.Servers[0], ""
				archive := a.Get("/v1/snapshot")
				time.Sleep(750 * time.Millisecond) // between the second round and the third, which leaves these records alone
				if harm.list != "" {
					first := get[[]aclRecord](a, strings.ReplaceAll(harm.list, "NAME", load.Name()))[0]
					id = first.ID + first.AccessorID
				}
				fill := strings.NewReplacer("NAME", load.Name(), "{ID}", id, "{ARCHIVE}", archive).Replace
				parts := strings.SplitN(fill(harm.request), " ", 3)
				a.Must(parts[0], parts[1], parts[2])
				_, err := load.Stop()
				require.ErrorIs(w, err, busy.ErrLost)
				require.ErrorContains(w, err, fill(harm.found))
			})
		})
	}
}

func TestTheLoadNeedsItsClusterAtTheEnd(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, load := ownLoad(w, 1)
		c.Servers[0].Stop()
		_, err := load.Stop()
		require.ErrorContains(w, err, "refused")
	})
}
