package study

import (
	"fmt"
	"regexp"
	"strings"
	"text/tabwriter"

	"concord/sim/study"
)

const usage = `Usage: {program} study SUBJECT [options]
       {program} study FILE [options]

  Runs the real protocols in virtual time, with the same seeds for each combination of the varied settings. It prints
  a table, and writes plots with confidence intervals, a CSV file of all runs, and a file that repeats the study.

      $ go run ./cmd/{program} study gossip -members=256 -loss=10 -vary fanout=0..6 -seeds=30 -out fanout
      $ go run ./cmd/{program} study raft -latency=five-regions.csv -vary election-timeout=150ms..2s -vary prevote=on,off
      $ go run ./cmd/{program} study fanout/gossip.study.yaml -out again
      $ go run ./cmd/{program} study raft -events='0s crash leader for 2s; 4s delay all 20ms' -duration=6s -seeds=5
      $ go run ./cmd/{program} study raft -scenario=load -duration=1s -receive-cost=25us -vary clients=1..64 -seeds=3

  Exit codes: 0 done, even if unsafe, 1 a run failed, 2 bad usage, 130 interrupted. Finished runs are always kept.
`

// wrapped matches what fits into one line of a description, if more follows.
var wrapped = regexp.MustCompile(`(.{70,}?) `)

func overview() string {
	return usage + table("Subjects ('{program} study SUBJECT -help' lists the settings, measures and options)",
		Subjects, func(s *study.Subject) string { return s.Name + "\t" + s.About })
}

func help(subject *study.Subject) string {
	defaults := subject.Presets[0].New()
	return usage +
		table("Presets (-preset=NAME; the first is the default, and other settings apply on top)",
			subject.Presets, func(p study.Preset) string { return p.Name + "\t" + p.About }) +
		table("Settings, with their defaults (-NAME=VALUE, or -vary NAME=VALUES)",
			subject.Settings(), func(s study.Setting) string {
				if s.Options != nil && s.Options[0] != "on" {
					s.About += " (" + strings.Join(s.Options, ", ") + ")"
				}
				return fmt.Sprintf("-%s=%s\t%s", s.Name, s.Get(defaults), wrapped.ReplaceAllString(s.About, "$1\n\t"))
			}) +
		table("Measures", subject.Measures,
			func(m study.Measure) string { return m.Name + "\t" + m.Unit + "\t" + m.About }) +
		"\nOptions:\n"
}

func table[T any](title string, items []T, row func(T) string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, item := range items {
		fmt.Fprintln(w, "  "+row(item))
	}
	_ = w.Flush() // into memory
	return "\n" + title + ":\n" + b.String()
}
