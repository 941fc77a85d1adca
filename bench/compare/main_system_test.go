//go:build system

package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/bench/cluster"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "bare" { // the command starts itself
		main()
		return
	}
	defer testcluster.Clean()
	m.Run()
}

func TestConcordAlone(t *testing.T) {
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	saved := filepath.Join(dir, "raw.json")
	rows := []string{"put1", "http", bareStoredRow, bareGetRow, bareConsistentRow, "get", "get3-alone", "watch-key",
		"watch-service", "health1000", "dns-srv", "folders", "names-large", "restore"}
	var out, progress, again bytes.Buffer
	err := run(t.Context(), []string{"-concord", testcluster.Program(t), "-rows", strings.Join(rows, ","), "-rounds=1",
		"-rate=20", "-time=200ms", "-clients=2", "-scale=0.002", "-dir", data, "-save", saved}, &out, &progress)
	require.NoError(t, err, "%s", &progress)

	r, err := loadResults(saved)
	require.NoError(t, err)
	require.Len(t, r.works(), len(rows))
	for _, w := range r.works() {
		require.Contains(t, progress.String(), w.name)
		for _, m := range []metric{r.main(w), serverCPU, memory} {
			require.Positive(t, r.figure(w.name, w.roles()[0], m).median, "%s: %s", w.name, m)
		}
	}
	left, err := os.ReadDir(data)
	require.NoError(t, err)
	require.Empty(t, left)

	require.NoError(t, run(t.Context(), []string{"-load", saved}, &again, io.Discard))
	require.Equal(t, out.String(), again.String())
}

// These rows have default timers, so each waits seconds for its first leader.
func TestLargeValuesFloodsAndTheSecurePath(t *testing.T) {
	t.Parallel()
	for _, row := range []string{largeRow, "flood-read", "flood-agents", "agent-health", "get3-flooded", "first-start"} {
		t.Run(row, func(t *testing.T) {
			t.Parallel()
			saved := filepath.Join(t.TempDir(), "raw.json")
			var progress bytes.Buffer
			err := run(t.Context(), []string{"-concord", testcluster.Program(t), "-rows", row, "-rounds=1", "-time=100ms",
				"-clients=2", "-scale=0.002", "-dir", t.TempDir(), "-save", saved}, io.Discard, &progress)
			require.NoError(t, err, "%s", &progress)
			r, err := loadResults(saved)
			require.NoError(t, err)
			for _, m := range r.works()[0].metrics(r.main(r.works()[0])) {
				require.True(t, r.Samples[0].has(m) || m == diskBytes && cluster.DiskWritten(t.TempDir()) == 0, m)
			}
		})
	}
}

func TestAgentsAndProxiesHaveAllFigures(t *testing.T) {
	t.Parallel()
	saved := filepath.Join(t.TempDir(), "raw.json")
	var progress bytes.Buffer
	err := run(t.Context(), []string{"-concord", testcluster.Program(t), "-rows=follow100,fleet1000,transparent",
		"-rounds=1", "-time=2s", "-scale=0.03", "-dir", t.TempDir(), "-save", saved}, io.Discard, &progress)
	require.NoError(t, err, "%s", &progress)
	r, err := loadResults(saved)
	require.NoError(t, err)
	require.Len(t, r.works(), 3)
	for _, w := range r.works() {
		for _, m := range w.metrics(w.main) {
			require.Positive(t, r.figure(w.name, concord, m).median, "%s: %s", w.name, m)
		}
	}
}

func TestAddKeepsTheRowsOfAnEarlierRun(t *testing.T) {
	t.Parallel()
	saved := filepath.Join(t.TempDir(), "raw.json")
	measure := func(args ...string) error {
		args = append(args, "-concord", testcluster.Program(t), "-time=1ms", "-save", saved)
		return run(t.Context(), args, io.Discard, io.Discard)
	}
	require.ErrorContains(t, measure("-rows=fsync", "-rounds=1", "-add"), "leave out -add")
	require.NoError(t, measure("-rows=fsync", "-rounds=1"))
	require.ErrorContains(t, measure("-rows=fsync", "-rounds=2", "-add"), "-rounds 1")
	r, err := loadResults(saved)
	require.NoError(t, err)
	r.Samples = append(r.Samples, sample{Row: "get", Role: concord})
	require.NoError(t, r.save(saved))
	require.NoError(t, measure("-rows=fsync", "-rounds=1", "-add"))
	r, err = loadResults(saved)
	require.NoError(t, err)
	require.Len(t, r.Samples, 2)
	require.Equal(t, []string{"get", "fsync"}, []string{r.Samples[0].Row, r.Samples[1].Row})
}

// writerFunc is called for each write.
type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) { f(); return len(p), nil }

func TestSavedResultsTellOfAnInterrupt(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	saved := filepath.Join(t.TempDir(), "raw.json")
	err := run(ctx, []string{"-concord", testcluster.Program(t), "-rows=fsync", "-time=1ms", "-save", saved}, io.Discard,
		writerFunc(interrupt))
	require.ErrorContains(t, err, "interrupted")
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), []string{"-load", saved}, &out, io.Discard))
	require.Contains(t, out.String(), "The run was interrupted")
}

func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-consul /no/consul":         "-consul: ",
		"-etcd true":                 "-etcd: true is not etcd",
		"-rows get,nothing":          `there is no row "nothing"`,
		"-rows get -rounds -1":       "-rounds must be positive",
		"-rows get -rounds 0":        "-rounds must be positive",
		"-time 0":                    "-time must be at least",
		"-clients 0":                 "-clients must be positive",
		"-scale NaN":                 "-scale must be positive",
		"-rate -1":                   "-rate must not be negative",
		"-redo -1":                   "-redo must not be negative",
		"-rows udp -profile /no/dir": "-profile needs a row that runs Concord",
		"-rows get -record":          "-record needs -base",
		"-rows get -bench DNS":       "-bench needs a commit",
		"-rows get -page main.go":    "needs these two lines",
		"-rows get -dir /no/dir":     "-dir: ",
		"-rows get -base no-such-id": "neither a file nor a commit",
		"-add":                       "-add needs -save",
		"-page x -scale 2":           "-page describes the usual load",
		"-load main.go":              "is no file that",
		"-load x -rounds 2":          "-load goes only with -page",
		"get":                        `"get" is no option`,
	} {
		require.ErrorContains(t, run(t.Context(), strings.Fields(args), io.Discard, io.Discard), want, args)
	}
}
