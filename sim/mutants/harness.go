package mutants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"concord/sim/replay"
)

// The programs that a harness can build.
const (
	Simulator = "./cmd/sim"
	Workbench = "./cmd/workbench"
)

// Harness builds programs with bugs, and runs seeds and traces against them. After Build, its methods may run
// concurrently.
type Harness struct {
	Root     string        // of the repository
	Seeds    int           // most seeds for a mutant in each preset
	Duration time.Duration // most time for the same; for the judges, most CPU time for a mutant
	Parallel int           // seeds of one mutant that run at once
	// Reports, if set, is a folder that gets a page for each mutant that is found.
	Reports string
	// Progress, if set, is told what the harness is doing with a mutant.
	Progress func(m Mutant, text string)

	dir      string   // has the programs
	controls sync.Map // of each run without a bug, a function that returns its outcome
	// buildSimulator builds the large program, if Build has not. Most hunts with the judge end before they need it.
	buildSimulator func() error
}

// Build builds programs that have all the bugs, into a folder that the caller removes.
func (h *Harness) Build(ctx context.Context, dir string, bugs []Mutant, programs ...string) (err error) {
	if h.dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	h.buildSimulator = sync.OnceValue(func() error {
		if slices.Contains(programs, Simulator) {
			return nil
		}
		h.tell(noBug, "building "+Simulator)
		return h.compile(ctx, bugs, []string{"build"}, Simulator)
	})
	return h.compile(ctx, bugs, []string{"build"}, programs...)
}

// compile runs a command of go, such as build, with the bugs laid over the source.
func (h *Harness) compile(ctx context.Context, bugs []Mutant, command []string, packages ...string) error {
	overlay, err := h.overlay(bugs)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", command...)
	cmd.Args = append(append(cmd.Args, "-overlay", overlay, "-o", h.dir+string(filepath.Separator)), packages...)
	cmd.Dir = h.Root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the mutants do not build: %w\n%s", err, out)
	}
	return nil
}

// overlay writes the files for the go command's -overlay, and returns the one to name.
func (h *Harness) overlay(bugs []Mutant) (string, error) {
	root, err := filepath.Abs(h.Root)
	if err != nil {
		return "", err
	}
	files, err := schemata(root, bugs)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		changed := filepath.Join(h.dir, "source", path)
		replace[filepath.Join(root, path)] = changed
		err = errors.Join(err, os.MkdirAll(filepath.Dir(changed), 0o700), os.WriteFile(changed, []byte(text), 0o600))
	}
	data, _ := json.Marshal(map[string]any{"Replace": replace}) // it has only strings
	overlay := filepath.Join(h.dir, "overlay.json")
	return overlay, errors.Join(err, os.WriteFile(overlay, data, 0o600))
}

// noBug is the control: the same program, with none of its bugs active.
var noBug Mutant

// unjudged is the flag that switches the judges off. They would stop a run before the other checkers see any harm.
const unjudged = "-unjudged"

// cpuTime is what a command has used.
func cpuTime(cmd *exec.Cmd) time.Duration {
	if cmd.ProcessState == nil {
		return 0
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// command prepares a run of a program with one bug active.
func (h *Harness) command(ctx context.Context, program string, m Mutant, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(h.dir, filepath.Base(program)), args...)
	cmd.Env = append(cmd.Environ(), bugVariable+"="+m.Name)
	return cmd
}

// Command prepares a run of a program with one bug active, for a user. The commands that it prints plant the bug again.
func (h *Harness) Command(ctx context.Context, program string, m Mutant, args ...string) *exec.Cmd {
	cmd := h.command(ctx, program, m, args...)
	cmd.Env = append(cmd.Env, fmt.Sprintf("%s=go run %s mutants -only=%s --", replay.Variable, Simulator, m.Name))
	return cmd
}

// explorer prepares a run of the command explore with one bug active.
func (h *Harness) explorer(ctx context.Context, m Mutant, flags ...string) *exec.Cmd {
	return h.command(ctx, Workbench, m, append([]string{"explore"}, flags...)...)
}

func (h *Harness) tell(m Mutant, text string) {
	if h.Progress != nil {
		h.Progress(m, text)
	}
}
