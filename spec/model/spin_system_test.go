//go:build system

package model

import (
	"cmp"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// defaults are the settings of each model. The head of its file explains them.
var defaults = map[string]string{
	"cluster": "SERVERS=3 FOUNDERS=3 TERMS=2 ENTRIES=4 LOST_DISKS=0 REMOVALS=0 COMMANDS=0 SLOW_DISKS=0 SNAPSHOTS=0 " +
		"SLOW_VOTES=0 STATELESS=0 COMMIT_FILE=0 FOUND_LOGS=0 LOST_TAILS=0 ROLLBACKS=0 COPIES=0 WITNESSES=0 " +
		"LATE_WITNESSES=0 FORGOTTEN_VOTES=0 FORGOTTEN_ENTRIES=0 CURRENT_COPIES=0 WITHOUT=0 AND_WITHOUT=0",
	"leases": "SERVERS=3 TERMS=2 TRANSFERS=0 REMOVALS=0 SUSPENSIONS=0 RELOADS=0 WITHOUT=0 AND_WITHOUT=0",
}

// mode has the flags for the compiler, and for the verifier that Spin generates.
type mode struct{ compiler, verifier string }

var (
	small    = mode{"-O0", "-w22"}
	large    = mode{"-O2 -DNOBOUNDCHECK", "-w25"}
	shortest = mode{"-O1 -DREACH", "-w22 -i"}
	tiny     = mode{"-O0 -DREACH", "-w22 -i"} // as shortest, where compiling takes longer than the search
)

// result is what a search has found. Both fields are empty if it has met all states, and none violates a property.
type result struct{ property, counterexample string }

var (
	figures   = regexp.MustCompile(`depth reached (\d+), errors: (\d+)\s+(\S+) states, stored`)
	memory    = regexp.MustCompile(`(\d+)\.\d+\s+memory usage`)
	cutShort  = regexp.MustCompile(`Search not completed|search depth too small|MEMLIM|out of memory`)
	violation = regexp.MustCompile(`(?s)^.*?violated: ([^\n]+)\n`)
)

// search runs Spin. A run is the name of a model, and settings such as "TERMS=3", or "REMOVALS" for "REMOVALS=1". The
// verifier stores each state whole, so the search loses none.
func search(t *testing.T, run string, m mode) result {
	need.Programs(t, "spin", "gcc")
	model, flags := parse(t, run)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(".")))
	execute := func(line string) (string, *os.ProcessState) {
		words := strings.Fields(line)
		cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		return string(out), cmd.ProcessState
	}
	execute("spin " + flags + " -a " + model + ".pml")
	execute("gcc -w -DSAFETY -DNOREDUCE -DNOFAIR -DNOCOMP -DMEMLIM=4096 -o pan pan.c " + m.compiler)
	out, verifier := execute("./pan -n -E -m200000 " + m.verifier)
	found, used := figures.FindStringSubmatch(out), memory.FindStringSubmatch(out)
	require.True(t, found != nil && used != nil, "the verifier has printed no figures:\n%s", out)
	t.Logf("%s: %s states, depth %s, %s MiB, %.0f s of CPU", run, found[3], found[1], used[1],
		(verifier.UserTime() + verifier.SystemTime()).Seconds())
	if found[2] == "0" {
		require.NotRegexp(t, cutShort, out, "the search was cut short: lower its bounds")
		return result{}
	}
	steps, _ := execute("./pan -r -S")
	violated := violation.FindStringSubmatch(steps)
	require.NotNil(t, violated, "the model itself has an error:\n%s", out)
	return result{violated[1], violated[0]}
}

func parse(t *testing.T, run string) (model, flags string) {
	model, given, _ := strings.Cut(strings.TrimSpace(run), " ")
	require.NotEmpty(t, defaults[model], "there is no model %q: begin with cluster or leases", model)
	settings := map[string]string{}
	for word := range strings.FieldsSeq(defaults[model] + " " + given) {
		name, value, _ := strings.Cut(word, "=")
		require.Contains(t, " "+defaults[model], " "+name+"=", "%s has no setting %s", model, name)
		require.Less(t, strings.Count(" "+given, " "+name), 2, "give %s once. AND_WITHOUT waives a second guard.", name)
		value = strings.ReplaceAll(value, "-", "_")
		settings[name] = cmp.Or(value, "1")
		if strings.HasSuffix(name, "WITHOUT") {
			require.Contains(t, append(guardsOf(t, model), "0"), value, "%s has no such guard", model)
		} else {
			require.Regexp(t, `^(\d+|ANY)$`, settings[name], "%s needs a number", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		flags += " -D" + name + "=" + settings[name]
	}
	return model, flags
}
