package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"concord/sim/mutants"
)

// tryAll hunts the mutants with seeds.
func (p *planter) tryAll(ctx context.Context) (found bool, err error) {
	found = true
	results := mutants.Record{Findings: map[string]mutants.Finding{}}
	if results.Golden, err = mutants.Golden(p.Root); err != nil {
		return false, err
	}
	err = p.each(ctx, func(m mutants.Mutant, stored mutants.Evidence) (func() error, error) {
		r, err := p.Try(ctx, m, stored.Finding)
		return func() error {
			results.Findings[m.Name], found = r.Finding, found && r.Found()
			took := r.Took.Truncate(time.Millisecond)
			fmt.Println(p.line(m, fmt.Sprintf("%s (%d seeds, %v) %s", verdict(r.Finding), r.Seeds, took, r.Message)))
			p.tellReport(r.Found(), r.Report)
			return nil
		}, err
	})
	if p.write != "" {
		err = errors.Join(err, os.WriteFile(p.write, []byte(results.Text(p.chosen)), 0o644))
	}
	return found, err
}

func verdict(f mutants.Finding) string {
	switch {
	case f.Found():
		return fmt.Sprintf("found by %s with %s seed %d", f.Checker, f.Preset, f.Seed)
	case f.Checker != "":
		return "NOT FOUND by " + f.Checker
	}
	return "NOT FOUND"
}

// exploreAll lets the explorer hunt the mutants.
func (p *planter) exploreAll(ctx context.Context) (found bool, err error) {
	found = true
	err = p.each(ctx, func(m mutants.Mutant, stored mutants.Evidence) (func() error, error) {
		e, err := p.Explore(ctx, m, stored.Exploration.Scenario)
		return func() error {
			text := fmt.Sprintf("found by %s in %d steps (%d states) %s", e.Scenario, e.Steps, e.States, e.Violation)
			if e.Scenario == "" {
				text, found = "NOT FOUND", found && p.only == "" && stored.Exploration.Scenario == ""
			}
			if len(p.chosen) == 1 {
				fmt.Printf("# %s %s\n%s", m.Name, text, e.Trace) // a comment, so that all of it can be replayed
			} else {
				fmt.Println(p.line(m, text))
			}
			p.tellReport(e.Scenario != "", e.Report)
			if p.explored[m.Name] = e; p.update {
				return mutants.WriteExplorations(records, p.bugs, p.explored)
			}
			return nil
		}, err
	})
	return found, err
}

// judgeAll lets the judges hunt the mutants. A verdict that is lost stays in the record, so that -check fails.
func (p *planter) judgeAll(ctx context.Context) (found bool, err error) {
	found, caught := true, 0
	err = p.each(ctx, func(m mutants.Mutant, stored mutants.Evidence) (func() error, error) {
		t, err := p.Judge(ctx, m, cmp.Or(stored.Exploration.Scenario, stored.Verdict.Engine))
		return func() error {
			text := "NOT FOUND"
			if t.Found() {
				text, caught, p.verdicts[m.Name] = judged(t.Verdict), caught+1, t.Verdict
			} else {
				found, p.verdicts[m.Name] = found && p.only == "" && !stored.Verdict.Found(), stored.Verdict
			}
			var costs []string
			for _, c := range t.Costs {
				costs = append(costs, fmt.Sprintf("%s %.2fs", c.Engine, c.CPU.Seconds()))
			}
			fmt.Println(p.line(m, fmt.Sprintf("%s (CPU: %s)", text, strings.Join(costs, ", "))))
			if t.Message != "" && (len(p.chosen) == 1 || !t.Found()) {
				fmt.Println("     ", t.Message)
			}
			if p.update {
				return mutants.WriteVerdicts(records, p.bugs, p.verdicts)
			}
			return nil
		}, err
	})
	if err == nil {
		fmt.Printf("The judges find %d of %d planted bugs.\n", caught, len(p.chosen))
	}
	return found, err
}

func judged(v mutants.Verdict) string { return fmt.Sprintf("breaks %s in %s", v.Rule, v.Run()) }

// tellReport names the report of a mutant. It keeps out of the standard output, which may be a trace.
func (p *planter) tellReport(found bool, path string) {
	if p.Reports != "" && found {
		fmt.Fprintln(os.Stderr, "report:", cmp.Or(path, "none, because the process crashes, or cannot repeat the run"))
	}
}
