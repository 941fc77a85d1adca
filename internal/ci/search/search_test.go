package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

var everything = regexp.MustCompile("")

var discovered = sync.OnceValues(func() ([]kind, error) { return discover(os.DirFS("../../..")) })

func repository(t *testing.T) []kind {
	kinds, err := discovered()
	require.NoError(t, err)
	return kinds
}

func TestJobsAreDiscovered(t *testing.T) {
	t.Parallel()
	commands := map[string]string{}
	for _, k := range repository(t) {
		for _, j := range k.jobs {
			require.NotContains(t, commands, k.nameOf(j))
			commands[k.nameOf(j)] = j.command
		}
	}
	require.Contains(t, commands["seeds/torture"], "-preset=torture")
	require.Contains(t, commands["full/sim/explore"], "-tags=search")
	require.Contains(t, commands["properties/catalog"], "RAPID_SEED=$SEED ")
	require.Contains(t, commands["full/agent/daemon/consulagents/pool"], "-tags=system,search ")
	require.Contains(t, commands["fuzz/agent/wire.FuzzRaft"], "-test.fuzz=^FuzzRaft$")
	require.Contains(t, commands["repairs/sim.upgrade-finish"], "-interrupt=upgrade-finish")
	require.Contains(t, commands["repairs/sim/lab.recovery"], "-C sim/lab ")
	require.NotContains(t, commands, "full/catalog/acl")
}

// `go test -run` passes if its pattern matches no test.
func TestJobsNameTests(t *testing.T) {
	t.Parallel()
	tests, err := testFiles(os.DirFS("../../.."))
	require.NoError(t, err)
	selection, checked := regexp.MustCompile(`go test -C (\S+) .*-run=(\w+)`), 0
	for _, k := range repository(t) {
		for _, j := range k.jobs {
			if found := selection.FindStringSubmatch(j.command); found != nil {
				checked++
				declared := regexp.MustCompile(`\nfunc Test\w*` + found[2])
				require.True(t, slices.ContainsFunc(tests[found[1]], declared.MatchString), "no test matches %s", j.command)
			}
		}
	}
	require.Greater(t, checked, 2)
}

func TestEveryJobComesRoundInShares(t *testing.T) {
	t.Parallel()
	kinds, seen := repository(t), map[string]bool{}
	for commit := range 1000 {
		o, err := parse([]string{fmt.Sprint("-share=", commit)}, t.Output())
		require.NoError(t, err)
		for task := range share(arrange(kinds, everything, o.seed), o.seed) {
			seen[task.kind.nameOf(task.job)] = true
		}
	}
	for _, k := range kinds {
		for _, j := range k.jobs {
			require.Equal(t, k.share > 0, seen[k.nameOf(j)], k.nameOf(j))
		}
	}
}

func TestRoundsGrowAndRepeatNoSeed(t *testing.T) {
	t.Parallel()
	kinds := []kind{{"seeds", "seeds", 1, []job{{"a", 2, ""}, {"b", 3, ""}}}, {"full", "", 1, []job{{"c", 1, ""}}}}
	var got []string
	for task := range rounds(kinds, 0) {
		if got = append(got, fmt.Sprint(task.job.name, task.size, "@", task.seed-seedsPerSearch)); len(got) == 7 {
			break
		}
	}
	require.Equal(t, "a2@0 c1@0 b3@0 a4@2 b6@3 a8@6 b12@9", strings.Join(got, " "))
}

func TestWrongCommandLinesRunNothing(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"":                      "give either",
		"1h":                    "give either",
		"-budget=-1s":           "give either",
		"-budget=1h -share=a":   "give either",
		"-budget=1h -failures":  "give either",
		"-budget=60":            "invalid value",
		"-budget=1h -only=(":    "invalid value",
		"-budget=1h -only=none": "no job matches",
	} {
		var out strings.Builder
		require.Equal(t, 2, search(t.Context(), repository(t), strings.Fields(args), &out), args)
		require.Contains(t, out.String(), want, args)
	}
}
