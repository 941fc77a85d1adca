package formats

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/datadir"
	"concord/agent/node/local"
	"concord/agent/node/local/definitions"
	"concord/agent/node/runner"
	"concord/catalog"
	"concord/gossip"
	"concord/raft"
	"concord/store/raftlog"
)

var saved = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// writeAgent writes the files of every agent.
func writeAgent(t *testing.T, dir string) *datadir.Dir {
	d, err := datadir.Open(dir)
	require.NoError(t, err)
	_, err = d.NodeID(nodeID)
	require.NoError(t, err)
	files, err := runner.OpenFiles(filepath.Join(dir, "serf"))
	require.NoError(t, err)
	ring, err := gossip.NewKeyring("c2l4dGVlbiBieXRlcy4uLg==", "b3RoZXIgc2l4dGVlbiBieQ==")
	require.NoError(t, err)
	for name, data := range map[string]string{
		node.SavedIncarnation: "17",
		node.SavedEventClock:  "300",
		node.SavedMember:      "192.0.2.1:8301 one",
		node.SavedPeers:       "192.0.2.2:8301\n192.0.2.3:8301\n",
		node.SavedKeyring:     string(ring.Marshal()),
	} {
		require.NoError(t, files.Write(name, []byte(data)))
	}
	store, err := definitions.Open(dir)
	require.NoError(t, err)
	ttl := local.CheckDefinition{ID: "ttl", Name: "TTL", TTL: time.Minute}
	younger := strings.Fields(`Args DockerContainerID GRPC GRPCUseTLS H2PING H2PingUseTLS Native OSService Proxy Sidecar
		SidecarOf Token UDP Ports SharesHeartbeats`) // fields that are written only if they are set
	state := local.CheckState{Status: catalog.HealthPassing, Output: "fine", Remaining: time.Minute}
	require.Empty(t, store.Apply([]local.PersistOp{
		{Kind: local.PersistService, ID: "web", Service: filled(&local.ServiceDefinition{ID: "web"}, younger...)},
		{Kind: local.PersistCheck, ID: "ttl", Check: &ttl},
		{Kind: local.PersistCheckState, ID: "ttl", State: &state},
	}, saved))
	return d
}

// writeServer writes a server's further files: its log has one entry that is not applied yet.
func writeServer(t *testing.T, d *datadir.Dir) {
	disk, err := runner.OpenDisk(d.Server(), nodeID, nil)
	require.NoError(t, err)
	log := history()
	require.NoError(t, disk.Log.SetPromise("promise"))
	w := disk.Log.Begin()
	require.NoError(t, w.Add(&raft.HardState{Term: 9, VotedFor: nodeID}, log))
	require.NoError(t, w.Commit())
	_, err = disk.Machine.Apply(log[:len(log)-1])
	require.NoError(t, err)
	require.NoError(t, disk.Close())
	trim(t, filepath.Join(d.Server(), "raft"))
}

// trim removes the zeros ahead of the end of a log. They need no example.
func trim(t *testing.T, dir string) {
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	require.NoError(t, err)
	require.NotEmpty(t, logs)
	for _, file := range logs {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, bytes.TrimRight(data, "\x00"), 0o600))
	}
}

// TestLogs: a log of several files. Its beginning was dropped, and another leader's entries once replaced its end.
func TestLogs(t *testing.T) {
	t.Parallel()
	now, then := t.TempDir(), t.TempDir()
	log, err := raftlog.OpenSized(vfs.Default, now, raftlog.Sizes{Segment: 1 << 10})
	require.NoError(t, err)
	require.NoError(t, log.Claim(nodeID))
	entries := history()
	for i, e := range entries {
		w := log.Begin()
		require.NoError(t, w.Add(&raft.HardState{Term: e.Term, VotedFor: nodeID}, entries[i:i+1]))
		require.NoError(t, w.Commit())
	}
	w := log.Begin()
	require.NoError(t, w.Add(&raft.HardState{Term: 8}, []raft.Entry{{Index: 9, Term: 8, Type: raft.EntryNoop}}))
	require.NoError(t, w.Commit())
	require.NoError(t, log.CompactTo(raft.SnapshotMeta{Index: 5, Term: 1, Config: *entries[0].Config, ConfigIndex: 1}))
	require.NoError(t, log.Close())
	trim(t, now)
	keptFolder(t, "log", now)
	require.NoError(t, os.CopyFS(then, os.DirFS(path("log"))))
	require.Equal(t, files(t, now), files(t, then))

	log, err = raftlog.Open(vfs.Default, then)
	require.NoError(t, err)
	defer log.Close()
	state := log.State()
	found, err := log.Entries(state.FirstIndex, state.LastIndex, 1<<20)
	require.NoError(t, err)
	described(t, "log.txt", describe(&state)+describe(&found))
}

// TestDataDirectories: agents of both roles start again from these files.
func TestDataDirectories(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"client", "server"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			now, then := t.TempDir(), t.TempDir()
			d := writeAgent(t, now)
			if role == "server" {
				writeServer(t, d)
			}
			require.NoError(t, d.Close())
			keptFolder(t, "data-"+role, now)
			require.NoError(t, os.CopyFS(then, os.DirFS(path("data-"+role))))
			written := files(t, then)
			id, _, _ := strings.Cut(written["node-id"], "\n")
			written["node-id"] = id + "\n" // the first releases wrote a checksum behind it
			require.Equal(t, withoutConsul(t, files(t, now)), withoutConsul(t, written))
			readAgent(t, then)
			if role == "server" {
				readServer(t, then)
			}
		})
	}
}

// withoutConsul leaves out what only Consul reads in definitions. Earlier releases ignore those fields, and remove the
// files when they start.
func withoutConsul(t *testing.T, all map[string]string) map[string]string {
	for name, text := range all {
		folder, _, _ := strings.Cut(name, "/")
		switch {
		case folder != "services" && folder != "checks":
			continue
		case strings.HasSuffix(name, ".tmp"):
			delete(all, name)
			continue
		}
		var content map[string]any
		require.NoError(t, json.Unmarshal([]byte(text), &content))
		for _, field := range []string{"Source", "Status", "Output", "Expires"} {
			delete(content, field)
		}
		if service, ok := content["service"].(map[string]any); ok {
			delete(service, "Service")
			delete(service, "Connect")
		}
		own, err := json.Marshal(content)
		require.NoError(t, err)
		all[name] = string(own)
	}
	return all
}

func readAgent(t *testing.T, dir string) {
	store, err := definitions.Open(dir)
	require.NoError(t, err)
	found, problems, err := store.Load(saved)
	require.NoError(t, err)
	require.Empty(t, problems)
	described(t, "definitions.txt", describe(&found))
}

func readServer(t *testing.T, dir string) {
	d, err := datadir.OpenExisting(dir)
	require.NoError(t, err)
	defer d.Close()
	require.NoError(t, d.Check())
	disk, err := runner.OpenDisk(d.Server(), nodeID, nil)
	require.NoError(t, err)
	defer disk.Close()
	found := disk.Initial()
	described(t, "data-server.txt", describe(&found))
	log, err := disk.Log.Entries(1, found.Raft.Entries[0].Index, 1<<20)
	require.NoError(t, err)
	require.Equal(t, history(), log)
	_, err = disk.Machine.Apply(found.Raft.Entries)
	require.NoError(t, err)
	described(t, "state/content.txt", contents(t, disk))
}

// files are the files of a data directory that depend only on their content. Those of Pebble do not.
func files(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(name, "server/state/0/") {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(data)
		return err
	}))
	return all
}
