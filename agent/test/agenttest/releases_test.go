package agenttest

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node/datadir"
	"concord/agent/test/busy"
	"concord/catalog/level"
	"concord/raft"
)

const storedByReleases = "../testdata/releases"

// stored is what the users of a release have stored. The script agent/test/testdata/releases/record describes it.
type stored struct {
	dir   string
	reads map[string]string // the release's responses, by path
}

// TestStoredDataOfEachRelease upgrades each release with all agents stopped, and restores its archive into a new cluster.
// Each response must have all that the release's response had.
func TestStoredDataOfEachRelease(t *testing.T) {
	busy.Excuse(t, "it compares whole lists")
	t.Parallel()
	names := []string{"concord.0.1", "concord.7-unfinished"}
	for _, r := range level.Releases()[:len(level.Releases())-1] {
		names = append(names, r.Name)
	}
	for _, name := range names {
		t.Run(name+"/directories", func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				s := w.unpack(name)
				c := w.NewCluster(s.spec(3))
				for _, a := range c.Agents() {
					a.DataDir = filepath.Join(s.dir, a.Name)
				}
				for _, a := range c.Servers {
					require.Greater(w, a.unappliedCommands(), 5, "the start of %s has a log to replay", a.Name)
				}
				client := c.Clients[0]
				client.Flags = []string{"-config-file=" + filepath.Join(s.dir, "c1.hcl")}
				c.Start()
				time.Sleep(3 * time.Minute) // for all that the leader and the agents write by themselves
				for path := range s.reads {
					s.compare(client, path, byAgents)
					if !strings.HasPrefix(path, "/v1/agent/") {
						each(c.Servers, func(a *Agent) { s.compare(a, path, byAgents) })
					}
				}
				require.Equal(w, "true", client.Put("/v1/kv/new", "x"))
				require.Contains(w, client.Get("/v1/operator/upgrade"), `"Phase":"ready","Format":"concord.7"`)
				require.Contains(w, client.Put("/v1/operator/upgrade/finish", ""), `"Phase":"finished","Format":"concord.8"`)
				each(c.Agents(), func(a *Agent) { require.NotRegexp(w, `damaged|corrupt|unreadable`, a.Log()) })
			})
		})
		t.Run(name+"/archive", func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				s := w.unpack(name)
				spec := s.spec(1)
				spec.Prefix, spec.Clients = "new-", 0
				a := w.Cluster(spec).Servers[0]
				a.Put("/v1/snapshot", s.read(w, "backup.snap"))
				for path := range s.reads {
					ignored := slices.Concat(byAgents, []string{"ModifyTime", "StatusSince"}) // archives lack these
					if path == "/v1/config/api-gateway" {                                     // the leader judges a restored gateway again
						ignored = append(ignored, "LastTransitionTime", "ModifyIndex")
					}
					if !notInArchives.MatchString(path) {
						s.compare(a, path, ignored)
					}
				}
			})
		})
	}
}

// byAgents are the fields that change with the release of an agent, and with time. A root's SerialNumber shows only
// some bits of the number in its RootCert.
var byAgents = []string{"consul-version", "SerialNumber", "LastUsedTime", "DaysRemaining"}

// notInArchives matches the reads of what the agents own, and of the history.
var notInArchives = regexp.MustCompile(`^/v1/(agent/|history|catalog/services|catalog/service/(web|db|cache))`)

// unpack extracts the data of a release, and moves the clock to a minute after its recording.
func (w *World) unpack(release string) stored {
	file, err := os.Open(filepath.Join(storedByReleases, release+".tar.gz"))
	require.NoError(w, err)
	defer file.Close()
	packed, err := gzip.NewReader(file)
	require.NoError(w, err)
	s := stored{dir: filepath.Join(w.dir, release), reads: map[string]string{}}
	for files := tar.NewReader(packed); ; {
		h, err := files.Next()
		if err == io.EOF {
			break
		}
		require.NoError(w, err)
		content, err := io.ReadAll(files)
		require.NoError(w, err)
		if path := filepath.Join(s.dir, h.Name); h.Typeflag == tar.TypeDir {
			require.NoError(w, os.MkdirAll(path, h.FileInfo().Mode().Perm()))
		} else {
			require.NoError(w, os.WriteFile(path, content, h.FileInfo().Mode().Perm()))
		}
	}
	for line := range strings.Lines(s.read(w, "reads")) {
		path, response, _ := strings.Cut(line, " ")
		s.reads[path] = response
	}
	require.Greater(w, len(s.reads), 8)
	killed, err := strconv.ParseInt(strings.TrimSpace(s.read(w, "time")), 10, 64)
	require.NoError(w, err)
	time.Sleep(time.Until(time.Unix(killed, 0)) + time.Minute)
	return s
}

func (s stored) read(w *World, name string) string {
	content, err := os.ReadFile(filepath.Join(s.dir, name))
	require.NoError(w, err)
	return string(content)
}

func (s stored) spec(servers int) Spec {
	return Spec{Servers: servers, Clients: 1, Encrypt: true, ACL: s.reads["/v1/acl/tokens"] != ""}
}

// unappliedCommands counts those in the log of a stopped server. It opens a copy of the data directory.
func (a *Agent) unappliedCommands() (n int) {
	copied := a.DataDir + "-copy"
	require.NoError(a.w, os.CopyFS(copied, os.DirFS(a.DataDir)))
	dir, err := datadir.Open(copied)
	require.NoError(a.w, err)
	defer dir.Close()
	id, err := dir.FoundID()
	require.NoError(a.w, err)
	start := datadir.Start{NodeID: id, Log: hclog.NewNullLogger(), Alone: true}
	start.Volume.MaxReserve = 1 << 20
	disk, err := dir.OpenServer(start)
	require.NoError(a.w, err)
	defer disk.Close()
	found := disk.Initial().Raft
	require.NotZero(a.w, found.Applied, "the state has a part of the data")
	for _, e := range found.Entries {
		if e.Index > found.Applied && e.Type == raft.EntryCommand {
			n++
		}
	}
	return n
}

// compare reads a path from an agent's own state.
func (s stored) compare(a *Agent, path string, ignored []string) {
	a.w.Helper()
	var was, is any
	require.NoError(a.w, json.Unmarshal([]byte(s.reads[path]), &was))
	a.JSON(path+map[bool]string{false: "?stale", true: "&stale"}[strings.Contains(path, "?")], &is)
	if lost := differences("", was, is, ignored); len(lost) > 0 {
		a.w.Errorf("%s at %s:\n%s", path, a.Name, strings.Join(lost, "\n"))
	}
}

// differences lists what a JSON value has lost or changed. It may have gained fields, and write an empty one otherwise.
func differences(at string, was, is any, ignored []string) (all []string) {
	if isEmpty(was) && isEmpty(is) {
		return nil
	}
	switch was := was.(type) {
	case map[string]any:
		if is, ok := is.(map[string]any); ok {
			for name := range was {
				if !slices.Contains(ignored, name) {
					all = append(all, differences(at+"."+name, was[name], is[name], ignored)...)
				}
			}
			return all
		}
	case []any:
		if is, ok := is.([]any); ok && len(is) == len(was) {
			for i := range was {
				all = append(all, differences(fmt.Sprintf("%s[%d]", at, i), was[i], is[i], ignored)...)
			}
			return all
		}
	default:
		if was == is {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s was %.300v, and is %.300v", at, fmt.Sprint(was), fmt.Sprint(is))}
}

func isEmpty(v any) bool {
	text, _ := json.Marshal(v)
	return slices.Contains([]string{"null", "0", "[]", "{}"}, string(text))
}
