package hunt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/sim/situation"
	"concord/sim/variant"
	"concord/sim/walk"
)

// coverage is what a hunt has tried. Only a run that has finished is counted.
type coverage struct {
	engines    []*engineCoverage
	variant    variant.Variant
	situations situation.Tally
	progress   walk.ProgressTally
	took, cpu  time.Duration
	abandoned  string // a line about the runs that were under way in the end
}

type engineCoverage struct {
	*Engine
	kinds         []*kindCoverage
	runs, skipped int
	whySkipped    string         // of the first
	applied       map[string]int // the runs with each of the variant's flags
}

type kindCoverage struct {
	name              string
	runs              int
	exhausted, closed bool // closed: further runs would show nothing new
}

func newCoverage(h *hunt) coverage {
	c := coverage{variant: h.variant}
	for i := range h.engines {
		e := &h.engines[i]
		c.engines = append(c.engines, &engineCoverage{Engine: e, applied: map[string]int{}})
		for _, r := range h.round(e, 0) {
			c.kindOf(e, r)
		}
	}
	return c
}

func (c *coverage) of(e *Engine) *engineCoverage {
	return c.engines[slices.IndexFunc(c.engines, func(ec *engineCoverage) bool { return ec.Engine == e })]
}

// kindOf adds a kind that it does not know yet.
func (c *coverage) kindOf(engine *Engine, r Run) *kindCoverage {
	e := c.of(engine)
	i := slices.IndexFunc(e.kinds, func(k *kindCoverage) bool { return k.name == r.Kind })
	if i < 0 {
		i, e.kinds = len(e.kinds), append(e.kinds, &kindCoverage{name: r.Kind})
	}
	return e.kinds[i]
}

func (c *coverage) add(j *job) {
	e, k := c.of(j.engine), c.kindOf(j.engine, j.Run)
	if j.Skipped != nil {
		e.skipped++
		e.whySkipped = cmp.Or(e.whySkipped, j.Kind+": "+strings.ReplaceAll(j.Skipped.Error(), "\n", "; "))
		return
	}
	e.runs++
	k.runs++
	k.exhausted, k.closed = k.exhausted || j.Exhausted, k.closed || j.Exhausted || j.OutOfMemory
	c.situations.Add(j.Situations)
	c.progress.Add(j.Progress)
	for _, flag := range flagsOf(j.Applied) {
		e.applied[flag]++
	}
}

// flagsOf returns a flag for each setting and each waiver.
func flagsOf(v variant.Variant) (flags []string) {
	for _, c := range v.Settings {
		flags = append(flags, "-set="+c.String())
	}
	for _, rule := range v.Waived {
		flags = append(flags, "-without="+rule.Name)
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}

// untried names the engines, settings and waivers that no run has had. The verdict on a variant needs no engine that
// ignores the variant.
func (c *coverage) untried() (names []string) {
	for _, e := range c.engines {
		if e.runs == 0 && !e.ignores(c.variant) {
			names = append(names, "the "+e.Name)
		}
	}
	return append(names, slices.DeleteFunc(flagsOf(c.variant), func(flag string) bool { return c.runsWith(flag) != "" })...)
}

func (c *coverage) counts() string {
	return cmp.Or(c.byEngine(func(e *engineCoverage) int { return e.runs }), "no run has finished")
}

func (c *coverage) runsWith(flag string) string {
	return c.byEngine(func(e *engineCoverage) int { return e.applied[flag] })
}

// byEngine leaves out the engines whose count is 0.
func (c *coverage) byEngine(count func(*engineCoverage) int) string {
	var parts []string
	for _, e := range c.engines {
		if n := count(e); n > 0 {
			parts = append(parts, fmt.Sprint(e.Name, " ", n))
		}
	}
	return strings.Join(parts, ", ")
}

func (c *coverage) String() string {
	text := fmt.Sprintf("covered in %v, with %v of CPU time:\n", rounded(c.took), rounded(c.cpu))
	for _, e := range c.engines {
		text += e.String()
	}
	if c.progress != (walk.ProgressTally{}) {
		text += c.progress.String() + "\n"
	}
	for _, flag := range flagsOf(c.variant) {
		text += fmt.Sprintf("runs with %s: %s\n", flag, cmp.Or(c.runsWith(flag), "none"))
	}
	return text + c.situations.Report("", c.variant.Waived) + c.abandoned
}

func (e *engineCoverage) String() string {
	var reached, open, unreached []string
	for _, k := range e.kinds {
		if k.runs == 0 {
			unreached = append(unreached, k.name)
		} else if reached = append(reached, fmt.Sprint(k.name, " ", k.runs)); !k.exhausted {
			open = append(open, k.name)
		}
	}
	text := fmt.Sprintf("  %-*s", margin-2, e.Name)
	switch {
	case e.runs == 0:
		text, unreached = text+"not reached\n", nil
	case e.Exhaustive:
		text += fmt.Sprintf("%d of %d scenarios exhausted, each with only its own faults\n", len(reached)-len(open), len(e.kinds))
		text += list(indent+"searched in part:", open)
	default:
		text = list(text+countRuns(e.runs)+":", reached)
	}
	if text += list(indent+"not reached:", unreached); e.skipped > 0 {
		text += fmt.Sprintf("%sskipped %s, such as %s\n", indent, countRuns(e.skipped), e.whySkipped)
	}
	return text
}

// These lay out the lines of an engine.
const (
	indent        = "            "
	margin, width = len(indent), 120
)

// list returns the items behind a heading, in as many lines as they need. Without items it is empty.
func list(heading string, items []string) (text string) {
	if len(items) == 0 {
		return ""
	}
	line := heading
	for _, item := range items {
		if len(line)+len(item)+2 > width {
			text, line = text+line+"\n", indent+" "
		}
		line += " " + item + ","
	}
	return text + strings.TrimSuffix(line, ",") + "\n"
}

func countRuns(n int) string {
	if n == 1 {
		return "1 run"
	}
	return fmt.Sprint(n, " runs")
}

func rounded(d time.Duration) time.Duration { return d.Round(100 * time.Millisecond) }
