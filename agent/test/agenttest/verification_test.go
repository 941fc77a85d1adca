package agenttest

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
)

// incompressible is a text that is stored as it is, and in the state in a blob file.
func incompressible() string {
	var text strings.Builder
	for text.Len() < 20<<10 {
		text.WriteString(rand.Text())
	}
	return text.String()
}

// rot flips a bit in each copy of a text in some files, and returns a function that flips them back.
func (a *Agent) rot(pattern, text string) (undo func()) {
	paths, err := filepath.Glob(filepath.Join(a.DataDir, pattern))
	require.NoError(a.w, err)
	places := map[string][]int{}
	for _, path := range paths {
		contents, _ := os.ReadFile(path)
		for at := 0; bytes.Contains(contents[at:], []byte(text)); at++ {
			at += bytes.Index(contents[at:], []byte(text))
			places[path] = append(places[path], at)
		}
	}
	require.NotEmpty(a.w, places, pattern)
	write := func(first byte) {
		for path, all := range places {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			require.NoError(a.w, err)
			for _, at := range all {
				_, err = f.WriteAt([]byte{first}, int64(at))
				require.NoError(a.w, err)
			}
			require.NoError(a.w, f.Close())
		}
	}
	write(text[0] ^ 1)
	return func() { write(text[0]) }
}

const (
	blobFiles     = "server/state/*/*.blob"
	verifications = "/v1/operator/raft/configuration?stale&verification"
)

// damageFinding is what doctor says about damage.
func (a *Agent) damageFinding() (what string) {
	for _, f := range a.examine() {
		if f.Name == "data-damaged" {
			what += f.What
		}
	}
	return what
}

func TestAServerFindsAndRepairsDamageThatNobodyReads(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, value := w.Cluster(Spec{Servers: 3, Clients: 1}), incompressible()
		client, harmed := c.Clients[0], c.Followers()[0]
		client.Put("/v1/kv/large", value)
		harmed.awaitBody("/v1/kv/large?raw&stale", value)
		harmed.Stop() // which flushes the state
		harmed.Start()
		harmed.rot(blobFiles, value[:20])
		w.Within(time.Minute, "a new state", func() bool { return strings.Contains(harmed.Log(), "has a whole state again") })
		require.Regexp(w, `found damage in the data directory.*\.blob`, harmed.Log())
		harmed.awaitBody("/v1/kv/large?raw&stale", value)
		harmed.rot("serf/member", harmed.Name)
		for _, s := range c.Servers {
			w.Within(2*time.Minute, "the next pass", shows(s, verifications, `["small files"]`))
		}
		out, code := client.CLI("doctor")
		require.Contains(w, out, harmed.Name+" has damage in its small files.")
		require.Equal(w, 2, code)
		require.Regexp(w, `each server's files: s1 \(\w+ ago\), s2 \(\w+ ago\), s3 \(\w+ ago\)`, out)
		require.NotContains(w, client.Get("/v1/operator/raft/configuration"), "Verification")

		harmed.rot("server/state/CURRENT", "1")
		require.ErrorContains(w, harmed.Process().VerifyFiles(t.Context()), "serf/member")
		require.Regexp(w, `found damage in the data directory.*CURRENT`, harmed.Log())
		harmed.Stop()
		harmed.Start()
		require.NoDirExists(w, filepath.Join(harmed.DataDir, "server.damaged"), "it has written CURRENT again")
		w.Within(time.Minute, "the end of the damage", func() bool {
			return harmed.Process().VerifyFiles(t.Context()) == nil
		})
		require.Empty(w, harmed.damageFinding())
	})
}

func TestAPassThatCannotReadIsNeitherCompleteNorDamage(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		a.Stop()
		a.Start()
		loop := filepath.Join(a.DataDir, "server", "state", "CURRENT")
		require.NoError(w, os.Symlink(loop, loop))
		w.Within(time.Minute, "the warning", func() bool { return strings.Contains(a.Log(), "could not verify") })
		require.Contains(w, a.Get(verifications), `"Completed":false,"Overdue":false,"Damaged":[]`)
		require.NoError(w, os.Remove(loop))
		w.Within(2*time.Minute, "the next pass", shows(a, verifications, `"Completed":true`))
	})
}

// The only server goes on with its damage. A client agent must not take that for an outage, in which its default policy
// would allow everything.
func TestAnUnreadablePolicyAllowsNothing(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, Config: `acl { default_policy = "allow" }`})
		server, client, comment := c.Servers[0], c.Clients[0], incompressible()
		policy, err := json.Marshal(map[string]string{"Name": "p", "Rules": `agent_prefix "" { policy = "deny" } # ` + comment})
		require.NoError(w, err)
		server.Put("/v1/acl/policy", string(policy))
		const secret = "0b6f3c9e-5a41-4d7b-9c2e-7f1a8d3e6b50"
		server.Put("/v1/acl/token", `{"SecretID": "`+secret+`", "Policies": [{"Name": "p"}]}`)
		server.Stop()
		server.Start()
		undo := server.rot(blobFiles, comment[:20])
		w.Within(time.Minute, "the first pass", shows(client, verifications, `["state"]`))
		require.Contains(w, client.damageFinding(), "in its state")
		require.Regexp(w, `disk.damaged","Value":1`, server.Get("/v1/agent/metrics"))
		client.Put("/v1/kv/other", "works")
		ask := func() Response { return client.Do(time.Minute, "GET", "/v1/agent/self?token="+secret, "") }
		require.Equal(w, http.StatusInternalServerError, ask().Status)

		undo()
		require.NoError(w, server.Process().VerifyFiles(t.Context()))
		require.Empty(w, client.damageFinding())
		require.Equal(w, http.StatusForbidden, ask().Status)
	})
}

func TestDoctorReadsAllOfADirectoryAndChangesNothing(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a, value := w.Cluster(Spec{Servers: 1}).Servers[0], incompressible()
		a.Put("/v1/kv/large", value)
		a.Put("/v1/kv/later", "x")
		a.Stop()
		inspect := func() []doctor.Finding {
			before, found := modificationTimes(w, a.DataDir), a.examine("-data-dir="+a.DataDir)
			require.Equal(w, before, modificationTimes(w, a.DataDir))
			return slices.DeleteFunc(found, func(f doctor.Finding) bool { return strings.HasPrefix(f.Name, "disk-") })
		}
		require.Empty(w, inspect())
		out, _ := a.CLI("doctor", "-data-dir="+a.DataDir)
		require.Contains(w, out, "MiB to verify the files")
		for _, harm := range []struct{ files, text, finding, what string }{
			{blobFiles, value[:20], "data-damaged", ".blob"},
			{"server/state/0/*.sst", "rocksdb", "data-damaged", ".sst"},
			{"server/state/0/MANIFEST-*", "leveldb", "data-damaged", "MANIFEST"},
			{"serf/member", a.Name, "data-damaged", "serf/member"},
			{"server/raft/FORMAT", "3", "data-damaged", "FORMAT"},
			{"server/raft/*.log", value[:20], "data-unreadable", "corrupt"},
		} {
			undo := a.rot(harm.files, harm.text)
			found := inspect()
			require.Len(w, found, 1, harm.files)
			require.Equal(w, harm.finding, found[0].Name, harm.files)
			require.Contains(w, found[0].What, harm.what)
			undo()
		}
	})
}

func modificationTimes(w *World, dir string) map[string]time.Time {
	times := map[string]time.Time{}
	require.NoError(w, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != dir {
			times[path] = info.ModTime()
		}
		return err
	}))
	return times
}
