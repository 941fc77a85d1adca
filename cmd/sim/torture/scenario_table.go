package torture

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// trial is one run of a scenario with one program.
type trial struct {
	scenario scenario
	column   int // of its program
	dir      string
	figures  []figure
	result   *result // nil if it did not run to its end
	missed   bool
}

// scoreboard has all trials of a run.
type scoreboard struct {
	programs []program
	consul   int // the column of the first Consul, or -1
	trials   []*trial
}

// row is one aim of one scenario.
type row struct {
	scenario string
	aim      aim
}

func (b *scoreboard) rows() (rows []row) {
	for _, t := range b.trials {
		for _, f := range t.figures {
			if r := (row{t.scenario.name, f.aim}); !slices.Contains(rows, r) {
				rows = append(rows, r)
			}
		}
	}
	return rows
}

// each visits the values of a cell.
func (b *scoreboard) each(r row, column int, visit func(*trial, float64)) {
	for _, t := range b.trials {
		for _, f := range t.figures {
			if t.column == column && r == (row{t.scenario.name, f.aim}) {
				visit(t, f.value)
			}
		}
	}
}

// judge marks the trials that miss an aim, and writes the table in Markdown. Misses are bold.
func (b *scoreboard) judge(out io.Writer) {
	line := func(cells ...string) { fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | ")) }
	head := []string{"scenario", "measured"}
	for _, p := range b.programs {
		head = append(head, p.Name)
	}
	line(append(head, "aim")...)
	fmt.Fprintln(out, strings.Repeat("|---", len(head)+1)+"|")
	for _, r := range b.rows() {
		var consul []float64
		b.each(r, b.consul, func(_ *trial, value float64) { consul = append(consul, value) })
		most, text := r.aim.bound(consul)
		cells := []string{"`" + r.scenario + "`", r.aim.what}
		for column := range b.programs {
			var values []string
			b.each(r, column, func(t *trial, value float64) {
				shown := r.aim.show(value)
				if value > most && column != b.consul {
					t.missed, shown = true, "**"+shown+"**"
				}
				values = append(values, shown)
			})
			cells = append(cells, cmp.Or(strings.Join(values, ", "), "-"))
		}
		line(append(cells, text)...)
	}
	operations, failures := []string{"all", "operations in checked histories"}, []string{"all", "runs that fail a check"}
	for column := range b.programs {
		ops, failed := b.totals(column)
		operations, failures = append(operations, fmt.Sprint(ops)), append(failures, fmt.Sprint(failed))
	}
	line(append(operations, "")...)
	line(append(failures, "0")...)
}

func (b *scoreboard) totals(column int) (operations, failed int) {
	for _, t := range b.trials {
		if t.column == column && t.result != nil {
			if operations += len(t.result.ops); t.result.code() != exitOK {
				failed++
			}
		}
	}
	return operations, failed
}

// verdict returns the exit code of a judged trial, and the reason. Only our own program must reach the aims.
func (b *scoreboard) verdict(t *trial) (code int, why string) {
	switch {
	case t.result == nil:
		return exitOK, ""
	case t.result.code() != exitOK:
		return t.result.code(), t.result.failure().Error()
	case t.missed && !b.programs[t.column].Foreign:
		return exitAimMissed, "misses an aim: " + describe(t.figures)
	}
	return exitOK, ""
}
