package study

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"concord/cmd/sim/arguments"
	"concord/cmd/sim/traces"
	"concord/sim/study"
)

// drawViolation repeats the run that -draw names, writes its space-time diagram, and returns the exit code.
func (c *command) drawViolation(plan *study.Plan) int {
	rowText, seedText, _ := strings.Cut(c.draw, ":")
	row, errRow := strconv.Atoi(rowText)
	seed, errSeed := strconv.ParseUint(seedText, 10, 64)
	if errRow != nil || errSeed != nil || row < 1 || row > len(plan.Cells) {
		return c.refuse(fmt.Errorf("-draw needs a row of the table from 1 to %d, and a seed, such as -draw=1:7",
			len(plan.Cells)))
	}
	cell := plan.Cells[row-1]
	setup, ok := cell.Setup.(study.Drawable)
	if cell.InRealTime() {
		return c.refuse(errors.New("no seed repeats a run on sockets: draw a row of the simulator, or use lab.Test"))
	}
	if !ok {
		return c.refuse(fmt.Errorf("the subject %s has no violations to draw: leave out -draw", plan.Subject))
	}
	arguments.Ignore(c.flags, "with -draw", "seeds", "from", "parallel", "measure", "statistic", "plot", "log", "x")
	noteCommit(plan)
	result, err := cell.Run(seed)
	if err == nil && result.Violation == nil {
		err = errors.New("this run has no violation: run the study again, and use the command below its table")
	}
	if err != nil {
		return complain(err, 1)
	}
	title := study.Printable(fmt.Sprintf("%v fails the check '%s'",
		cell.Label.With(study.Pair{Name: "seed", Value: seedText}), result.Violation.Property))
	fmt.Printf("%s: %s\n", title, study.Printable(result.Violation.Detail))
	dir := cmp.Or(c.out, c.dir)
	events, err := setup.Trace(seed)
	if err = cmp.Or(err, write(dir)); err == nil {
		page := filepath.Join(dir, fmt.Sprintf("%s-violation-%d-%d.html", c.name, row, seed))
		err = traces.Files{HTML: page}.Save(os.Stdout, "", title, events)
	}
	if err != nil {
		return complain(err, 1)
	}
	return 0
}
