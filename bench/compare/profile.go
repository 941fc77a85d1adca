package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/bench/cluster"
)

// profileTop is how many entries of a profile the report has.
const profileTop = 12

// stages are parts of a profile that are no single package, by how the names of their functions begin.
var stages = map[string][]string{
	"sockets": {"net.(*netFD).", "net.(*rawConn)."},
	"files":   {"os.", "concord/store/files.", "github.com/cockroachdb/pebble/v2/vfs."},
	"allocation and GC": {"runtime.mallocgc", "runtime.gcBgMarkWorker", "runtime.bgsweep", "runtime.bgscavenge",
		"runtime.wbBufFlush"},
	"scheduler": {"runtime.mcall", "runtime.mstart", "runtime.wakep", "runtime.newstack", "runtime.newproc",
		"runtime.ready"},
	"net/http": {"net/http."},
	"JSON":     {"encoding/json."},
	"Pebble":   {"github.com/cockroachdb/pebble/"},
	"gzip":     {"github.com/klauspost/compress/flate.", "github.com/klauspost/compress/gzip."},
}

func (t *trial) profiled() bool { return t.profile != "" && t.Role == concord }

// startProfiles profiles all agents. The result waits for the profiles, and notes where the time went.
func (t *trial) startProfiles(ctx context.Context) (wait func() error) {
	if !t.profiled() {
		return func() error { return nil }
	}
	var all errgroup.Group
	command := []string{"tool", "pprof", "-traces"}
	for _, s := range slices.Concat(t.cluster.Servers, t.cluster.Clients) {
		name := s.Name
		if s == t.leader {
			name = "leader"
		}
		file := filepath.Join(t.profile, fmt.Sprintf("%s-%d-%s.pprof", t.Row, t.Round+1, name))
		command = append(command, file)
		all.Go(func() error { return t.saveProfile(ctx, s, file) })
	}
	return func() error {
		if err := all.Wait(); err != nil {
			return err
		}
		traces, err := cluster.Output(ctx, "go", command...)
		t.Profile = secondsByStage(traces)
		return err
	}
}

func (t *trial) saveProfile(ctx context.Context, s *cluster.Process, file string) error {
	var profile []byte
	path := fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", math.Ceil(t.time.Seconds()))
	if err := s.Call(ctx, "GET", path, nil, &profile); err != nil {
		return err
	}
	return os.WriteFile(file, profile, 0o644)
}

// secondsByStage reads the output of pprof -traces. Each trace counts once: for the innermost of its functions that
// belongs to a stage or to a package of Concord. So a package includes the small helpers that it calls.
func secondsByStage(traces string) map[string]float64 {
	seconds := map[string]float64{}
	for _, trace := range strings.Split(traces, "\n-----------+")[1:] {
		var took time.Duration
		var stage string
		for line := range strings.Lines(trace) {
			words := strings.Fields(line)
			if took == 0 && len(words) > 1 { // the innermost function has the time before it, and labels come earlier
				took, _ = time.ParseDuration(words[0])
				words = words[1:]
			}
			if took > 0 && stage == "" && len(words) > 0 {
				stage = stageOf(words[0])
			}
		}
		if took > 0 {
			seconds[cmp.Or(stage, "other")] += took.Seconds()
		}
	}
	return seconds
}

func stageOf(function string) string {
	for stage, prefixes := range stages {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(function, p) }) {
			return stage
		}
	}
	if rest, ours := strings.CutPrefix(function, "concord/"); ours {
		name, _, _ := strings.Cut(rest, ".")
		return "`" + name + "`"
	}
	return ""
}

// profiles has the greatest shares of each row, over all its rounds and servers.
func (r *results) profiles() string {
	lines := [][]string{{"profile of Concord", "per cent of the servers' CPU time"}}
	for _, w := range r.works() {
		seconds, total := map[string]float64{}, 0.0
		for _, s := range r.Samples {
			for stage, took := range s.Profile {
				if s.Row == w.name {
					seconds[stage], total = seconds[stage]+took, total+took
				}
			}
		}
		order := slices.Sorted(maps.Keys(seconds))
		slices.SortStableFunc(order, func(a, b string) int { return cmp.Compare(seconds[b], seconds[a]) })
		var shares []string
		for _, stage := range order[:min(len(order), profileTop)] {
			shares = append(shares, fmt.Sprintf("%s %.0f", stage, 100*seconds[stage]/total))
		}
		if shares != nil {
			lines = append(lines, []string{r.title(w), strings.Join(shares, ", ")})
		}
	}
	return table(lines)
}
