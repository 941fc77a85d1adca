package formats

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/archive"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

const nodeID = "adf4238a-882b-9ddc-4a9d-5b6758e4159e"

// history is a log that puts something into every table of version 1. It must not change, because the files were made
// from it.
func history() []raft.Entry {
	node := func(name string) *catalog.Register {
		return &catalog.Register{ID: "b6d1d6a2-0000-0000-0000-00000000000" + name, Node: name, Address: "192.0.2." + name}
	}
	web, gone := node("1"), node("2")
	web.Service = filled(&catalog.NodeService{}, "RaftIndex", "Mesh", "Ports") // the file is older than these
	web.Checks = []*catalog.HealthCheck{filled(&catalog.HealthCheck{Node: "1", Status: catalog.HealthPassing,
		ServiceID: web.Service.ID}, "RaftIndex", "PeerName", "SessionName", "StatusSince"), {Node: "1", CheckID: "plain", Status: catalog.HealthCritical}}
	place := filled(&catalog.Coordinate{Node: "1"}, "Segment", "RaftIndex")
	server := raft.Server{ID: nodeID, Address: "127.0.0.1:8300", Suffrage: raft.Voter}
	log := []raft.Entry{{Type: raft.EntryConfig, Config: &raft.Configuration{Servers: []raft.Server{server}}},
		{Type: raft.EntryNoop}}
	for _, c := range []catalog.Command{
		web, gone, node("3"), &catalog.Deregister{Node: "2"},
		&catalog.KVWrite{Op: catalog.KVSet, Key: "a/b", Value: []byte("value"), Flags: 300},
		&catalog.KVWrite{Op: catalog.KVSet, Key: "gone", Value: []byte("value")},
		&catalog.KVWrite{Op: catalog.KVDelete, Key: "gone"},
		&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet, KV: &catalog.DirEntry{Key: "txn"}}}},
		&catalog.UpdateCoordinates{Updates: []catalog.Coordinate{*place}},
		&catalog.SetAutopilot{Config: *filled(&catalog.AutopilotConfig{}, "RaftIndex", "AutopilotExtras")},
	} {
		log = append(log, raft.Entry{Type: raft.EntryCommand, Data: wire.AppendCommand(nil, c)})
	}
	for i := range log {
		log[i].Index, log[i].Term = uint64(i+1), 1+uint64(i)/5
	}
	return log
}

func memory(t *testing.T) *runner.Disk {
	d, err := runner.OpenMemory(nodeID)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

// contents are the answers to queries that together show the whole catalog.
func contents(t *testing.T, d *runner.Disk) string {
	var b strings.Builder
	for _, q := range []catalog.Query{
		&catalog.NodesQuery{}, &catalog.ServicesQuery{}, &catalog.NodeServicesQuery{Node: "1"},
		&catalog.StateChecksQuery{State: catalog.HealthAny}, &catalog.KVListQuery{}, &catalog.CoordinatesQuery{},
		&catalog.AutopilotQuery{},
	} {
		a, _, err := d.Machine.Read(q)
		require.NoError(t, err)
		fmt.Fprintf(&b, "%s%s\n%s", headMark, reflect.TypeOf(q).Elem().Name(), describe(&a.Value))
	}
	return b.String()
}

// send returns a server's state as another server gets it.
func send(t *testing.T, d *runner.Disk) raft.ChunkWrite {
	meta, chunk, _, done, err := d.Machine.ReadChunk(raft.ChunkRead{})
	require.NoError(t, err)
	require.True(t, done)
	return raft.ChunkWrite{Meta: meta, Chunk: chunk, Done: true}
}

// TestSnapshots: a server's state as it is sent to others, with all keys and values of its store.
func TestSnapshots(t *testing.T) {
	t.Parallel()
	from, to := memory(t), memory(t)
	_, err := from.Machine.Apply(history())
	require.NoError(t, err)
	sent := send(t, from)
	sent.Chunk = frozen(t, "state/snapshot", sent.Chunk)
	require.NoError(t, to.Machine.WriteChunk(sent))
	described(t, "state/content.txt", contents(t, to))
}

// TestReceipts: the stamps of writes in the log, and their receipts in the state.
func TestReceipts(t *testing.T) {
	t.Parallel()
	from := memory(t)
	stamps := []*wire.Stamp{{ID: wire.WriteID{1}, Owner: 7, Tick: 300}, filled(&wire.Stamp{}, "Retry")}
	var log []raft.Entry
	for i, c := range []catalog.Command{&catalog.KVWrite{Op: catalog.KVSet, Key: "k"}, &catalog.Deregister{Node: "n"}} {
		data := frozen(t, fmt.Sprint("state/stamped-", i), wire.Stamped(wire.AppendCommand(nil, c), stamps[i]))
		log = append(log, raft.Entry{Index: uint64(i + 1), Term: 1, Type: raft.EntryCommand, Data: data})
	}
	out, err := from.Machine.Apply(log)
	require.NoError(t, err)
	sent := send(t, from)
	for _, chunk := range [][]byte{kept(t, "state/receipts", nil), frozen(t, "state/receipts-covered", sent.Chunk)} {
		to := memory(t)
		sent.Chunk = chunk
		require.NoError(t, to.Machine.WriteChunk(sent))
		for i, stamp := range stamps {
			found, _, err := to.Machine.Receipts().Find(&wire.Write{ID: stamp.ID, Age: 1})
			require.NoError(t, err)
			require.Equal(t, &wire.Receipt{Stamp: *stamp, Result: &out.Results[i]}, found)
		}
	}
}

// TestRecordedChanges: log entries with their origins, and the history that they leave in the state.
func TestRecordedChanges(t *testing.T) {
	t.Parallel()
	from := memory(t)
	origin := filled(&catalog.Origin{})
	postponed, _ := wire.CutOrigin(frozen(t, "state/origin-no-expiry", wire.WithOrigin(origin, []byte("command"))))
	require.Equal(t, origin, &postponed)
	origin.NoExpiry = false
	defined, _ := wire.CutOrigin(frozen(t, "state/origin-definitions", wire.WithOrigin(origin, []byte("command"))))
	require.Equal(t, origin, &defined)
	origin.Definitions = ""
	finished, _ := wire.CutOrigin(frozen(t, "state/origin-checks", wire.WithOrigin(origin, []byte("command"))))
	require.Equal(t, origin, &finished)
	origin.Checks = false
	rehearsed, _ := wire.CutOrigin(frozen(t, "state/origin-rehearsed", wire.WithOrigin(origin, []byte("command"))))
	require.Equal(t, origin, &rehearsed)
	origin.Limited, origin.Rows = false, ""
	var log []raft.Entry
	for i, c := range []catalog.Command{&catalog.TendHistory{Found: true, Elected: true},
		&catalog.Register{Node: "n", Address: "192.0.2.1", Service: &catalog.NodeService{Service: "web"},
			Check: &catalog.HealthCheck{CheckID: "c", Output: "down"}},
		&catalog.KVWrite{Op: catalog.KVSet, Key: "a/b", Value: []byte("value")},
		&catalog.KVWrite{Op: catalog.KVDeleteTree, Key: "a/"},
		&catalog.RevertKeys{Scope: catalog.KeyScope{Prefix: true}, Undo: 4},
	} {
		data := wire.WithOrigin(origin, wire.AppendCommand(nil, c))
		log = append(log, raft.Entry{Index: uint64(i + 1), Term: 1, Type: raft.EntryCommand,
			Data: frozen(t, fmt.Sprint("state/origin-", i), data)})
	}
	_, err := from.Machine.Apply(log)
	require.NoError(t, err)
	sent := send(t, from)
	oneQueue, err := os.ReadFile(path("state/history-one-queue")) // it has the deletion among the other changes of keys
	require.NoError(t, err)
	for _, sent.Chunk = range [][]byte{frozen(t, "state/history", sent.Chunk), oneQueue} {
		to := memory(t)
		require.NoError(t, to.Machine.WriteChunk(sent))
		a, _, err := to.Machine.Read(&catalog.HistoryQuery{})
		require.NoError(t, err)
		records, err := json.MarshalIndent(a.Value, "", "  ")
		require.NoError(t, err)
		described(t, "state/history.txt", string(records)+"\n")
	}
}

// cluster answers as a cluster of one server would.
type cluster struct {
	t    *testing.T
	disk *runner.Disk
}

func (c cluster) Do(_ context.Context, req *wire.Request) *wire.Response {
	resp := &wire.Response{}
	if req.Procedure != nil {
		return &wire.Response{Reply: &wire.Reply{Standing: &wire.Standing{}}}
	}
	if req.Read != nil {
		node.ReadFrom(c.disk.Machine, &node.ReadTask{Query: req.Read.Query, Response: resp})
		return resp
	}
	next := c.disk.Machine.Applied().Index + 1
	out, err := c.disk.Machine.Apply([]raft.Entry{{Index: next, Term: 1, Type: raft.EntryCommand, Data: req.Command}})
	require.NoError(c.t, err)
	resp.Result = &out.Results[0]
	return resp
}

// TestArchives: the files of `snapshot save`, also in the form that the first releases wrote.
func TestArchives(t *testing.T) {
	t.Parallel()
	from := memory(t)
	_, err := from.Machine.Apply(history())
	require.NoError(t, err)
	saved, err := archive.Save(t.Context(), cluster{t, from}, wire.Default, t.TempDir())
	require.NoError(t, err)
	defer saved.Close()
	var now bytes.Buffer
	require.NoError(t, saved.Write(&now))
	want, err := os.ReadFile(path("state/content.txt"))
	require.NoError(t, err)
	var to *runner.Disk
	first, consuls := kept(t, "state/archive.snap", nil), kept(t, "state/archive-consul.snap", now.Bytes())
	for _, then := range [][]byte{now.Bytes(), first, consuls} {
		to = memory(t)
		done, err := archive.LoadFor(t.Context(), cluster{t, to}, bytes.NewReader(then), t.TempDir())
		require.NoError(t, err)
		require.NoError(t, done.Restore(t.Context(), cluster{t, to}))
		require.NoError(t, done.Close())
		require.Empty(t, done.Missing)
		require.EqualValues(t, len(history()), done.Index)
		require.Equal(t, nonsense.ReplaceAllString(string(want), ""), contents(t, to))
	}

	again, sent := memory(t), send(t, to)
	sent.Chunk = kept(t, "state/restored", sent.Chunk) // it has the restore's random name
	require.NoError(t, again.Machine.WriteChunk(sent))
	described(t, "state/content.txt", contents(t, again))
}

// nonsense are the durations in the history that are none. No client can register them, and archives have numbers.
var nonsense = regexp.MustCompile(`(?m)^.*Definition\.(Interval|Timeout|Deregister\w+) = .*\n`)
