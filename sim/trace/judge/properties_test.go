package judge_test

import (
	"os"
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
