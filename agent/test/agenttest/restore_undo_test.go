package agenttest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/archive"
	"concord/agent/test/busy"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

// backUp saves a snapshot, and returns its path.
func (a *Agent) backUp() string {
	path := filepath.Join(a.w.TempDir(), "backup.snap")
	a.run("snapshot", "save", path)
	return path
}

// overwriting is the path at which the agent's cluster takes any snapshot.
func (a *Agent) overwriting() string { return "/v1/snapshot?" + a.overwriteFlag()[1:] }

func (a *Agent) overwriteFlag() string {
	return "-overwrite=" + regexp.MustCompile(`^\w+`).FindString(a.clusterID())
}

// stagingBackup is a snapshot of another cluster, which has the key "staging".
func stagingBackup(w *World, acls bool) string {
	a := w.Cluster(Spec{Datacenter: "staging", Prefix: "st-", Servers: 1, ACL: acls}).Servers[0]
	a.Put("/v1/kv/staging", "1")
	a.Put("/v1/config", `{"Kind":"history","Enabled":false,"ExcludePrefixes":["theirs/"]}`)
	return a.backUp()
}

var undoCommand = regexp.MustCompile(`snapshot undo (\d+)`)

func TestOnlyDataProtectsAClusterFromAForeignSnapshot(t *testing.T) {
	t.Parallel()
	for data, request := range map[string][2]string{
		"":                       {},
		"keys":                   {"/v1/kv/a", ""},
		"config entries":         {"/v1/config", `{"Kind":"service-defaults","Name":"web"}`},
		"ACL policies":           {"/v1/acl/policy", `{"Name":"p"}`},
		"ACL roles":              {"/v1/acl/role", `{"Name":"r"}`},
		"ACL tokens":             {"/v1/acl/token", `{"ServiceIdentities":[{"ServiceName":"web"}]}`},
		"nodes without an agent": {"/v1/catalog/register", `{"Node":"n","Address":"192.0.2.1"}`},
	} {
		t.Run(data, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				file := stagingBackup(w, false)
				c := w.NewCluster(Spec{Servers: 1, Clients: 1, ACL: true, ServerConfig: `config_entries { bootstrap = [
					{ kind = "proxy-defaults", name = "global", config { protocol = "http" } }] }`})
				for _, a := range c.Agents() {
					a.Start() // without the load of package busy, which is data
				}
				w.await("the cluster", c.Ready)
				a := c.Clients[0]
				w.await("the entry", shows(a, "/v1/config/proxy-defaults/global", "http"))
				a.Put("/v1/agent/service/register", `{"Name":"web","Check":{"TTL":"1h"}}`)
				a.Put("/v1/acl/token", `{"NodeIdentities":[{"NodeName":"c1","Datacenter":"dc1"}]}`)
				a.Put("/v1/acl/token", `{"TemplatedPolicies":[{"TemplateName":"builtin/dns"}]}`)
				a.Put("/v1/acl/policy", `{"Name":"dns"}`)
				a.Put("/v1/acl/token/"+catalog.AnonymousID, `{"Policies":[{"Name":"dns"}]}`)
				var session struct{ ID string }
				require.NoError(w, json.Unmarshal([]byte(a.Put("/v1/session/create", "")), &session))
				for _, step := range []string{"held?acquire=", "freed?acquire=", "freed?release="} {
					require.Contains(w, a.Put("/v1/kv/"+step+session.ID, ""), "true")
				}
				require.Contains(w, a.refuses("snapshot", "restore", "-overwrite=0123", file), "the cluster to overwrite is")
				if data != "" {
					a.Put(request[0], request[1])
					text, err := os.ReadFile(file)
					require.NoError(w, err)
					r := a.Try("PUT", "/v1/snapshot", string(text))
					require.Equal(w, 409, r.Status)
					require.Regexp(w, `\(datacenter "staging"\).*\(datacenter "dc1"\), and it has `+data, r.Body)
					require.Equal(w, 404, a.Try("GET", "/v1/kv/staging", "").Status)
					a.run("snapshot", "restore", regexp.MustCompile(`-overwrite=\w+`).FindString(r.Body), file)
				} else {
					a.run("snapshot", "restore", file)
				}
				require.Equal(w, "1", a.Get("/v1/kv/staging?raw"))
				_, code := a.CLI("snapshot", "restore", file)
				require.Equal(w, data == "", code == 0, "only a cluster that was rebuilt from it owns the snapshot")
			})
		})
	}
}

func TestAClusterThatTakesARebuildBackOwnsNoneOfItsSnapshots(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		back func(restored, before, after string) []string
		owns bool
	}{
		"an undo": {back: func(restored, _, _ string) []string {
			return []string{"snapshot", "undo", undoCommand.FindStringSubmatch(restored)[1]}
		}},
		"an earlier backup": {back: func(_, before, _ string) []string { return []string{"snapshot", "restore", before} }},
		"a later backup":    {func(_, _, after string) []string { return []string{"snapshot", "restore", after} }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				file, cluster := stagingBackup(w, false), w.NewCluster(Spec{Servers: 1})
				a := cluster.Servers[0]
				a.Start() // without the load of package busy, which is data
				w.await("the cluster", cluster.Ready)
				before := a.backUp()
				restored := a.run("snapshot", "restore", file)
				a.run(c.back(restored, before, a.backUp())...)
				a.Put("/v1/kv/orders", "")
				out, code := a.CLI("snapshot", "restore", file)
				require.Equal(w, c.owns, code == 0, out)
				require.Equal(w, c.owns, a.Try("GET", "/v1/kv/orders", "").Status == 404)
			})
		})
	}
}

// An agent of concord.7 does not compare the clusters, so the leader does.
func TestTheLeaderRefusesAnUncheckedForeignSnapshot(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.Put("/v1/kv/a", "")
		for origin, want := range map[string]wire.Code{"": wire.Refused, "@0123": wire.Refused, "@" + a.clusterID(): wire.OK} {
			begin := wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin, ID: "id" + origin})
			require.Equal(w, want, a.Process().Do(w.Context(), &wire.Request{Command: begin}).Code, origin)
		}
	})
}

func TestAnUncheckedRestoreRevivesNoToken(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		begin := wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin, ID: "id@" + a.clusterID()})
		resp := a.Process().As(RootToken).Do(w.Context(), &wire.Request{Command: begin})
		require.Contains(w, resp.Err, "would make revoked tokens valid again")
	})
}

func TestARestoreByAnExpiringTokenLocksNobodyOut(t *testing.T) {
	busy.Excuse(t, "it deletes the token of the load")
	t.Parallel()
	Run(t, func(w *World) {
		const manages = `"Policies":[{"Name":"global-management"}]}`
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		file, first := a.backUp(), get[catalog.Token](a, "/v1/acl/token/self")
		lasting := a.create("/v1/acl/token", `{"Description":"rotated",`+manages)
		a.Token = a.create("/v1/acl/token", `{"ExpirationTTL":"2m",`+manages).SecretID
		a.run("acl", "token", "delete", "-accessor-id="+first.AccessorID)
		require.Regexp(w, `"rotated".*no other management token is left`, a.run("snapshot", "restore", file))
		a.Token = lasting.SecretID
		a.Get("/v1/acl/tokens")
	})
}

func TestAnExpiringTokenUndoesARestoreWithoutAStranger(t *testing.T) {
	busy.Excuse(t, "it deletes the token of the load")
	t.Parallel()
	Run(t, func(w *World) {
		const admin = `"Roles":[{"Name":"admin"}]}`
		staging := w.Cluster(Spec{Servers: 1, ACL: true, Datacenter: "staging"}).Servers[0]
		stranger := staging.create("/v1/acl/token", `{"Policies":[{"Name":"global-management"}]}`)
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		a.Put("/v1/acl/role", `{"Name":"admin","Policies":[{"Name":"global-management"}]}`)
		first, lasting := get[catalog.Token](a, "/v1/acl/token/self"), a.create("/v1/acl/token", `{`+admin)
		a.Token = a.create("/v1/acl/token", `{"ExpirationTTL":"5m",`+admin).SecretID
		a.run("acl", "token", "delete", "-accessor-id="+first.AccessorID)
		status := func(secret string) int {
			return a.Do(time.Minute, "GET", "/v1/acl/tokens", "", "X-Consul-Token", secret).Status
		}

		out := a.run("snapshot", "restore", "-overwrite="+a.clusterID(), staging.backUp())
		require.Equal(w, []int{200, 200}, []int{status(lasting.SecretID), status(stranger.SecretID)})
		a.run("snapshot", "undo", undoCommand.FindStringSubmatch(out)[1])
		require.Equal(w, []int{200, 403}, []int{status(lasting.SecretID), status(stranger.SecretID)})
	})
}

func TestAnExpiringTokenKeepsAStrangerOnlyAsTheLastManager(t *testing.T) {
	busy.Excuse(t, "it deletes the token of the load")
	t.Parallel()
	for steps, want := range map[string][]int{ // the status of the cluster's own manager, and of the stranger
		"save rotate slip":           {200, 403},
		"save rotate slip slip":      {200, 403},
		"save rotate slip delete":    {403, 200},
		"slip undo save rotate slip": {200, 403},
		"rotate slip save rotate":    {200, 200},
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				const manages = `"Policies":[{"Name":"global-management"}]}`
				revoke := func(a *Agent, accessor string) { a.run("acl", "token", "delete", "-accessor-id="+accessor) }
				staging := w.Cluster(Spec{Servers: 1, ACL: true, Datacenter: "staging"}).Servers[0]
				stranger, shared := staging.create("/v1/acl/token", `{`+manages), get[catalog.Token](staging, "/v1/acl/token/self")
				staging.Token = stranger.SecretID
				revoke(staging, shared.AccessorID) // both clusters begin with its secret
				staging.Put("/v1/kv/staging", "")

				a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
				own := get[catalog.Token](a, "/v1/acl/token/self")
				var file, slipped string
				for step := range strings.FieldsSeq(steps) {
					switch step {
					case "save":
						file = a.backUp()
					case "rotate":
						next := a.create("/v1/acl/token", `{`+manages)
						a.Token = a.create("/v1/acl/token", `{"ExpirationTTL":"5m",`+manages).SecretID
						revoke(a, own.AccessorID)
						own.AccessorID, own.SecretID = next.AccessorID, next.SecretID
					case "delete":
						revoke(a, own.AccessorID)
					case "slip":
						slipped = a.run("snapshot", "restore", a.overwriteFlag(), staging.backUp())
					case "undo":
						a.run("snapshot", "undo", undoCommand.FindStringSubmatch(slipped)[1])
					}
				}
				a.run("snapshot", "restore", file)
				status := func(secret string) int {
					return a.Do(time.Minute, "GET", "/v1/acl/tokens", "", "X-Consul-Token", secret).Status
				}
				require.Equal(w, want, []int{status(own.SecretID), status(stranger.SecretID)})
			})
		})
	}
}

func TestADryRunListsTheChanges(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		intend := func(source, action string) {
			a.Put("/v1/connect/intentions/exact?destination=db&source="+source, `{"Action":"`+action+`"}`)
		}
		for _, key := range []string{"changed", "deleted", "rewritten"} {
			a.Put("/v1/kv/t/"+key, "old")
		}
		intend("same", "allow")
		intend("web", "allow")
		a.run("acl", "policy", "create", "-name=p")
		file := a.backUp()
		time.Sleep(time.Minute)
		a.Put("/v1/kv/t/changed", "new")
		a.Put("/v1/kv/t/rewritten", "other")
		a.Put("/v1/kv/t/rewritten", "old")
		a.Put("/v1/kv/t/new%0Akey", "")
		a.Must("DELETE", "/v1/kv/t/deleted", "")
		intend("web", "deny")
		intend("api", "deny")
		a.run("acl", "policy", "update", "-name=p", `-rules=operator = "read"`)
		a.run("acl", "role", "create", "-name=r", "-policy-name=p")
		out := a.run("snapshot", "restore", "-dry-run", file)
		for _, part := range []string{"(this cluster's own)", "(1m0s ago)", "  + t/deleted\n", "  ~ t/changed\n", `  - t/new\x0akey`,
			"intention: 0 added, 1 changed, 1 deleted\n  ~ web => db\n  - api => db\n", "  ~ p\n", "  - r\n"} {
			require.Contains(w, strings.ReplaceAll(out, `\n`, `\x0a`), part)
		}
		require.NotContains(w, out, "rewritten")
		text, err := os.ReadFile(file)
		require.NoError(w, err)
		require.Equal(w, 400, a.Try("PUT", "/v1/snapshot?dry-run", string(text)).Status)
		require.Equal(w, "new", a.Get("/v1/kv/t/changed?raw"))
		require.Empty(w, get[archive.Copies](a, "/v1/snapshot/copies").Copies)
	})
}

// settled describes what users have written, apart from the keys of the writer.
func settled(a *Agent) (all string) {
	for _, path := range []string{"kv/t/?recurse", "acl/tokens", "acl/policies", "config/history", "config/service-defaults",
		"catalog/node/external"} {
		all += regexp.MustCompile(`,?"(ModifyTime|LastUsedTime)": ?"[^"]*"`).ReplaceAllString(a.Get("/v1/"+path), "")
	}
	return all
}

// The undo brings back exactly the state at the index of the wrong restore: each key that was acknowledged before that
// index, and no later one. All servers are killed at one step of the restore or of the undo.
func TestAWrongRestoreIsUndoneUnderWrites(t *testing.T) {
	busy.Excuse(t, "it has its own writes, and compares all tokens")
	t.Parallel()
	steps := []string{"none", "try", "begin", "chunk", "end", "list", "read", "undo try", "undo begin", "undo chunk", "undo end"}
	for _, killAt := range steps {
		t.Run(killAt, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) { undoUnderWrites(w, killAt) })
		})
	}
}

func stepOf(req *wire.Request) string {
	if p, ok := req.Procedure.(*wire.Copies); ok {
		return map[wire.CopyAction]string{wire.TryCopy: "try", wire.ListCopies: "list", wire.ReadCopy: "read"}[p.Action]
	}
	step, _ := wire.DecodeRestore(req.Command)
	return map[wire.RestoreStep]string{wire.RestoreBegin: "begin", wire.RestoreChunk: "chunk", wire.RestoreEnd: "end"}[step.Step]
}

func undoUnderWrites(w *World, killAt string) {
	file := stagingBackup(w, true)
	c := w.NewCluster(Spec{Servers: 3, Clients: 1, ACL: true})
	a, undoing, kill := c.Clients[0], atomic.Bool{}, make(chan struct{})
	killOnce := sync.OnceFunc(func() { close(kill) })
	a.BeforeRequest = func(req *wire.Request) {
		if step := stepOf(req); step == killAt || undoing.Load() && "undo "+step == killAt {
			killOnce()
		}
	}
	c.Start()
	a.Put("/v1/kv/t/a?flags=7&ttl=1h", "precious")
	a.Put("/v1/config", `{"Kind":"history","ExcludePrefixes":["ours/"]}`)
	a.Put("/v1/config", `{"Kind":"service-defaults","Name":"web"}`)
	a.Put("/v1/acl/token", `{"Description":"app","ServiceIdentities":[{"ServiceName":"web"}]}`)
	a.Put("/v1/catalog/register", `{"Node":"external","Address":"192.0.2.1","Service":{"Service":"db"}}`)
	before, written := settled(a), map[string]uint64{}
	var work sync.WaitGroup
	var done atomic.Bool
	work.Go(func() {
		for i := 0; !done.Load(); i++ {
			var out struct {
				Results []struct{ KV catalog.DirEntry }
			}
			r := a.Try("PUT", "/v1/txn", fmt.Sprintf(`[{"KV":{"Verb":"set","Key":"w/%d"}}]`, i))
			if r.OK() && json.Unmarshal([]byte(r.Body), &out) == nil {
				written[out.Results[0].KV.Key] = out.Results[0].KV.ModifyIndex
			}
			time.Sleep(time.Millisecond)
		}
	})
	killed := make(chan struct{})
	go func() {
		defer close(killed)
		if <-kill; killAt == "none" {
			return
		}
		time.Sleep(time.Millisecond) // the step is on its way
		for _, s := range c.Servers {
			s.Crash()
		}
		for _, s := range c.Servers {
			s.Start()
		}
	}()
	time.Sleep(50 * time.Millisecond)
	overwrite := "-overwrite=" + a.clusterID()
	w.await("the wrong restore", func() bool { _, code := a.CLI("snapshot", "restore", overwrite, file); return code == 0 })
	time.Sleep(50 * time.Millisecond)
	done.Store(true)
	work.Wait()
	var copies archive.Copies
	w.await("a copy at each server", func() bool {
		copies, _ = tryGet[archive.Copies](a, "/v1/snapshot/copies")
		return len(copies.Copies) > 0 && len(copies.Copies[0].Servers) == 3
	})
	index := copies.Copies[0].Index
	require.Equal(w, 404, a.Try("GET", "/v1/kv/t/a", "").Status)
	undoing.Store(true)
	w.await("the undo", func() bool { _, code := a.CLI("snapshot", "undo", fmt.Sprint(index)); return code == 0 })
	if killAt == "none" {
		killOnce()
	}
	<-killed
	w.await("the cluster", c.Ready)
	require.Equal(w, before, settled(a))
	keys := get[[]string](a, "/v1/kv/w/?keys")
	for key, at := range written {
		require.Equal(w, at < index, strings.Contains(strings.Join(keys, " ")+" ", key+" "), "%s at %d, restore at %d", key, at, index)
	}
}

func TestCopiesStayUntilTheyExpireOrAreDeleted(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		a, other := c.Servers[0], c.Servers[1]
		file := a.backUp()
		var indexes []string
		for _, value := range []string{"first", "second"} {
			a.Put("/v1/kv/k", value)
			indexes = append(indexes, undoCommand.FindStringSubmatch(a.run("snapshot", "restore", file))[1])
		}
		a.Stop()
		require.NoError(w, os.RemoveAll(filepath.Join(a.DataDir, "server", "replaced")))
		a.Start()
		w.await("the cluster", c.Ready)
		a.run("snapshot", "save", "-copy="+indexes[0], file)
		require.Contains(w, a.run("kv", "export", "-snapshot="+file, "k"), "Zmlyc3Q=", "another server has served it")
		require.Contains(w, a.run("history", "show", indexes[1]), "snapshot undo "+indexes[1])
		a.run("snapshot", "copies", "-delete="+indexes[0])
		require.Contains(w, a.refuses("snapshot", "undo", indexes[0]), "No server has a copy")
		for _, path := range other.files() {
			info, err := os.Stat(filepath.Join(other.DataDir, path))
			require.NoError(w, err)
			require.False(w, strings.HasPrefix(path, "server/replaced") && info.Mode().Perm()&0o077 != 0, path)
		}

		other.Stop()
		kept, err := filepath.Glob(filepath.Join(other.DataDir, "server", "replaced", "*"))
		require.NoError(w, err)
		require.Len(w, kept, 1)
		made := time.Now().Add(5*time.Minute - wire.CopyRetention).Unix()
		require.NoError(w, os.Rename(kept[0], filepath.Join(filepath.Dir(kept[0]), fmt.Sprint(indexes[1], "-", made))))
		other.Start()
		w.await("the cluster", c.Ready)
		require.Len(w, get[archive.Copies](a, "/v1/snapshot/copies").Copies[0].Servers, 2)
		time.Sleep(11 * time.Minute)
		require.Equal(w, []string{"s3"}, get[archive.Copies](a, "/v1/snapshot/copies").Copies[0].Servers)
	})
}

func TestWithoutACopyARestoreNeedsAFlag(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		file := a.backUp()
		a.Put("/v1/kv/k", "precious")
		require.NoError(w, os.WriteFile(filepath.Join(a.DataDir, "server", "replaced"), nil, 0o600))
		require.Contains(w, a.refuses("snapshot", "restore", file), "-allow-no-copy")
		require.Equal(w, "precious", a.Get("/v1/kv/k?raw"))
		require.Contains(w, a.run("snapshot", "restore", "-allow-no-copy", file), "this restore may be final")
		require.Equal(w, 404, a.Try("GET", "/v1/kv/k", "").Status)
	})
}

func TestARestoreKeepsTheHistory(t *testing.T) {
	withServer(t, "disable_history = true", func(w *World, a *Agent) {
		a.Put("/v1/kv/k", "old")
		file := a.backUp()
		a.writeEntry(`{"Kind":"history","ExcludePrefixes":["ours/"]}`)
		a.Must("DELETE", "/v1/kv/k", "")
		require.Contains(w, a.run("snapshot", "restore", file), "it stays on")
		a.run("snapshot", "restore", "-overwrite="+a.clusterID(), stagingBackup(w, false))
		require.Contains(w, a.Get("/v1/history?deletions&name=k"), `"delete"`)
		status := get[catalog.HistoryStatus](a, "/v1/history/status")
		require.Equal(w, []string{"ours/", "theirs/"}, status.ExcludePrefixes)
	})
}

func TestARestoreGrantsNobodyAccess(t *testing.T) {
	t.Parallel()
	for _, format := range []uint8{level.Newest - 1, level.Newest} {
		Run(t, func(w *World) {
			a := w.NewAgent("s1", "server = true, bootstrap_expect = 1")
			a.Level = format
			a.Start().awaitLeader()
			withoutACLs := a.backUp()
			a.Config = append(a.Config, `acl { enabled = true, default_policy = "deny" }`)
			a.Restart()
			a.awaitLeader()
			var root, leaked, backup catalog.Token
			create := func(path, body string, into *catalog.Token) {
				require.NoError(w, json.Unmarshal([]byte(a.Put(path, body)), into))
			}
			create("/v1/acl/bootstrap", "", &root)
			a.Token = root.SecretID
			create("/v1/acl/token", `{"Policies":[{"Name":"global-management"}]}`, &leaked)
			works := func(t catalog.Token) bool {
				return a.Do(time.Second, "GET", "/v1/acl/tokens", "", "X-Consul-Token", t.SecretID).OK()
			}
			file := a.backUp()
			a.Must("DELETE", "/v1/acl/token/"+leaked.AccessorID, "")
			require.Contains(w, a.run("snapshot", "restore", file), leaked.AccessorID)
			require.False(w, works(leaked))
			a.run("snapshot", "restore", "-revive-tokens", file)
			require.True(w, works(leaked))

			a.Put("/v1/acl/policy", `{"Name":"backup","Rules":"acl = \"write\""}`)
			create("/v1/acl/token", `{"Policies":[{"Name":"backup"}]}`, &backup)
			a.Token = backup.SecretID
			undo := undoCommand.FindStringSubmatch(a.run("snapshot", "restore", withoutACLs))[1]
			require.Equal(w, 403, a.Try("PUT", "/v1/acl/bootstrap", "").Status)
			require.Equal(w, 403, a.Try("PUT", "/v1/kv/k", "").Status, "the token has gained nothing")
			require.Equal(w, []bool{true, false}, []bool{works(backup), works(root)})
			a.run("snapshot", "undo", undo)
			require.Equal(w, []bool{true, true, true}, []bool{works(backup), works(root), works(leaked)})
			require.NotContains(w, a.Get("/v1/acl/policies"), "snapshot-restore")
		})
	}
}

// overLoad is the value of -overwrite for a new cluster. It is empty unless the load of package busy has written data.
func (a *Agent) overLoad() string {
	if !busy.Wanted(a.w) {
		return ""
	}
	return a.clusterID()
}

// rebuildFrom restores another cluster's backup into a new cluster.
func (a *Agent) rebuildFrom(file string) string {
	return a.run("snapshot", "restore", "-overwrite="+a.overLoad(), file)
}
