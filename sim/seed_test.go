package sim

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

var (
	seed   = flag.Uint64("seed", 1, "run this seed alone, and say what happened")
	preset = flag.String("preset", "swarm", "the preset of -seed, or the only one of the smoke set")

	setFlag     = listFlag("set", "settings of Raft and SWIM for -seed or the smoke set, as in cmd/sim")
	withoutFlag = listFlag("without", "rules and checks to waive for -seed or the smoke set, as in cmd/sim")
)

// listFlag defines a flag whose values add up.
func listFlag(name, usage string) *string {
	all := new(string)
	flag.Func(name, usage, func(text string) error {
		*all += "," + text
		return nil
	})
	return all
}

// varied returns the options with the variant of the command line.
func (s presetSeed) varied(t *testing.T) Options {
	v, err := parseVariant(*setFlag, *withoutFlag)
	require.NoError(t, err)
	o, err := s.options(t).With(v)
	require.NoError(t, err)
	return o
}

// variantSummary says what a run has tried of its variant, in lines behind prefix.
func variantSummary(r *Report, prefix string) string {
	text := r.Options.Variant().Summary(prefix) + r.Exercised(prefix)
	for _, c := range r.Options.Unused() {
		text += fmt.Sprintf("%swarning: %v has no effect, because this seed has no such server\n", prefix, c)
	}
	return text
}

// TestSeed checks the summary of a seed. With -seed it shows the summary, and with -v the log of all nodes, too.
func TestSeed(t *testing.T) {
	s := presetSeed{*preset, *seed}
	var r Report
	if given["seed"] && testing.Verbose() {
		r = Run(s.varied(t), func(format string, args ...any) { fmt.Printf(format+"\n", args...) })
	} else {
		r = *sharedReport(s.varied(t))
	}
	text := summary(&r)
	if given["seed"] {
		fmt.Print(text)
	}
	if r.Failure != nil {
		t.Fatal(r.Err())
	}
	require.Regexp(t, fmt.Sprintf(`^seed %d: trace %s, (?s:.*)judged +[1-9](?s:.*)linearizable(?s:.*)-preset=%s -seed=%[1]d .*-html`,
		s.seed, r.Hash, s.preset), text)
	if given["seed"] {
		need.Show(text)
	}
}

// summary says what a run simulated and checked, and how to see more.
func summary(r *Report) string {
	o, s := r.Options, r.Stats
	cluster := fmt.Sprintf("servers %d, client agents %d, clients %d", o.Servers, o.Agents, o.Clients)
	if o.Remote.Servers > 0 {
		cluster += fmt.Sprintf(", servers in a second datacenter %d", o.Remote.Servers)
	}
	var faults []string
	for _, name := range slices.Sorted(maps.Keys(s.Coverage)) {
		if kind, ok := strings.CutPrefix(name, "fault: "); ok {
			faults = append(faults, fmt.Sprint(kind, " ", s.Coverage[name]))
		}
	}
	lines := []string{"none"}
	if len(faults) > 0 {
		lines = nil
		for some := range slices.Chunk(faults, 6) {
			lines = append(lines, strings.Join(some, ", "))
		}
	}
	kept := slices.DeleteFunc(slices.Collect(maps.Keys(allPromises())), (&simulation{variant: o.Variant()}).waives)
	checked := fmt.Sprintf("the answers are linearizable, the healed servers have the same state,\n"+
		"            and none of the %d promises in sim/check_promises.go and sim/suite_*.go was broken", len(kept))
	if r.Failure != nil {
		checked = "BROKEN: " + r.Failure.Invariant + ". " + strings.ReplaceAll(r.Failure.Promise(), "\n", " ")
	}
	return fmt.Sprintf(`seed %d: trace %s, %d events, %v simulated
  cluster   %s
  faults    %s
  happened  elections %d, messages %d (%d lost), writes %d, reads %d, unknown outcomes %d
  judged    %d steps of Raft and %d of SWIM against the specification
  checked   %s
%s  report    go run ./cmd/sim -preset=%s -seed=%[1]d%[18]s -quiet -html=report.html
  log       %s -v
`, o.Seed, r.Hash, s.Events, s.Simulated, cluster, strings.Join(lines, ",\n            "),
		s.Elections, s.Messages, s.Dropped, s.Writes, s.Reads, s.Unknown, s.Raft.Steps, s.Swim.Steps,
		checked, variantSummary(r, "  variant   "), o.Preset, o.Variant().Flags(), o.Replay())
}
