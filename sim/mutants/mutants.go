// Package mutants proves that the simulator's checkers notice bugs. Each mutant is a known bug, as a change of a few
// words of the product's source. The source itself is never touched. The go command builds the simulator with the
// changed file laid over the original (go build -overlay), so the product contains nothing of a mutant.
//
// To hunt one: go run ./cmd/sim mutants -only=endless-lease. The file testdata/found.txt has a line for each: how many
// runs it took, and the checker that fired first. The same checker has to fire the next time. "core" is an assertion in
// the code itself. "recovery" means that a server cannot start from its own disk, and "liveness" that a healed cluster
// does not come to rest. Some bugs of gossip hardly show in whole nodes, so the harness hunts them in pools alone. The
// simulator does not find stranger-kept, but TestLeavesTheLeadersRecords in node/local does.
//
// With -explore, the explorer hunts the bugs of raft and swim (explore.go). Its record is testdata/explored.txt, and
// the shortest traces are in testdata/traces.
//
// Nothing can notice these bugs, so they are no mutants:
//   - A server votes without being asked.
//   - A follower without a leader accepts an append from a leader of an earlier term. The term in the answer ends that
//     leader.
//   - The result of an entry goes to a proposal whose entry it replaced. Leaders answer their proposals before that can
//     happen.
//   - Gossip spreads old failures as news. Members ignore them, because they soon forget such members.
//   - A failed sync is not tried again. The full sync every minute repairs it.
//   - A follower asks only once for a read index. A node that far from its leader forwards all reads;
//     TestReadIndexAtAFarFollower in raft checks it.
//   - Connections leave from another address than bind_addr. Simulated hosts have no sockets;
//     TestFirewallAdmitsOnlyBindAddresses in agenttest checks it.
//   - A new agent sends its claim before it has seen who replies (swim.Node.AskFirst). A simulated agent without a pool
//     has seeds in only one cluster; TestNewAgentJoinsTwoClustersAtOnce in node checks it.
package mutants

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Mutant is a bug to plant.
type Mutant struct {
	Name string
	What string // the bug, in a sentence
	File string // in the repository
	Old  string // the text to replace, once in the file
	New  string // the text to put there
	// Preset is the one to look in, of cmd/sim, or Pools; empty: all.
	Preset string
}

// Source returns the mutant's version of its file below root. It fails if the file does not have the mutant's old text
// exactly once.
func (m Mutant) Source(root string) ([]byte, error) {
	data, err := os.ReadFile(filepath.Join(root, m.File))
	if err != nil {
		return nil, err
	}
	if n := strings.Count(string(data), m.Old); n != 1 {
		return nil, fmt.Errorf("mutant %s: %d places in %s look like what it changes; it must be one: %q", m.Name, n, m.File, m.Old)
	}
	return []byte(strings.Replace(string(data), m.Old, m.New, 1)), nil
}

// overlay writes the files for the go command's -overlay into dir, and returns the one to name.
func (m Mutant) overlay(root, dir string) (string, error) {
	source, err := m.Source(root)
	if err != nil {
		return "", err
	}
	original, err := filepath.Abs(filepath.Join(root, m.File))
	if err != nil {
		return "", err
	}
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	data, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	return overlay, errors.Join(err, os.WriteFile(changed, source, 0o600), os.WriteFile(overlay, data, 0o600))
}

// Result is the outcome of a mutant.
type Result struct {
	Mutant  Mutant
	Found   bool
	Seeds   int    // how many runs it took to find it
	Preset  string // the preset and seed that found it
	Seed    uint64
	Checker string        // the one that fired; if it was not found, the one that has to
	Message string        // if it was not found: other checkers that fired
	Took    time.Duration // without building
	Report  string        // the file of its page; empty: there is none
}

// Harness builds mutants and runs seeds against them.
type Harness struct {
	Root     string // of the repository
	Plain    string // cmd/sim as it is, built from the same source
	Seeds    int    // most seeds for each
	Duration time.Duration
	Parallel int
	// Checkers names the checker that has to find each mutant (see ReadCheckers). Any checker may find a mutant that is
	// not there.
	Checkers map[string]string
	// Reports, if set, is a folder that gets a page for each mutant that is found.
	Reports string
	// Progress, if set, is told what the harness is doing.
	Progress func(text string)
}

func (h Harness) tell(text string) {
	if h.Progress != nil {
		h.Progress(text)
	}
}

// Try builds a mutant and looks for the first seed that finds it. Its checker must fire, and must not fire without the
// mutant.
func (h Harness) Try(ctx context.Context, m Mutant) (Result, error) {
	r := Result{Mutant: m, Checker: h.Checkers[m.Name]}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	planted := filepath.Join(dir, "sim")
	if err := h.build(ctx, m, "./cmd/sim", planted); err != nil {
		return r, err
	}
	for _, preset := range m.presets() {
		r.Preset = preset
		fails := func(seed uint64) (bool, error) { return failsAnyway(ctx, h.Plain, preset, seed) }
		if err := h.run(ctx, planted, &r, fails); err != nil {
			return r, err
		}
		if r.Found {
			r.Report, err = h.reportSeed(ctx, planted, &r)
			return r, err
		}
	}
	return r, nil
}

// Pools stands for the simulator of pools (sim/pool) among the presets of the other one.
const Pools = "pools"

// presets returns the presets to look in, one after the other.
func (m Mutant) presets() []string {
	if m.Preset != "" {
		return []string{m.Preset}
	}
	return []string{"swarm", "torture"}
}

// arguments are those of cmd/sim for a preset.
func arguments(preset string, more ...string) []string {
	if preset == Pools {
		return append([]string{"gossip"}, more...)
	}
	return append([]string{"-shrink=0", "-preset=" + preset}, more...)
}

// failsAnyway tells whether a seed also fails without a mutant. Then it has not found one.
func failsAnyway(ctx context.Context, plain, preset string, seed uint64) (bool, error) {
	out, err := exec.CommandContext(ctx, plain, arguments(preset, "-quiet", "-seed="+strconv.FormatUint(seed, 10))...).CombinedOutput()
	var exit *exec.ExitError
	if err == nil || errors.As(err, &exit) {
		return err != nil, ctx.Err()
	}
	return false, fmt.Errorf("%w\n%s", err, out)
}

// run runs seeds of a preset until one finds the mutant.
func (h Harness) run(ctx context.Context, bin string, r *Result, failsAnyway func(uint64) (bool, error)) error {
	ctx, stop := context.WithTimeout(ctx, h.Duration+time.Minute)
	defer stop()
	began, before := time.Now(), r.Seeds
	defer func() { r.Took += time.Since(began) }()
	cmd := exec.CommandContext(ctx, bin, arguments(r.Preset, "-seeds="+strconv.Itoa(h.Seeds),
		"-parallel="+strconv.Itoa(h.Parallel), "-duration="+h.Duration.String())...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	var crash strings.Builder
	cmd.Stderr = &crash
	if err := cmd.Start(); err != nil {
		return err
	}
	err = r.read(out, failsAnyway, func(line string) { h.tell(r.Preset + ": " + line) })
	slow := ctx.Err() != nil // it hung, which is no find
	stop()
	_ = cmd.Wait() // a seed that failed ends it with an error
	r.Seeds += before
	if trace := crash.String(); !r.Found && !slow && trace != "" && (r.Checker == "" || r.Checker == broke) {
		r.Found, r.Checker, r.Message = true, broke, lastLine(trace)
	}
	return err
}

// broke stands for the checker of a mutant that broke the process.
const broke = "crash"

// build builds a program with a mutant, and puts its own files beside it.
func (h Harness) build(ctx context.Context, m Mutant, program, bin string) error {
	h.tell("building " + program + " with the bug in " + m.File)
	overlay, err := m.overlay(h.Root, filepath.Dir(bin))
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-overlay", overlay, "-o", bin, program)
	cmd.Dir = h.Root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("mutant %s does not build: %w\n%s", m.Name, err, out)
	}
	return nil
}

var (
	violated = regexp.MustCompile(`^(.+) violated at \S+ of seed (\d+): (.*)$`)
	seedsRun = regexp.MustCompile(`^(\d+) seeds,`)

	behindReason = regexp.MustCompile(`^replay: |` + violated.String() + "|" + seedsRun.String())
)

// read finds in the output of cmd/sim which seed found the mutant, and stops there. A seed counts if the right checker
// fired, and if the seed does not fail anyway.
func (r *Result) read(out io.Reader, failsAnyway func(seed uint64) (bool, error), progress func(string)) error {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if v := seedsRun.FindStringSubmatch(lines.Text()); v != nil {
			r.Seeds, _ = strconv.Atoi(v[1])
			progress(lines.Text())
		}
		v := violated.FindStringSubmatch(lines.Text())
		if v == nil {
			continue
		}
		seed, err := strconv.ParseUint(v[2], 10, 64)
		if err != nil {
			return err
		}
		if r.Checker != "" && r.Checker != v[1] {
			r.Message = fmt.Sprintf("seed %d does not count, found by %s: %s", seed, v[1], v[3])
			continue
		}
		if fails, err := failsAnyway(seed); err != nil {
			return err
		} else if fails {
			r.Message = fmt.Sprintf("seed %d does not count, it fails without the mutant: %s: %s", seed, v[1], v[3])
			continue
		}
		r.Found, r.Checker, r.Message, r.Seed, r.Seeds = true, v[1], v[3], seed, int(seed)
		// A reason may have several lines.
		for lines.Scan() && !behindReason.MatchString(lines.Text()) {
			r.Message += "\n" + lines.Text()
		}
		return nil
	}
	return lines.Err()
}

func lastLine(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	for _, l := range lines {
		if strings.HasPrefix(l, "panic:") || strings.HasPrefix(l, "fatal error:") {
			return l
		}
	}
	return lines[len(lines)-1]
}
