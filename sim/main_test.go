package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMain makes the collector run less often: a run needs little memory and makes much garbage. With -seed it
// runs only TestSeed, and with a variant only TestSmoke, unless -run names others.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	flag.Parse()
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	run := flag.Lookup("test.run").Value
	run.Set(selected(given, run.String()))
	if err := checkFlags(given, run.String(), testing.Short()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(m.Run())
}

// given are the flags of the command line.
var given = map[string]bool{}

// selected returns the pattern of the tests that run, given that of -run.
func selected(given map[string]bool, pattern string) string {
	if given["seed"] && pattern == "" {
		return "^TestSeed$"
	}
	if (given["set"] || given["without"]) && pattern == "" {
		return "^TestSmoke$"
	}
	return pattern
}

// flagReaders are the tests that read each flag of this package.
var flagReaders = map[string][]string{"seed": {"TestSeed"}, "preset": {"TestSeed", "TestSmoke"}, "seeds": {"TestSmoke"},
	"set": {"TestSeed", "TestSmoke"}, "without": {"TestSeed", "TestSmoke"},
	"update": {"TestGolden", "TestHealthCases"}, "interrupt": {"TestInterruptedRepairs"}}

// checkFlags refuses a flag if no test that reads it will run.
func checkFlags(given map[string]bool, pattern string, short bool) error {
	pattern, _, _ = strings.Cut(selected(given, pattern), "/")
	runs := func(test string) bool {
		matches, _ := regexp.MatchString(pattern, test)
		return matches && !(short && slices.Contains(flagReaders["update"], test))
	}
	for name, tests := range flagReaders {
		if given[name] && !slices.ContainsFunc(tests, runs) {
			return fmt.Errorf("-%s has no effect, because -seed, a variant, -run or -short leaves out %s", name,
				strings.Join(tests, " and "))
		}
	}
	if *seeds < 1 {
		return errors.New("-seeds must be positive")
	}
	v, err := parseVariant(*setFlag, *withoutFlag)
	return errors.Join(err, checkSettings(v.Settings))
}

func TestEachFlagIsReadOrRefused(t *testing.T) {
	t.Parallel()
	flag.VisitAll(func(f *flag.Flag) {
		if strings.Contains(f.Name, ".") { // of the packages testing and rapid
			return
		}
		alone := map[string]bool{f.Name: true}
		require.NoError(t, checkFlags(alone, "", false))
		require.ErrorContains(t, checkFlags(alone, "Detection", false), "-"+f.Name+" has no effect")
	})
	require.Error(t, checkFlags(map[string]bool{"seed": true, "seeds": true}, "", false))
	require.Error(t, checkFlags(map[string]bool{"seed": true, "update": true}, "", false))
	require.Error(t, checkFlags(map[string]bool{"update": true}, "", true))
}
