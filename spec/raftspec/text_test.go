package raftspec_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/spec"
	"concord/spec/raftspec"
)

var (
	actionText = regexp.MustCompile(`pure def (\w+)\(s: Server([^)]*)\): Outcome = guarded\(\s*\[([^\]]*)\]`)
	ruleText   = regexp.MustCompile(`pure def (\w+)\([^)]*\): Rule = rule\("([^"]+)"`)
	parameter  = regexp.MustCompile(`(\w+):`)
	call       = regexp.MustCompile(`(\w+)\(`)
)

// text is what the tests read from the specification in Quint.
type text struct {
	rules []string
	// guards are the names of each action's rules, and parameters those of its parameters besides the server.
	guards, parameters map[string][]string
}

func readText(t *testing.T) *text {
	files, err := filepath.Glob("../raft/*.qnt")
	require.NoError(t, err)
	var all strings.Builder
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		all.Write(raw)
	}
	x, names := &text{guards: map[string][]string{}, parameters: map[string][]string{}}, map[string]string{}
	for _, m := range ruleText.FindAllStringSubmatch(all.String(), -1) {
		names[m[1]], x.rules = m[2], append(x.rules, m[2])
	}
	for _, m := range actionText.FindAllStringSubmatch(all.String(), -1) {
		x.guards[m[1]] = nil
		for _, guard := range call.FindAllStringSubmatch(m[3], -1) {
			x.guards[m[1]] = append(x.guards[m[1]], names[guard[1]])
		}
		for _, p := range parameter.FindAllStringSubmatch(m[2], -1) {
			x.parameters[m[1]] = append(x.parameters[m[1]], p[1])
		}
	}
	return x
}

func ruleNames() (names []string) {
	for _, rule := range spec.Rules(raftspec.Actions) {
		names = append(names, rule.Name)
	}
	return names
}

func TestTextHasTheJudgesActionsAndRules(t *testing.T) {
	t.Parallel()
	guards := map[string][]string{}
	for _, act := range raftspec.Actions {
		guards[act.Name] = nil
		for _, g := range act.Guards {
			guards[act.Name] = append(guards[act.Name], g.Name)
		}
	}
	x := readText(t)
	require.Equal(t, guards, x.guards, "the judge is expected, and ../raft/*.qnt is actual")
	require.ElementsMatch(t, ruleNames(), x.rules)
}
