package agenttest

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A write with an idempotency key is repeated at every agent, after its subject has changed and all servers have
// crashed. Each repetition gets the first response, and changes nothing.
func TestIdempotencyKeyAtEveryAgent(t *testing.T) {
	t.Parallel()
	t.Run("primary", func(t *testing.T) {
		Run(t, func(w *World) { repeatKeyedWrites(w, w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true})) })
	})
	t.Run("secondary", func(t *testing.T) {
		Run(t, func(w *World) {
			repeatKeyedWrites(w, w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 3, Clients: 1, ACL: true,
				Primary: w.Cluster(Spec{Servers: 1, ACL: true})}))
		})
	})
}

func repeatKeyedWrites(w *World, c *Cluster) {
	client := c.Clients[0]
	var source struct{ AccessorID string }
	require.NoError(w, json.Unmarshal([]byte(client.Put("/v1/acl/token", `{}`)), &source))
	writes := [][3]string{
		{"PUT", "/v1/kv/created?cas=0", "first"},
		{"DELETE", "/v1/kv/deleted", ""},
		{"PUT", "/v1/txn", `[{"KV": {"Verb": "cas", "Key": "txn", "Index": 0}}]`},
		{"PUT", "/v1/session/create", `{"Node": "` + c.Servers[0].Name + `", "NodeChecks": []}`},
		{"PUT", "/v1/acl/policy", `{"Name": "once"}`},
		{"PUT", "/v1/acl/token", `{}`},
		{"PUT", "/v1/acl/token/" + source.AccessorID + "/clone", `{}`},
		{"DELETE", "/v1/acl/token/" + source.AccessorID, ""},
	}
	send := func(a *Agent, i int) Response {
		r := a.Do(time.Minute, writes[i][0], writes[i][1], writes[i][2], "Idempotency-Key", fmt.Sprint("key-", i))
		require.True(w, r.OK(), "%v at %s: %d %s", writes[i], a.Name, r.Status, r.Body)
		return r
	}
	var first []string
	for i := range writes {
		first = append(first, send(client, i).Body)
	}
	client.Put("/v1/kv/created", "later")
	client.Put("/v1/kv/deleted", "later")
	state := func() (all []string) {
		for _, path := range []string{"/v1/kv/?recurse", "/v1/session/list", "/v1/acl/tokens?dc=dc1", "/v1/acl/policies?dc=dc1"} {
			all = append(all, lastUses.ReplaceAllString(client.Get(path), ""))
		}
		return all
	}
	before := state()

	for _, s := range c.Servers {
		s.Crash()
	}
	for _, s := range c.Servers {
		s.Start()
	}
	c.Leader()
	for _, a := range c.Agents() {
		for i := range writes {
			again := send(a, i)
			require.Equal(w, first[i], again.Body, "%v at %s", writes[i], a.Name)
			require.Equal(w, "replayed", again.Header.Get("Idempotency-Status"), "%v at %s", writes[i], a.Name)
		}
	}
	require.Equal(w, before, state())
}
