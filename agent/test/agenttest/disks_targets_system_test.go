//go:build system

package agenttest

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/stretchr/testify/require"
)

// diskTarget is a kind of file, with the kinds of blocks in it.
type diskTarget struct {
	name, pattern string
	// pick chooses among the files that match; nil: the last. Servers of different rank lose different values.
	pick   func(w *World, files []string, rank int) string
	blocks []diskBlock
}

type diskBlock struct {
	name string
	find func(w *World, file []byte, rank int) byteRange
}

type byteRange struct{ from, to int }

func (r byteRange) middle() int { return (r.from + r.to) / 2 }

// in returns what a file still has of the range.
func (r byteRange) in(file []byte) []byte { return file[min(r.from, len(file)):min(r.to, len(file))] }

const logSegments, stateFolder = "server/raft/*.log", "server/state/[0-9]*/"

var (
	lastBatch  = recordBlock("last-batch", logGroups, -1)
	zerosAhead = diskBlock{"zeros-ahead", func(_ *World, file []byte, _ int) byteRange {
		end := nth(logGroups(file), -1).to
		return byteRange{end, min(end+512, len(file))}
	}}
	textBlock = []diskBlock{{"text", func(_ *World, file []byte, _ int) byteRange {
		return byteRange{0, len(bytes.TrimRight(file, " \t\n"))} // without the checksum
	}}}

	newestSegment = diskTarget{"newest-segment", logSegments, nil, []diskBlock{recordBlock("early-group", logGroups, 1),
		recordBlock("head", logGroups, 0), lastBatch, zerosAhead}}
	liveTable = valueTarget("table", "*.sst", "live/", tableValue,
		tableBlock("index", func(l *sstable.Layout) block.Handle { return l.Index[0] }),
		tableBlock("filter", func(l *sstable.Layout) block.Handle { return l.Filter[0].Handle }),
		tableBlock("properties", func(l *sstable.Layout) block.Handle { return l.Properties }),
		tableBlock("footer", func(l *sstable.Layout) block.Handle { return l.Footer }))
	liveBlob = valueTarget("blob", "*.blob", "live/", blobValue, diskBlock{"index", blobIndex},
		diskBlock{"footer", blobFooter})
	historyTable = valueTarget("history-table", "*.sst", "gone/", tableValue)
	historyBlob  = valueTarget("history-blob", "*.blob", "gone/", blobValue)
	manifest     = diskTarget{"MANIFEST", stateFolder + "MANIFEST-*", nil, []diskBlock{
		recordBlock("first-record", manifestRecords, 0), recordBlock("last-record", manifestRecords, -1)}}
)

// storeTargets are the files below server/. Those without blocks are empty, and can only be missing.
var storeTargets = []diskTarget{
	newestSegment,
	{"oldest-segment", logSegments, nthFile(0), []diskBlock{recordBlock("head", logGroups, 0)}},
	{"middle-segment", logSegments, nthFile(1), []diskBlock{recordBlock("last-group", logGroups, -1)}},
	{"FORMAT", "server/raft/FORMAT", nil, textBlock},
	{"ADMISSION", "server/raft/ADMISSION", nil, textBlock},
	{"COMMIT", "server/raft/COMMIT", nil, textBlock},
	{"COMMIT.copy", "server/raft/COMMIT.copy", nil, textBlock},
	liveTable, liveBlob, historyTable, historyBlob, manifest,
	{"OPTIONS", stateFolder + "OPTIONS-*", nil, textBlock},
	{"manifest-marker", stateFolder + "marker.manifest.*", nil, nil},
	{"format-marker", stateFolder + "marker.format-version.*", nil, nil},
	{"sync-marker", stateFolder + "synced.*", nil, nil},
	{"LOCK", stateFolder + "LOCK", nil, nil},
	{"CURRENT", "server/state/CURRENT", nil, textBlock},
}

// repairTargets exist only while a server repairs another fault.
var repairTargets = []struct {
	diskTarget
	after diskHarm
}{
	{diskTarget{"DAMAGED", "server/DAMAGED", nil, textBlock}, manifest.flipped()},
	{diskTarget{"STAND-IN", "server/STAND-IN", nil, nil}, newestSegment.unreadable()},
	{diskTarget{"NEEDED", "server.damaged*/NEEDED", nil, nil}, newestSegment.unreadable()},
}

// smallTargets are the other files that servers write.
func smallTargets() []diskTarget {
	targets := []diskTarget{{"agent.lock", "agent.lock", nil, nil}}
	for _, pattern := range strings.Fields(`node-id acl-tokens.json server_metadata.json
		secure/ca.pem secure/member.json secure/server.pem secure/server-key.pem secure/invitation.json
		serf/member serf/incarnation serf/peers serf/event-clock serf/cluster serf/remote-incarnation
		serf/address serf/remote-peers serf/local.keyring serf/remote.keyring services/[^p]* services/ports/assigned
		checks/[^s]* checks/state/*`) {
		name := strings.NewReplacer("/*", "", "/[^s]*", "", "/[^p]*", "", "/", "-").Replace(pattern)
		targets = append(targets, diskTarget{name, pattern, nil, textBlock})
	}
	return targets
}

// notDamaged says why a file of a server is no target.
var notDamaged = map[string]string{
	"acl-bootstrap-reset":   "It is an operator's input.",
	"initial.snap*":         "It is an operator's input.",
	"raft/peers.json":       "It is an operator's input.",
	"raft/peers.info":       "Only people read it.",
	"secure/operator-token": "Only people read it.",
	"snapshot-*.load":       "It is removed unread.",
	"server/raft/*.spare":   "It is removed unread.",
	"server/raft/TESTIMONY": "Damage makes it count as empty, which package wal tests for each byte.",
	"server/replaced":       "Only an undo reads a copy, and then takes that of another server.",
	"server.stand-in":       "It exists only between two renames.",
	"server.reserve":        "Its files are empty, and each image lacks their space.",
	"serf/servers":          "Servers that have formed their cluster together lack it.",
	"serf/only-server":      "A cluster of several servers lacks it.",
	"serf/consul-agents":    "It needs agents of Consul, which cannot run in virtual time.",
}

func TestEveryFileIsDamaged(t *testing.T) {
	targets := slices.Concat(storeTargets, smallTargets())
	for _, target := range repairTargets {
		targets = append(targets, target.diskTarget)
	}
	for _, d := range dataFiles {
		covered := slices.ContainsFunc(targets, func(target diskTarget) bool {
			return strings.HasPrefix(target.pattern+"/", d.pattern+"/")
		})
		if excused := notDamaged[d.pattern] != "" || d.rare == "client agents"; covered == excused {
			t.Errorf("%s must be either a target of TestDiskFaults, or in notDamaged", d.pattern)
		}
	}
}

func (t diskTarget) below(folder string) bool { return strings.HasPrefix(t.pattern, folder) }

func (t diskTarget) needsSecure() bool { return t.below("secure/") || t.pattern == "acl-tokens.json" }

func (t diskTarget) fileOf(s *Agent, rank int) string {
	files := s.matching(t.pattern)
	if t.pick == nil {
		return nth(files, -1)
	}
	return t.pick(s.w, files, rank)
}

func (a *Agent) matching(pattern string) []string {
	files, err := filepath.Glob(filepath.Join(a.DataDir, pattern))
	require.NoError(a.w, err)
	require.NotEmpty(a.w, files, "%s has no %s", a.Name, pattern)
	return files
}

func contentsOf(w *World, path string) []byte {
	data, err := os.ReadFile(path)
	require.NoError(w, err)
	return data
}

// nth counts from the end if n is negative.
func nth[T any](list []T, n int) T { return list[(n+len(list))%len(list)] }

func nthFile(n int) func(*World, []string, int) string {
	return func(_ *World, files []string, _ int) string { return files[n] }
}

func recordBlock(name string, split func([]byte) []byteRange, n int) diskBlock {
	return diskBlock{name, func(_ *World, file []byte, _ int) byteRange { return nth(split(file), n) }}
}

func logGroups(file []byte) []byteRange {
	return splitRecords(file, 12, func(header []byte) int { return int(binary.BigEndian.Uint32(header)) })
}

func manifestRecords(file []byte) []byteRange {
	return splitRecords(file, 7, func(header []byte) int { return int(binary.LittleEndian.Uint16(header[4:])) })
}

func splitRecords(file []byte, header int, length func([]byte) int) (records []byteRange) {
	for at := 0; at+header <= len(file) && length(file[at:]) > 0; at = nth(records, -1).to {
		records = append(records, byteRange{at, at + header + length(file[at:])})
	}
	return records
}

// valueTarget is the file of the state that has one of the early values. Its first block is a part of that value.
func valueTarget(name, pattern, prefix string, size int, others ...diskBlock) diskTarget {
	find := func(_ *World, file []byte, rank int) byteRange {
		part := valueFor(earlyKey(prefix, size, rank), size)[size/2:][:32]
		at := bytes.Index(file, part)
		return byteRange{at, at + len(part)}
	}
	pick := func(w *World, files []string, rank int) string {
		files = slices.DeleteFunc(files, func(file string) bool { return find(w, contentsOf(w, file), rank).from < 0 })
		require.Len(w, files, 1, "files with the value")
		return files[0]
	}
	return diskTarget{name, stateFolder + pattern, pick, append([]diskBlock{{"value", find}}, others...)}
}

func tableBlock(name string, handle func(*sstable.Layout) block.Handle) diskBlock {
	return diskBlock{name, func(w *World, file []byte, _ int) byteRange {
		reader, err := sstable.NewMemReader(file, sstable.ReaderOptions{})
		require.NoError(w, err)
		defer reader.Close()
		layout, err := reader.Layout()
		require.NoError(w, err)
		h := handle(layout)
		return byteRange{int(h.Offset), int(h.Offset + h.Length)}
	}}
}

// blobFooter has a checksum of four bytes, and then the offset of the index, which ends at the footer.
func blobFooter(_ *World, file []byte, _ int) byteRange { return byteRange{len(file) - 38, len(file)} }

func blobIndex(w *World, file []byte, rank int) byteRange {
	footer := blobFooter(w, file, rank).from
	return byteRange{int(binary.LittleEndian.Uint64(file[footer+4:])), footer}
}
