//go:build system && linux

package e2e

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

// meshEvent is something that happens under traffic. do returns when it has happened.
type meshEvent struct {
	name   string
	do     func()
	losses []meshLoss
	denies string // a path on which an intention denies all calls throughout
}

// meshLoss is what an event may cost each of some paths.
type meshLoss struct {
	paths        []string
	failed, cuts int
	// certain tells that the long connection is cut at least once. The event lasts until then, so that no later one is
	// blamed.
	certain bool
	why     string
}

// untilKnown stands for all calls before the proxies know of the event. The next event counts those after it.
const untilKnown = math.MaxInt

func (l meshLoss) String() string {
	failed := fmt.Sprint(l.failed)
	if l.failed == untilKnown {
		failed = "any until the proxies know it"
	}
	return fmt.Sprintf("%s (failed: %s; cuts: %d): %s", strings.Join(l.paths, ", "), failed, l.cuts, l.why)
}

// meshCell has the counts of one path during one event.
type meshCell struct {
	calls, failed     int // over new connections
	pings, cuts       int // over the long one
	forbidden, passed int
	errors            []string // the first few
}

const errorsPerCell = 3

// meshRow has the cells of an event, by path.
type meshRow struct {
	meshEvent
	cells map[string]meshCell
	took  time.Duration
}

func newMeshRow(e meshEvent) *meshRow { return &meshRow{meshEvent: e, cells: map[string]meshCell{}} }

func (r *meshRow) count(path string, kind callKind, err error) {
	c := r.cells[path]
	all, bad, isBad := &c.calls, &c.failed, err != nil
	switch {
	case kind == trespass || path == r.denies:
		all, bad, isBad = &c.forbidden, &c.passed, err == nil
	case kind == longCall:
		all, bad = &c.pings, &c.cuts
	}
	if *all++; isBad {
		if *bad++; len(c.errors) < errorsPerCell {
			c.errors = append(c.errors, fmt.Sprint(time.Now().Format("15:04:05.000 "), err))
		}
	}
	r.cells[path] = c
}

// judge fails for each cell that has lost more than it may, has let a forbidden call pass, or has no calls.
func (r *meshRow) judge(t *testing.T, paths []meshPath) {
	for _, p := range paths {
		c, failed, cuts := r.cells[p.name], 0, 0
		for _, l := range r.losses {
			if slices.Contains(l.paths, p.name) {
				failed, cuts = max(failed, l.failed), max(cuts, l.cuts)
			}
		}
		switch {
		case c.failed > failed || c.cuts > cuts || c.passed > 0:
			t.Errorf("%s, on %s: %d of %d calls failed, the long connection had %d cuts, and %d of %d forbidden calls passed: %q",
				r.name, p.name, c.failed, c.calls, c.cuts, c.passed, c.forbidden, c.errors)
		case c.forbidden == 0 || p.name != r.denies && (c.calls == 0 || c.pings == 0 && failed != untilKnown):
			t.Errorf("%s, on %s: a caller made no call: %+v", r.name, p.name, c)
		}
	}
}

// meshTable renders the counts, and the losses that are allowed.
func meshTable(paths []meshPath, rows []*meshRow) string {
	var out, allowed strings.Builder
	out.WriteString("Each cell has: failed calls/cuts of the long connection/forbidden calls that passed (all calls).\n")
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "event\tseconds")
	for _, p := range paths {
		fmt.Fprint(table, "\t", p.name)
	}
	var sum meshCell
	for _, r := range rows {
		fmt.Fprintf(table, "\n%s\t%.1f", r.name, r.took.Seconds())
		for _, p := range paths {
			c := r.cells[p.name]
			fmt.Fprintf(table, "\t%d/%d/%d (%d)", c.failed, c.cuts, c.passed, c.calls+c.pings+c.forbidden)
			sum = meshCell{calls: sum.calls + c.calls, failed: sum.failed + c.failed, pings: sum.pings + c.pings,
				cuts: sum.cuts + c.cuts, forbidden: sum.forbidden + c.forbidden, passed: sum.passed + c.passed}
		}
		for _, l := range r.losses {
			fmt.Fprintf(&allowed, "  %s, on %s\n", r.name, l)
		}
	}
	fmt.Fprintln(table)
	table.Flush()
	fmt.Fprintf(&out, "In %d cells, %d of %d new calls failed, %d of %d pings found a cut, and %d of %d forbidden calls passed.\n",
		len(rows)*len(paths), sum.failed, sum.calls, sum.cuts, sum.pings, sum.passed, sum.forbidden)
	return out.String() + "These losses are allowed:\n" + allowed.String()
}
