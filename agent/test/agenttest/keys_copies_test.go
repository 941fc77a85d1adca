package agenttest

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnExportKeepsTTLsAndEveryByteOfAName(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1}).Clients[0]
		names := []string{"f/100%", "f/r%E9sum%E9", "f/r\xe8sum\xe8", "f/r\xe9sum\xe9", "f/山田\u3000太郎", "f/\ufffd"}
		for _, name := range names {
			a.run("kv", "put", name, "of "+name)
		}
		a.Put("/v1/txn", `[{"KV": {"Verb": "set", "Key": "f/../mortal", "TTL": "1h"}}]`)
		require.Contains(w, a.Get("/v1/kv/f/?recurse"), `"TTL":"1h0m0s"`)
		a.run("kv", "put", "-ttl=1m", "f/../mortal", "changed")
		require.Regexp(w, `\nTTL +1m0s\n`, a.run("kv", "get", "-detailed", "f/../mortal"))
		require.NotContains(w, a.run("kv", "get", "-detailed", names[0]), "TTL")
		listed := strings.Join(names, "\n") + "\n"
		require.Equal(w, "f/../mortal\n"+listed, a.run("kv", "get", "-keys", "-recurse", "f/"))

		exported, backup := a.run("kv", "export", "f/"), filepath.Join(w.TempDir(), "backup.snap")
		require.Contains(w, exported, `"key": "f/r%E8sum%E8"`, "Consul gets a name of its own for each key")
		a.run("snapshot", "save", backup)
		require.Equal(w, exported, a.run("kv", "export", "-snapshot="+backup, "f/"))
		require.Equal(w, exported, a.run("kv", "export", "-at=0s", "f/"))
		a.run("kv", "delete", "-recurse", "f/")
		a.run("kv", "import", exported)
		require.Equal(w, exported, a.run("kv", "export", "f/"))
		for _, name := range names {
			require.Equal(w, "of "+name+"\n", a.run("kv", "get", name))
		}
		time.Sleep(2 * time.Minute)
		require.Equal(w, listed, a.run("kv", "get", "-keys", "-recurse", "f/"))
	})
}

func TestAServiceWithAnyIDCanBeReadAndDeregistered(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		for _, id := range []string{"web-1\r", "👩\u200d💻", "a\u3000b"} {
			a.run("services", "register", "-name=web", "-id="+id)
			require.Contains(w, a.Get("/v1/agent/service/"+url.PathEscape(id)), `"web"`)
			a.run("services", "deregister", "-id="+id)
		}
		require.NotContains(w, a.Get("/v1/agent/services"), `"web"`)
		require.Contains(w, a.refuses("services", "deregister", "-id=web-1\r"), `nothing has the name "web-1\r"`)
	})
}
