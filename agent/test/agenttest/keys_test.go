package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Keys have the names that people give them, and keep them when they move to another cluster.
func TestKeysKeepTheirNames(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Config: "disable_kv_key_validation = true"}).Servers[0]
		names := []string{"/app/config", "a/../b", "a/./b", "a//b", "a/b", "a\tb\n", "dir/"}
		for _, name := range names {
			a.run("kv", "put", name, "of "+name)
		}
		all := a.run("kv", "export")
		a.run("kv", "delete", "a//b")
		a.run("kv", "delete", "/app/config")
		require.Equal(w, "of a/b\n", a.run("kv", "get", "a/b"), "only a//b is gone")
		require.Len(w, get[[]string](a, "/v1/kv/?keys"), len(names)-2)
		a.run("kv", "delete", "-recurse", "")
		file := filepath.Join(w.TempDir(), "all.json")
		require.NoError(w, os.WriteFile(file, []byte(all), 0o600))
		a.run("kv", "import", "@"+file)
		require.ElementsMatch(w, names, get[[]string](a, "/v1/kv/?keys"))
		for _, name := range names {
			require.Equal(w, "of "+name+"\n", a.run("kv", "get", name))
		}
	})
}

// A query waits at one agent for a change that is made at another.
func TestOnlyItsKeyWakesABlockingQuery(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		client, server := c.Clients[0], c.Servers[1]
		client.Put("/v1/kv/watched", "a")
		index := client.Must("GET", "/v1/kv/watched", "").Index()
		woken := make(chan Response, 1)
		go func() { woken <- client.Do(time.Minute, "GET", "/v1/kv/watched?raw&wait=25s&index="+index, "") }()
		time.Sleep(time.Second)
		server.Put("/v1/kv/elsewhere", "x")
		time.Sleep(time.Second)
		require.Empty(w, woken, "it was answered before a change")
		server.Put("/v1/kv/watched", "b")
		r := <-woken
		require.Equal(w, "b", r.Body)
		require.Less(w, r.Took, 3*time.Second)
	})
}

// A client follows a list of keys by its changes alone, and asks another agent each time.
func TestChangesOfKeysAtEveryAgent(t *testing.T) {
	t.Parallel()
	type answer struct {
		Index, Since uint64
		Changed      []struct{ Key string }
		Removed      []map[string]string
	}
	const list = "/v1/kv/changes/?recurse"
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		client := c.Clients[0]
		client.Put("/v1/kv/changes/old", "")
		last := get[answer](client, list+"&since=0")
		require.Len(w, last.Changed, 1)
		require.Zero(w, last.Since)
		ask := func(a *Agent) {
			known := last.Index
			last = get[answer](a, fmt.Sprintf("%s&since=%d&index=%d&wait=1m", list, known, known))
			require.Equal(w, known, last.Since, a.Name)
			require.Greater(w, last.Index, known, a.Name)
		}
		for _, a := range c.Agents() {
			client.Put("/v1/kv/changes/"+a.Name, "")
			ask(a)
			require.Len(w, last.Changed, 1)
			require.Equal(w, "changes/"+a.Name, last.Changed[0].Key)
			require.Empty(w, last.Removed)
		}
		client.Must("DELETE", "/v1/kv/changes/old", "")
		ask(c.Servers[0])
		require.Equal(w, []map[string]string{{"Key": "changes/old"}}, last.Removed)
		client.Must("DELETE", "/v1/kv/changes/s?recurse", "")
		ask(client)
		require.Equal(w, []map[string]string{{"Prefix": "changes/s"}}, last.Removed)
	})
}
