package agenttest

import (
	"encoding/json"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

var lastUses = regexp.MustCompile(`"LastUsedTime":"[^"]*",`)

// A token's use is recorded hourly, whichever agent it is used at, and changes nothing else.
func TestLastUsedTime(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 2, Clients: 1, ACL: true, TLS: true})
		leader, follower, agent := c.Leader(), c.Followers()[0], c.Clients[0]
		leader.Put("/v1/config", `{"Kind": "history", "Name": "global", "Enabled": true}`)
		read := func(t aclRecord) catalog.Token { return get[catalog.Token](leader, "/v1/acl/token/"+t.AccessorID) }
		idle := leader.create("/v1/acl/token", `{"LastUsedTime": "2020-01-01T00:00:00Z"}`)
		var used []aclRecord
		for range 4 {
			used = append(used, leader.create("/v1/acl/token", `{}`))
		}
		before, index := read(used[0]), leader.Must("GET", "/v1/acl/tokens", "").Index()
		records := leader.Get("/v1/history?kind=token")
		leader.as(used[0].SecretID, "GET /v1/catalog/services", "")
		follower.as(used[1].SecretID, "GET /v1/kv/a?stale", "")
		agent.as(used[2].SecretID, "GET /v1/agent/services", "")

		follower.Put("/v1/agent/token/agent", `{"Token": "`+used[3].SecretID+`"}`) // for its own anti-entropy

		time.Sleep(70 * time.Second)
		for _, token := range used {
			require.WithinDuration(w, time.Now(), read(token).LastUsedTime, 70*time.Second)
		}
		require.Zero(w, read(idle).LastUsedTime)
		require.Contains(w, agent.run("acl", "token", "list"), "Last Used Time:")
		require.NotContains(w, agent.run("acl", "token", "read", "-accessor-id="+idle.AccessorID), "Last Used")
		after := read(used[0])
		before.LastUsedTime = after.LastUsedTime
		require.Equal(w, before, after)
		require.Equal(w, index, leader.Must("GET", "/v1/acl/tokens", "").Index())
		require.Equal(w, records, leader.Get("/v1/history?kind=token"))

		body, err := json.Marshal(after)
		require.NoError(w, err)
		agent.Put("/v1/acl/token/"+after.AccessorID, string(body))
		require.Equal(w, after, read(used[0]), "writing it back changes nothing")
		require.NotContains(w, agent.Must("PUT", "/v1/acl/token/"+after.AccessorID+"/clone", "{}").Body, "LastUsedTime")
	})
}

// Each datacenter records the uses that it sees, whether it replicates tokens or looks them up in the primary one.
func TestLastUsedTimeInSecondaries(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary, _ := w.recording(Spec{ACL: true})
		one := primary.Servers[0]
		for dc, config := range map[string]string{"dc2": "", "dc3": "acl { enable_token_replication = false }"} {
			other := w.Cluster(Spec{Datacenter: dc, Prefix: dc, Servers: 1, ACL: true, Primary: primary, Config: config}).Servers[0]
			other.Put("/v1/config", `{"Kind": "history"}`)
			token := one.create("/v1/acl/token", `{}`)
			path := "/v1/acl/token/" + token.AccessorID
			other.awaitText(path, token.AccessorID, true)
			require.True(w, other.as(token.SecretID, "GET /v1/catalog/services", "").OK())
			time.Sleep(70 * time.Second)
			used := get[catalog.Token](other, path).LastUsedTime
			require.WithinDuration(w, time.Now(), used, 70*time.Second, dc)
			require.Zero(w, get[catalog.Token](one, path).LastUsedTime, dc)

			one.Put(path, `{"Description": "changed"}`)
			other.awaitText(path, "changed", true)
			require.Equal(w, used, get[catalog.Token](other, path).LastUsedTime, dc)
		}
	})
}

// An upgraded cluster must remain able to go back.
func TestNoLastUsedTimeWithoutHistory(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		s.Put("/v1/config", `{"Kind": "history", "Name": "global", "Enabled": false}`)
		s.Get("/v1/acl/tokens")
		time.Sleep(70 * time.Second)
		require.NotContains(w, s.Get("/v1/acl/tokens"), "LastUsedTime")
	})
}
