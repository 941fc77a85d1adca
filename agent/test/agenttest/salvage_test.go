package agenttest

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var salvageRemedies = []remedy{
	{"state-missing", "Delete nothing, and start all servers. If there is still no leader, stop them, run " +
		"'snapshot salvage -data-dir=DIR FILE' on each, and restore the best file into new servers: see " +
		"'A data directory is damaged' in the outage guide.", []way{
		{"start the others", onlyOpen, func(o *operator) {
			o.form()
			each(o.servers, keepOnlyState)
			removeFolder(o.World, filepath.Join(o.servers[0].DataDir, "server/state"))
			o.consult(o.servers[0].Start())
			o.start(o.servers...)
		}},
		{"salvage the states", onlyOpen, func(o *operator) {
			o.salvage(func(a *Agent) {
				require.NoError(o, os.WriteFile(filepath.Join(a.DataDir, "server/DAMAGED"), nil, 0o600))
			})
		}},
		{"salvage without logs", onlyOpen, func(o *operator) {
			o.salvage(func(a *Agent) { removeFolder(o.World, filepath.Join(a.DataDir, "server/raft")) })
		}},
	}},
}

// salvage damages another value on each server, harms them all further, and then follows the outage guide.
func (o *operator) salvage(harm func(*Agent)) {
	o.form()
	values, id := map[string]string{}, o.clients[0].clusterID()
	for _, a := range o.servers {
		value := make([]byte, 40_000)
		rand.Read(value)
		values[a.Name] = string(value)
		o.clients[0].Put("/v1/kv/"+a.Name, values[a.Name])
	}
	o.write(o.clients[0], "last")
	each(o.servers, func(a *Agent) { a.awaitBody("/v1/kv/last?stale&raw", "x") })
	each(o.servers, keepOnlyState)
	each(o.servers, func(a *Agent) { flipInState(a, values[a.Name][100:120]); harm(a) })
	o.start(o.servers...)
	first, second := o.servers[0], o.servers[1]
	o.consult(first)
	require.NotContains(o, fmt.Sprint(first.examine()), "not-bootstrapped")

	each(o.servers, (*Agent).Stop)
	for _, a := range o.servers {
		out, code := a.CLI(words(o.command("snapshot"), "DIR", a.DataDir, "FILE", a.DataDir+".snap")...)
		require.Equal(o, 2, code, out)
		require.Contains(o, out, fmt.Sprintf("\n  key %q\n", a.Name))
	}
	o.moveAside(o.servers...)
	each(o.servers, func(a *Agent) { a.Flags = []string{"-replaces-cluster=" + id} })
	o.start(o.servers...)
	first.awaitLeader()
	first.run("snapshot", "restore", "-strict", first.DataDir+".snap")
	first.run("kv", "import", first.run("kv", "export", "-snapshot="+second.DataDir+".snap", first.Name))
	for key, value := range values {
		require.True(o, value == first.Must("GET", "/v1/kv/"+key+"?raw", "").Body, key)
	}
}

// flipInState changes a bit wherever the files of a server's state have a part of a text. Compression may hide others.
func flipInState(a *Agent, text string) {
	files, _ := filepath.Glob(filepath.Join(a.DataDir, "server/state/*/0*"))
	flipped := false
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(a.w, err)
		for part := range slices.Chunk([]byte(text), 10) {
			for at := bytes.Index(data, part); at >= 0 && len(part) == 10; at = bytes.Index(data, part) {
				data[at], flipped = data[at]^1, true
			}
		}
		require.NoError(a.w, os.WriteFile(file, data, 0o600))
	}
	require.True(a.w, flipped)
}

func TestSalvageWarnsOfLostRules(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		mark, file := rand.Text(), a.DataDir+".snap"
		a.Put("/v1/kv/kept", "value")
		a.Put("/v1/kv/padding", string(make([]byte, 8000))) // so that the policy is in another block
		a.run("acl", "policy", "create", "-name=deny", "-description="+mark, `-rules=key_prefix "" { policy = "deny" }`)
		a.run("snapshot", "save", file)
		a.run("snapshot", "restore", file) // the catalog is then in the other half of the store
		keepOnlyState(a)
		require.Contains(w, a.run("snapshot", "salvage", "-data-dir="+a.DataDir, file), "Saved all data")

		flipInState(a, mark)
		out, code := a.CLI("snapshot", "salvage", "-data-dir="+a.DataDir, file)
		require.Equal(w, 2, code, out)
		require.Contains(w, out, "\n  ACL policy ")
		require.Contains(w, out, "RULES THAT DENY ACCESS MAY BE LOST")
		require.NotContains(w, out, a.Token)

		removeFolder(w, a.DataDir)
		a.Start().awaitLeader()
		a.run("snapshot", "restore", file)
		awaitKept(a)
	})
}
