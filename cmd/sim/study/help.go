package study

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"concord/cmd/sim/arguments"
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

// protocols returns the protocols that the study file and the arguments choose.
func (c *command) protocols(subject *study.Subject, args []string) (names []string) {
	line := command{flags: arguments.NewFlags("study")}
	line.flags.SetOutput(io.Discard)
	line.define()
	line.defineSettings(subject)
	_ = line.flags.Parse(slices.DeleteFunc(slices.Clone(args), isHelp)) // the help is also for a line with a mistake
	s := c.study.With(&line.changes)
	all := subject.ProtocolNames()
	common := cmp.Or(s.Vary.Get(study.ProtocolName), s.Settings.Get(study.ProtocolName))
	chosen := common
	for _, v := range s.Variants {
		if name := v.Set.With(v.Add...).Get(study.ProtocolName); name != "" {
			chosen += "," + name
		} else if common == "" && all != nil {
			names = all[:1:1]
		}
	}
	if chosen == "" || all == nil {
		return nil
	}
	return append(names, strings.Fields(strings.ReplaceAll(chosen, ",", " "))...)
}

// help lists what can affect some protocols. Without any, it lists the settings of the subject and of each protocol.
func help(subject *study.Subject, protocols []string) (string, error) {
	settings, presets := subject.Choices(subject.Presets[0].New()), true
	measures, own := subject.Measures, ""
	if protocols != nil {
		var err error
		if settings, presets, err = affecting(subject, protocols); err != nil {
			return "", err
		}
		measures = measuresOf(subject, protocols)
	}
	row := func(c study.Choice) string {
		if c.Name == study.ProtocolName {
			c.Options = subject.ProtocolNames()
		}
		if c.Options != nil && c.Options[0] != "on" {
			c.About += " (" + strings.Join(c.Options, ", ") + ")"
		}
		return fmt.Sprintf("-%s=%s\t%s", c.Name, c.Text(), wrapped.ReplaceAllString(c.About, "$1\n\t"))
	}
	for _, p := range subject.Protocols {
		if protocols == nil && p.Settings() != nil {
			own += table("Further settings of -protocol="+p.Name, p.Settings(), row)
		}
	}
	text := usage
	if presets {
		text += table("Presets (-preset=NAME; the first is the default, and other settings apply on top)",
			subject.Presets, func(p study.Preset) string { return p.Name + "\t" + p.About })
	}
	heading := "Measures"
	if i := slices.IndexFunc(measures, func(m study.Measure) bool { return m.Sampled }); i >= 0 {
		heading += " (a latency of requests has every percentile, as in " + measures[i].Name + "-p99.9)"
	}
	return text + table("Settings, with their defaults (-NAME=VALUE, or -vary NAME=VALUES)", settings, row) + own +
		table(heading, measures, func(m study.Measure) string { return m.Name + "\t" + m.Unit + "\t" + m.About }) +
		"\nOptions:\n", nil
}

// affecting returns the settings that can affect any of some protocols, and tells whether the preset can.
func affecting(subject *study.Subject, protocols []string) (all []study.Choice, preset bool, _ error) {
	for _, name := range protocols {
		settings, takesPreset, err := subject.Affecting(name)
		if err != nil {
			return nil, false, err
		}
		preset = preset || takesPreset
		for _, one := range settings {
			if !slices.ContainsFunc(all, func(c study.Choice) bool { return c.Name == one.Name }) {
				all = append(all, one)
			}
		}
	}
	return all, preset, nil
}

// measuresOf leaves out the measures that only other protocols list.
func measuresOf(subject *study.Subject, protocols []string) []study.Measure {
	listed := map[string]bool{}
	for _, p := range subject.Protocols {
		for _, m := range p.Measures {
			listed[m.Name] = listed[m.Name] || slices.Contains(protocols, p.Name)
		}
	}
	return slices.DeleteFunc(slices.Clone(subject.Measures), func(m study.Measure) bool { return m.Own && !listed[m.Name] })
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
