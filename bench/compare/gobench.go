package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"concord/bench/cluster"
)

// side is the Go benchmarks of one of two commits.
type side struct {
	commit, program string
	dir             string // of its benchmarks
}

// goBenchmarks runs the Go benchmarks of the base and of the working tree in turns.
func (b *bench) goBenchmarks(ctx context.Context) (err error) {
	o := b.options
	var sides [2]side
	for i, root := range []string{b.tree, b.root} {
		s := &sides[i]
		if s.commit, err = cluster.Output(ctx, "git", "-C", root, "describe", "--always", "--dirty"); err != nil {
			return err
		}
		b.say("building the benchmarks of %s", s.commit)
		s.dir, s.program = filepath.Join(root, "bench"), filepath.Join(b.temp, fmt.Sprint(i))
		if _, err := cluster.Output(ctx, "go", "-C", root, "test", "-c", "-o", s.program, "./bench"); err != nil {
			return err
		}
	}
	all := map[string]*[2][]float64{}
	for round := range o.rounds {
		b.say("round %d of %d", round+1, o.rounds)
		for i, s := range sides {
			if err := s.measure(ctx, o, func(name string, rate float64) {
				if all[name] == nil {
					all[name] = &[2][]float64{}
				}
				all[name][i] = append(all[name][i], rate)
			}); err != nil {
				return err
			}
		}
	}
	rows := rowsOf(all)
	if err := print(b.out, sides, rows); err != nil {
		return err
	}
	return b.judge(sides, rows)
}

// judge records the rates of two commits, and fails if the newer one is slower.
func (b *bench) judge(sides [2]side, rows []row) error {
	if b.record {
		if err := record(b.out, b.history, sides, rows); err != nil {
			return err
		}
	}
	return losses(rows, b.least)
}

func (s *side) measure(ctx context.Context, o options, each func(name string, rate float64)) error {
	c := exec.CommandContext(ctx, s.program, "-test.run=^$", "-test.bench="+o.bench, "-test.benchtime="+o.time.String())
	c.Dir = s.dir
	text, err := c.Output()
	if err != nil {
		return fmt.Errorf("benchmarks of %s: %w\n%s", s.commit, err, text)
	}
	return rates(bytes.NewReader(text), each)
}

// result is a line of a benchmark that reports how many operations it did in a second.
var result = regexp.MustCompile(`^Benchmark(\S+?)(?:-\d+)?\s.*?([0-9.e+]+) ops/s`)

func rates(r io.Reader, each func(name string, rate float64)) error {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if m := result.FindStringSubmatch(lines.Text()); m != nil {
			rate, err := strconv.ParseFloat(m[2], 64)
			if err != nil {
				return err
			}
			each(m[1], rate)
		}
	}
	return lines.Err()
}

// row compares the two sides in one benchmark.
type row struct {
	Name  string  `json:"name"`
	Base  float64 `json:"base_per_s"`
	Head  float64 `json:"head_per_s"`
	Ratio float64 `json:"ratio"`
}

func rowsOf(all map[string]*[2][]float64) (rows []row) {
	for name, r := range all {
		if len(r[0]) == 0 || len(r[0]) != len(r[1]) {
			continue // only one side has it
		}
		ratios := make([]float64, len(r[0]))
		for i := range ratios {
			ratios[i] = r[1][i] / r[0][i]
		}
		rows = append(rows, row{name, median(r[0]), median(r[1]), median(ratios)})
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.Name, b.Name) })
	return rows
}

func median(of []float64) float64 {
	sorted := slices.Sorted(slices.Values(of))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

func print(out io.Writer, sides [2]side, rows []row) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(w, "operations/s\t%s\t%s\tratio\t\n", sides[0].commit, sides[1].commit)
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.2f\t\n", r.Name, r.Base, r.Head, r.Ratio)
	}
	return w.Flush()
}

// record adds the line to a file, or prints it if there is no path.
func record(out io.Writer, path string, sides [2]side, rows []row) error {
	line, err := json.Marshal(struct {
		Time time.Time `json:"time"`
		Kind string    `json:"kind"`
		Base string    `json:"base"`
		Head string    `json:"head"`
		Rows []row     `json:"rows"`
	}{time.Now().UTC().Truncate(time.Second), "compare", sides[0].commit, sides[1].commit, rows})
	if err != nil {
		return err
	}
	if path == "" {
		_, err = out.Write(append(line, '\n'))
		return err
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Close())
}

func losses(rows []row, least float64) error {
	if len(rows) == 0 {
		return errors.New("no benchmark that both commits have reports operations per second")
	}
	var slower []string
	for _, r := range rows {
		if r.Ratio < least {
			slower = append(slower, fmt.Sprintf("%s (%.2f)", r.Name, r.Ratio))
		}
	}
	if slower != nil {
		return fmt.Errorf("slower than before: %s", strings.Join(slower, ", "))
	}
	return nil
}
