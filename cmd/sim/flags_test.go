package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// call runs the command in an empty folder, and returns what it prints and the names of the files that it writes.
func call(t *testing.T, args ...string) (code int, printed string) {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	return callInto(t, out, out, args...), read(t, out) + written()
}

// outcome is what a script sees of a command, apart from the speed of the machine and from standard error.
type outcome struct {
	code          int
	stdout, files string
}

// observe is call, with standard error apart.
func observe(t *testing.T, args ...string) (_ outcome, stderr string) {
	t.Helper()
	out, errs := filepath.Join(t.TempDir(), "out"), filepath.Join(t.TempDir(), "errors")
	code := callInto(t, out, errs, args...)
	return outcome{code, realTime.ReplaceAllString(read(t, out), ""), written()},
		realTime.ReplaceAllString(read(t, errs), "")
}

// callInto runs the command in an empty folder, and appends what it prints to two files.
func callInto(t *testing.T, stdout, stderr string, args ...string) int {
	t.Chdir(t.TempDir())
	defer func(stdout, stderr *os.File) { os.Stdout, os.Stderr = stdout, stderr }(os.Stdout, os.Stderr)
	for stream, path := range map[**os.File]string{&os.Stdout: stdout, &os.Stderr: stderr} {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		require.NoError(t, err)
		defer f.Close()
		*stream = f
	}
	return run(args)
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func written() string {
	names, _ := filepath.Glob("*") // the pattern is valid
	return strings.Join(names, " ")
}

func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "my file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

var (
	flagLine = regexp.MustCompile(`(?m)^  -([\w-]+) ?(\w*)`)
	// realTime matches what depends on the speed of the machine.
	realTime = regexp.MustCompile(`(?m) in \S+ \(\d+x\)|simulated in \S+$|^\d+ seeds, .*\n|nodes, \S+$|failed, \S+$|^.* waiting\n`)
)

// Each flag that -help lists is tried in each mode of its command. It must change the outcome without a warning, be
// refused by name, or be named in a warning and change nothing else.
func TestNoFlagIsIgnoredInSilence(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the simulators once for each flag")
	}
	const options = `{"options": {"servers": 1, "duration_ns": 0}}`
	byType := map[string]string{"": "true", "int": "2", "uint": "2", "duration": "1ns", "string": "out", "path": "out"}
	byName := map[string]string{"preset": "lite", "scenario": "raft/votes", "only": "endless-lease", "memory": "1",
		"set": "max-inflight=3", "without": "vote-is-due",
		"seed": "87", "from": "87", // seeds 87 to 89 of calm are over soon
		"repro": file(t, `{"options": {"servers": 2, "duration_ns": 0}}`), "replay": file(t, "cluster b\n----\n")}
	for _, mode := range []struct {
		args []string
		// unseen are the flags whose effect this test cannot see: it needs a failure, a long run or other programs.
		unseen string
	}{
		{[]string{"-seeds=1", "-from=88", "-preset=calm", "-hashes=1"}, "parallel duration first shrink quiet hashes"},
		{[]string{"-seed=88", "-preset=calm"}, "shrink parallel first"},
		{[]string{"-repro", file(t, options)}, "parallel first"},
		{[]string{"explore", "-scenario=raft/figure8"}, "unmerged memory unjudged"},
		{[]string{"explore", "-list=1"}, "list"},
		{[]string{"explore", "-replay", file(t, "cluster a\n----\n")}, "unjudged"},
		{[]string{"mutants", "-list=1"}, "list"},
		{[]string{"mutants", "-explore=1"}, "explore only update duration html"},
		{[]string{"mutants", "-judge=1"}, "judge only update seeds duration parallel"},
		{[]string{"mutants", "-only=old-term-commit"},
			"explore judge check update only write seeds duration parallel html"},
		{[]string{"mutants", "-check=1"}, "check only parallel"},
		{[]string{"mutants", "-update=1"}, "update explore judge only seeds duration parallel"},
		{[]string{"walk", "-seed=1"}, "unjudged"},
		{[]string{"walk", "-seeds=3"}, "from first unjudged"},
		{[]string{"torture", "-network", "-list"}, "network list"},
		{[]string{"torture", "-network", "-program=none"},
			"network scenario parallel runs loss-duration duration seed program keep"},
		{[]string{"torture", "-program=none"}, "network servers clients duration seed html program hostile keep"},
	} {
		command := mode.args[:1:1]
		if strings.HasPrefix(command[0], "-") {
			command = nil
		}
		_, help := call(t, append(command, "-help")...)
		flags := map[string]string{}
		for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
			if flags[m[1]] = byType[m[2]]; byName[m[1]] != "" {
				flags[m[1]] = byName[m[1]]
			}
		}
		if mode.args[0] == "torture" {
			flags["scenario"] = "star"
		}
		require.Greater(t, len(flags), 5, help)
		plain, plainErrors := observe(t, mode.args...)
		require.NotContains(t, plainErrors, "warning")
		for i, name := range slices.Sorted(maps.Keys(flags)) {
			if slices.Contains(strings.Fields(mode.unseen), name) || i%tier.Sample(6, 1) != 0 {
				continue
			}
			args := append(slices.Clone(mode.args), "-"+name+"="+flags[name])
			got, stderr := observe(t, args...)
			warning := regexp.MustCompile(`(?m)^sim.*: warning: -` + name + ` has no effect .*\n`)
			switch {
			case warning.MatchString(stderr):
				require.Equal(t, plain, got, "%q: the last flag has an effect", args)
				require.Equal(t, plainErrors, warning.ReplaceAllString(stderr, ""), args)
			case got.code == 2 && !strings.Contains(stderr, "warning"):
				require.Contains(t, stderr, "-"+name, "%q is refused for another reason", args)
			default:
				same := plain == got && plainErrors == stderr
				require.False(t, same, "%q: the last flag has no effect, and causes no warning", args)
			}
		}
	}
}

// The flags of the second column do nothing beside those of the first.
func TestIdleFlagsOnlyWarn(t *testing.T) {
	const one, many = "-seed=88 -preset=calm -quiet", "-from=88 -seeds=1 -preset=calm -quiet -hashes"
	for _, c := range [][2]string{
		{one, "-duration=10m -seeds=1 -from=18446744073709551615"}, {one, "-repro="}, {many, "-repro="},
		{"mutants -list", "-seeds=5 -explore -update"}, {"mutants -list", "-write=no/such/folder"},
		{"explore -list", "-duration=1m -replay=missing"}, {"explore -scenario=raft/figure8", "-replay="},
		{"gossip -seed=31 -quiet", "-nodes=5 -loss=10"},
	} {
		want, _ := observe(t, strings.Fields(c[0])...)
		require.Zero(t, want.code, c)
		got, stderr := observe(t, strings.Fields(c[0]+" "+c[1])...)
		require.Equal(t, want, got, c)
		for _, idle := range strings.Fields(c[1]) {
			name, _, _ := strings.Cut(idle, "=")
			require.Equal(t, 1, strings.Count(stderr, ": warning: "+name+" has no effect"), "%v: %s", c, stderr)
		}
	}
}

// Scripts read these lines, which concord.6 printed too.
func TestAWalkCountsItsChecksOfProgressApartFromItsResult(t *testing.T) {
	for option, want := range map[string]string{
		"-seeds=3": `^3 walks from seed 1, 0 failed, [\d.]+m?s\n$`, "-seed=1": `^seed 1: all properties hold\n$`,
	} {
		out, errs := filepath.Join(t.TempDir(), "out"), filepath.Join(t.TempDir(), "errors")
		require.Zero(t, callInto(t, out, errs, "walk", option))
		require.Regexp(t, want, read(t, out))
		require.Regexp(t, `^checks of progress: \d+ with all servers, \d+ with a minority down\n$`, read(t, errs))
	}
}

func TestAnIdleSettingOfAFileOnlyCausesAWarning(t *testing.T) {
	const options = `{"options": {"servers": 1, "duration_ns": "1s"%s}}`
	want, _ := observe(t, "-quiet", "-repro", file(t, fmt.Sprintf(options, "")))
	got, stderr := observe(t, "-quiet", "-repro", file(t, fmt.Sprintf(options, `, "faults": {"every": {"save": 3e8}}`)))
	require.Equal(t, want, got)
	require.Contains(t, stderr, "warning: options.faults.every.save has no effect: it needs restores")
}

func TestAnIdleOptionOfAStudyOnlyCausesAWarning(t *testing.T) {
	args := []string{"study", file(t, "subject: raft\nvariants: [{name: a, set: {servers: 3}}]\n"), "-seeds=1", "-out=o",
		"-measure=elected"}
	for i, options := range []string{"-writes=5 -servers=5 -quick", "-patient -log=y -plot=cdf -statistic=max"} {
		args := args[:len(args)-i] // the second time without -measure
		want, _ := observe(t, args...)
		require.Zero(t, want.code)
		got, stderr := observe(t, slices.Concat(args, strings.Fields(options))...)
		require.Equal(t, want, got)
		for _, option := range strings.Fields(options) {
			name, _, _ := strings.Cut(option[1:], "=")
			require.Regexp(t, "warning: -?"+name+" has no effect", stderr)
		}
	}
	code, printed := call(t, append(args, "-vary", "writes=5,6")...)
	require.Equal(t, 2, code)
	require.Contains(t, printed, "writes has no effect here")
}

func TestBadFlags(t *testing.T) {
	for args, want := range map[string]string{
		"-seed=7 -seeds=0":           "must be positive",
		"explore -list -duration=0":  "must be positive",
		"mutants -explore -write=a":  "with -explore, use -update",
		"-repro=a -html=./a":         "-html and -repro need different files",
		"-repro=no/a":                "no/a: no such file",
		"-html=no/a":                 "-html needs a folder that exists",
		"-html=.":                    "-html needs a file",
		"-duration=-1s":              "must not be negative",
		"-from=18446744073709551615": "-from plus -seeds",
		"mutants -- -seed=1":         "need one bug",
		"mutants -seeds=0":           "must be positive",
	} {
		code, printed := call(t, strings.Fields(args)...)
		require.Equal(t, 2, code, args)
		require.Contains(t, printed, want, args)
	}
}

// A script may give the same bounds to one seed as to many.
func TestOneSeedTakesTheBoundsOfMany(t *testing.T) {
	code, printed := call(t, "-seed=88", "-preset=calm", "-quiet", "-parallel=2", "-first")
	require.Zero(t, code, printed)
}

func TestTheReplayLineNamesTheFile(t *testing.T) {
	path := file(t, `{"options": {"duration_ns": "2s", "settle_ns": "1s", "faults": {"latency_ns": "1h"}}}`)
	code, printed := call(t, "-quiet", "-repro", path)
	require.Equal(t, 4, code, printed)
	require.True(t, strings.HasPrefix(printed, "3 servers, 0 agents"), printed)
	require.Contains(t, printed, "replay: go run ./cmd/sim -repro='"+path+"'\n")
}
