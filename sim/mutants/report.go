package mutants

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"concord/sim/trace"
	"concord/sim/trace/viewer"
)

func (h *Harness) reportPath(m Mutant) string { return filepath.Join(h.Reports, m.Name+".html") }

// hasPage tells whether the run of a seed can be drawn. A crashed process leaves no events.
func (m Mutant) hasPage(f Finding) bool { return f.Checker != broke && !m.Unrepeatable }

// reportSeed lets the program with the bug shrink the run that found it, and write its page. The page replays a shrunk
// run from a file beside it.
func (h *Harness) reportSeed(ctx context.Context, m Mutant, f Finding) (path string, err error) {
	if h.Reports == "" || !m.hasPage(f) {
		return "", nil
	}
	dir, err := os.MkdirTemp(h.dir, "run")
	if err != nil {
		return "", err
	}
	h.tell(m, fmt.Sprintf("shrinking seed %d for its report", f.Seed))
	engine := "-preset=" + f.Preset
	if f.Preset == Pools {
		engine = "gossip"
	}
	shrink := h.Command(ctx, Simulator, m, engine, "-quiet", unjudged, fmt.Sprint("-seed=", f.Seed),
		"-shrink="+(h.Duration/3).String())
	shrink.Dir = dir
	page, err := produce(dir, "-html", shrink)
	if shrunk, none := os.ReadFile(filepath.Join(dir, "repro.json")); err == nil && none == nil {
		kept := filepath.Join(h.Reports, m.Name+".json")
		if err = os.WriteFile(kept, shrunk, 0o644); err == nil {
			page, err = produce(dir, "-html", h.Command(ctx, Simulator, m, "-quiet", "-repro="+kept))
		}
	}
	if err != nil {
		return "", fmt.Errorf("report of %s: %w", m.Name, err)
	}
	return h.reportPath(m), os.WriteFile(h.reportPath(m), page, 0o644)
}

// reportTrace lets the explorer with the bug replay a golden trace, and draws its events.
func (h *Harness) reportTrace(ctx context.Context, m Mutant, golden string) (path string, err error) {
	if h.Reports == "" || golden == "" {
		return "", nil
	}
	dir, err := h.folderWith(golden)
	if err != nil {
		return "", err
	}
	lines, err := produce(dir, "-trace", h.explorer(ctx, m, unjudged, "-replay="+filepath.Join(dir, traceFile)))
	var events []trace.Event
	if err == nil {
		events, err = trace.Read(bytes.NewReader(lines))
	}
	var page bytes.Buffer
	if err = errors.Join(err, viewer.WritePage(&page, m.Name+": "+m.What, events)); err != nil {
		return "", fmt.Errorf("report of %s: %w", m.Name, err)
	}
	return h.reportPath(m), os.WriteFile(h.reportPath(m), page.Bytes(), 0o644)
}

// produce runs a program, and returns the file that it writes into a folder for a flag. The exit code only tells of
// the violation.
func produce(dir, flag string, cmd *exec.Cmd) ([]byte, error) {
	product := filepath.Join(dir, "product")
	defer os.Remove(product)
	cmd.Args = append(cmd.Args, flag+"="+product)
	out, failure := cmd.CombinedOutput()
	data, err := os.ReadFile(product)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", errors.Join(failure, err), out)
	}
	return data, nil
}
