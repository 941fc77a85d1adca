package scale

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"concord/bench/cluster"
)

// column is one run in the report.
type column struct {
	program cluster.Program
	Estate
	Result
	err error
}

func (c column) name() string { return fmt.Sprintf("%s, %d agents", c.program.Product, c.Agents) }

// rows are the lines of the report. A run that did not get so far has no figure.
var rows = []struct {
	name   string
	figure func(column) string
}{
	{"version", func(c column) string { return c.program.Version }},
	{"played agents", func(c column) string { return cmp.Or(c.Played, noFigure) }},
	{"instances", func(c column) string { return fmt.Sprint(c.Instances) }},
	{"watchers", func(c column) string { return fmt.Sprint(c.Watchers) }},
	{"connections of the watchers", func(c column) string { return fmt.Sprint(c.WatchingAgents) }},
	{"registering everything, s", func(c column) string { return seconds(c.Load) }},
	{"changes offered each second", steady("%.0f", func(c column) any { return c.Offered })},
	{"changes stored each second", steady("%.0f", func(c column) any { return c.Stored })},
	{"failed calls", steady("%d", func(c column) any { return c.Failures })},
	{"changes that a watcher missed", steady("%d", func(c column) any { return c.Missed })},
	{"leader's CPU, cores", steady("%.2f", func(c column) any { return c.LeaderCores })},
	{"CPU of all servers, cores", steady("%.2f", func(c column) any { return c.ServerCores })},
	{"CPU of all servers for a stored change, ms", steady("%.2f", func(c column) any { return c.ChangeCPU() })},
	{"bytes to agents for a change and watcher", steady("%.0f", func(c column) any { return c.Bytes })},
	{"CPU of the played agents, cores", steady("%.2f", func(c column) any { return c.OwnCores })},
	{"leader's memory, MiB", steady("%.0f", func(c column) any { return c.LeaderMiB })},
	{"change to last watcher, p50, ms", func(c column) string { return milliseconds(c.P50) }},
	{"change to last watcher, p99, ms", func(c column) string { return milliseconds(c.P99) }},
	{"restart to first write, s", func(c column) string { return seconds(c.UntilWrite) }},
	{"restart to all watchers current, s", func(c column) string { return seconds(c.UntilCurrent) }},
}

const noFigure = "-"

// steady is a figure from the time in which checks changed.
func steady(format string, figure func(column) any) func(column) string {
	return func(c column) string {
		if c.Offered == 0 {
			return noFigure
		}
		return fmt.Sprintf(format, figure(c))
	}
}

func seconds(d time.Duration) string      { return inUnits(d, time.Second) }
func milliseconds(d time.Duration) string { return inUnits(d, time.Millisecond) }

func inUnits(d, unit time.Duration) string {
	if d == 0 {
		return noFigure
	}
	return fmt.Sprintf("%.1f", float64(d)/float64(unit))
}

// keptUp is the part of the offered changes that servers must store in the same time.
const keptUp = 0.95

// report writes a table in Markdown, and says below it which runs were overloaded or failed.
func report(out io.Writer, columns []column) {
	line := func(name string, figure func(column) string) {
		for _, c := range columns {
			name += " | " + figure(c)
		}
		fmt.Fprintf(out, "| %s |\n", name)
	}
	line("", column.name)
	fmt.Fprintln(out, strings.Repeat("|---", 1+len(columns))+"|")
	for _, row := range rows {
		line(row.name, row.figure)
	}
	for _, c := range columns {
		if c.Stored < keptUp*c.Offered {
			fmt.Fprintf(out, "\n%s: the servers did not keep up with the changes, so the delays grow with -duration.\n",
				c.name())
		}
		if c.err != nil {
			fmt.Fprintf(out, "\n%s: did not finish: %v\n", c.name(), c.err)
		}
	}
}
