package judge_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func readTrace(t *testing.T, name string) string {
	text, err := os.ReadFile("testdata/" + name + ".jsonl")
	require.NoError(t, err)
	return string(text)
}

// Each step in these traces is right by itself. concord.4 has written the second, in which a has lost its disk.
func TestFigure3IsJudged(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"two-leaders":           `^line 12: b breaks Election Safety .* b \(line 12\) leads term 1, but a \(line 5\) leads it too`,
		"founder-elects-itself": `^line 503: a breaks Leader Completeness .* without entry 9 of term 3, but b \(line`,
	} {
		r, err := judged(readTrace(t, name))
		require.NoError(t, err)
		require.NotNil(t, r.Wrong, name)
		assert.Regexp(t, want, r.Wrong.Error()+" "+r.Wrong.Detail)
		assert.ElementsMatch(t, []string{"a", "b"}, r.Wrong.Servers)
	}
}

func TestFigure3IsJudgedWhereTheRulesAreNot(t *testing.T) {
	t.Parallel()
	assertRule(t, "Leader Append-Only", election+state("a", "leader", 1, voteForA+`,"voters":["a"]`), "other voters")
	assertRule(t, "State Machine Safety", election+state("c", "follower", 2,
		`,"voters":["a","c"],"log":[{"term":2,"first":1,"last":1}],"commit":1`), "a server's first state")
}

func TestClustersAreJudgedApart(t *testing.T) {
	t.Parallel()
	two := readTrace(t, "two-leaders")
	assertRule(t, "", `{"kind":"start","node":"a","cluster":"recovered"}`+"\n"+two, "a named cluster")
	wipes := `{"kind":"start","node":"a","new_disk":true}` + "\n" + `{"kind":"start","node":"b","new_disk":true}` + "\n"
	again := strings.NewReplacer(`"a"`, `"b"`, `"b"`, `"a"`, `"id":`, `"id":1`).Replace(election)
	for gap, text := range map[string]string{
		"between the clusters of a and b":  strings.ReplaceAll(two, `"a","b","c"`, `"b","c"`),
		`servers that print no state: "d"`: strings.ReplaceAll(two, `"a","b","c"`, `"b","c","d"`),
		"and its successor: a (line 19)":   election + wipes + again,
		"except for Election Safety":       strings.ReplaceAll(election, oneEntry, ""),
		`Safety: no state has "commit"`:    upTo(14),
	} {
		r, err := judged(text)
		requireRight(t, r, err, gap)
		assert.Contains(t, strings.Join(r.Unjudged, "\n"), gap)
	}
}

func TestFigure3NeedsOnlyStates(t *testing.T) {
	t.Parallel()
	const (
		otherEntry = `,"log":[{"term":2,"first":1,"last":1}]`
		twoEntries = `,"log":[{"term":1,"first":1,"last":1},{"term":2,"first":2,"last":2}]`
		commit     = `,"commit":1`
	)
	for _, voters := range []string{`,"voters":["a","b"]`, ""} {
		shows := func(node, role string, term int, more string) string {
			return state(node, role, term, voters+more) + "\n"
		}
		committed := shows("a", "follower", 2, oneEntry+commit)
		for property, states := range map[string]string{
			"Election Safety":      shows("a", "leader", 1, "") + shows("a", "leader", 2, "") + shows("b", "leader", 2, ""),
			"Leader Append-Only":   shows("a", "leader", 1, oneEntry) + shows("a", "leader", 1, ""),
			"Log Matching":         shows("a", "follower", 2, twoEntries) + shows("b", "follower", 2, otherEntry),
			"Leader Completeness":  committed + shows("b", "leader", 3, ""),
			"State Machine Safety": committed + shows("b", "follower", 2, otherEntry+commit),
		} {
			vote := send("a", "b", 1, "Vote", 4, "") + "\n"
			for name, rest := range map[string]string{
				"no message":      "",
				"no delivery":     vote,
				"an unknown type": vote + deliver(1) + "\n" + send("a", "a", 2, "Ballot", 4, ""),
				"a bad claim":     send("a", "b", 1, "Ping", 0, `,"claims":[{"name":"a","state":"well"}]`),
			} {
				assertRule(t, property, states+rest, property+", "+name+voters)
			}
		}
	}
}

func TestTheStatesOfACorrectProgramAreNoAccusation(t *testing.T) {
	t.Parallel()
	for seed := range uint64(32) {
		lines := slices.Collect(strings.Lines(runClass(seed, styleOf(seed*37), "").text()))
		lines = slices.DeleteFunc(lines, func(line string) bool {
			return strings.Contains(line, `"kind":"deliver"`) || strings.Contains(line, `"kind":"drop"`)
		})
		_, err := judged(strings.Join(lines, ""))
		assert.ErrorContains(t, err, "print a deliver event", "seed %d", seed)
	}
	_, err := judged(strings.Join([]string{state("a", "leader", 1, ""), state("b", "leader", 2, ""),
		state("a", "leader", 2, ""), state("a", "follower", 2, "")}, "\n"))
	assert.ErrorContains(t, err, "no message has", "a assigns its term before its role")
}
