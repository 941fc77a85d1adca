package judge_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/trace"
	"concord/sim/trace/judge"
)

func judged(text string) (*judge.Result, error) {
	events, lines, err := trace.Merge(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	return judge.Trace(events, lines)
}

func requireRight(t *testing.T, r *judge.Result, err error, what any) {
	t.Helper()
	require.NoError(t, err, what)
	if r.Wrong != nil {
		t.Fatalf("%+v: %v %s", what, r.Wrong, r.Wrong.Detail)
	}
	require.Positive(t, r.Steps+r.SwimSteps, what)
}

// styleOf has one switch for each bit.
func styleOf(bits uint64) style {
	on := func(bit int) bool { return bits>>bit&1 == 1 }
	return style{stateFirst: on(0), assignments: on(1), terse: on(2), paper: on(3), chatty: on(4), files: on(5),
		batches: on(6)}
}

func TestACorrectProgramPassesInEachStyle(t *testing.T) {
	t.Parallel()
	answered := 0
	for seed := range uint64(tier.Size(40, 128*10)) {
		c := runClass(seed, styleOf(seed*37), "")
		r, err := judged(c.text())
		requireRight(t, r, err, fmt.Sprintf("seed %d, %+v", seed, c.style))
		require.NotContains(t, strings.Join(r.Unjudged, "\n"), "steps, up to", "seed %d", seed)
		if !c.batches && !c.terse {
			r, err = judged(strings.ReplaceAll(c.text(), `"kind":"start"`, `"kind":"start","settings":{"strict":true}`))
			requireRight(t, r, err, fmt.Sprintf("strict, seed %d, %+v", seed, c.style))
		}
		answered += strings.Count(c.text(), `"answers"`)
	}
	require.Greater(t, answered, 10)
}

func TestEachBugIsRefusedAtItsLine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ bug, rule, shows string }{
		{"counts a vote twice", "election-quorum", `"role":"leader"`},
		{"forgets its vote", "keeps-term-and-vote", `"role":"follower"`},
		{"commits an old term", "commit-own-term", `"role":"leader"`},
		{"checks no term", "consistency-check", `"kind":"state"|"reject":false`},
		{"acknowledges its whole log", "acknowledges-match", `"type":"AppendReply"`},
		{"stale read", "read-quorum", `"answers"`},
	} {
		t.Run(c.bug, func(t *testing.T) {
			t.Parallel()
			for found, seed := uint64(0), uint64(0); found < 4; seed++ {
				require.Less(t, seed, uint64(2000), "the bug never makes a difference")
				run := runClass(seed, styleOf(found), c.bug)
				if !run.erred {
					continue
				}
				found++
				r, err := judged(run.text())
				require.NoError(t, err)
				require.NotNil(t, r.Wrong, "seed %d", seed)
				require.Equal(t, c.rule, r.Wrong.Rule, "seed %d: %v", seed, r.Wrong)
				require.True(t, run.wrong.first <= r.Wrong.Line && r.Wrong.Line <= run.wrong.last, "%v: %v", run.wrong, r.Wrong)
				require.Equal(t, run.owners[r.Wrong.Line-1], r.Wrong.Node)
				require.Regexp(t, c.shows, run.lines[r.Wrong.Line-1])
			}
		})
	}
}

// election is the trace of a correct election and commit. The tests below change it.
const election = `{"kind":"state","node":"a","status":{"role":"follower","voters":["a","b"]}}
{"kind":"state","node":"b","status":{"role":"follower","voters":["a","b"]}}
{"kind":"state","node":"a","status":{"role":"candidate","term":1,"vote":"a"}}
{"kind":"send","node":"a","peer":"b","id":1,"type":"Vote","term":1,"last_entry":{}}
{"kind":"deliver","id":1}
{"kind":"send","node":"b","peer":"a","id":2,"type":"VoteReply","term":1,"reject":false}
{"kind":"state","node":"b","status":{"role":"follower","term":1,"vote":"a"}}
{"kind":"deliver","id":2}
{"kind":"state","node":"a","status":{"role":"leader","term":1,"vote":"a","log":[{"term":1,"first":1,"last":1}]}}
{"kind":"send","node":"a","peer":"b","id":3,"type":"Append","term":1,"prev":{},` +
	`"entries":[{"term":1,"first":1,"last":1}]}
{"kind":"deliver","id":3}
{"kind":"state","node":"b","status":{"role":"follower","term":1,"vote":"a","log":[{"term":1,"first":1,"last":1}]}}
{"kind":"send","node":"b","peer":"a","id":4,"type":"AppendReply","term":1,"reject":false}
{"kind":"deliver","id":4}
{"kind":"state","node":"a","status":{"role":"leader","term":1,"vote":"a",` +
	`"log":[{"term":1,"first":1,"last":1}],"commit":1}}
`

func TestWhatIsMissingIsNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ old, new, gap string }{
		{`,"reject":false`, ``, `none has "reject"`},
		{`,"vote":"a"`, ``, `no state has "vote"`},
		{`,"prev":{}`, ``, `Append lacks "prev"`},
		{`"entries":[{"term":1,"first":1,"last":1}]`, `"first":1,"last":1`, `Append lacks "entries"`},
		{`,"log":[{"term":1,"first":1,"last":1}]`, ``, `the states lack "log"`},
		{`"commit":1`, `"commit":1,"voters":["a"]`, `1 steps, up to the next term`},
		{`"VoteReply","term":1`, `"VoteReply"`, `no Append has "commit"`},
	} {
		r, err := judged(strings.ReplaceAll(election, c.old, c.new))
		requireRight(t, r, err, c)
		assert.Contains(t, strings.Join(r.Unjudged, "\n"), c.gap)
	}
}

func TestBadInputIsNoAccusation(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ old, new, want string }{
		{election, `{"kind":"state","node":"a","status":{"text":"promised 3"}}`, `nothing can be judged. Raft needs`},
		{`"type":"`, `"type":"Paxos`, `nothing can be judged. Raft: no message has the "type"`},
		{`{"kind":"deliver","id":`, `{"kind":"note","t":0,"term":`, `print a deliver event`},
		{`,"voters":["a","b"]`, ``, `the states need "voters"`},
		{`"voters":["a","b"]`, `"voters":["c"]`, `also the server itself`},
		{`"VoteReply"`, `"Ballot"`, `line 6: unknown type "Ballot": use one of [Vote`},
		{`"candidate"`, `"1"`, `line 3: unknown role "1"`},
		{`"term":1`, `"term":0`, `line 4: a "term" is 0 or missing`},
		{`"first":1,"last":1`, `"first":0,"last":0`, `line 9: an entry has the index 0`},
		{`"prev":{}`, `"prev":{"index":-1}`, `line 10: "index" has the value number -1: it must be a whole number`},
		{`"prev":{}`, `"prev":{"index":1,"term":1}`, `line 10: "entries" must begin right behind "prev"`},
		{`"role":"follower","voters"`, `"role":"follower","vote":"none","voters"`, `line 1: "vote" is "none"`},
		{`"id":1,`, `"id":"x1",`, `line 4: "id" has the value string: it must be a whole number from 1 on`},
		{`"node":"a"`, `"node":1`, `line 1: "node" has the value number: it must be a string`},
		{`"reject":false`, `"success":true`, `line 6: json: unknown field "success": docs/traces.md lists the fields`},
		{`"id":2}`, `"id":2,"reads":[{"id":1,"lease":true}]}`, `line 8: a read has "lease"`},
		{`"id":2}`, `"id":9}`, `line 8: message 9 was not sent`},
		{`"id":2`, `"id":1`, `message 1 was already sent`},
	} {
		_, err := judged(strings.ReplaceAll(election, c.old, c.new))
		assert.ErrorContains(t, err, c.want)
	}
}

func TestLinesAreThoseOfTheFile(t *testing.T) {
	t.Parallel()
	var a, b []string
	for line := range strings.Lines(strings.Replace(election, `"term":1,"reject":false}
{"kind":"deliver","id":4}`, `"term":1,"reject":true}
{"kind":"deliver","id":4}`, 1)) {
		if strings.Contains(line, `"node":"b"`) || strings.Contains(line, `"id":1}`) || strings.Contains(line, `"id":3}`) {
			b = append(b, line)
		} else {
			a = append(a, line)
		}
	}
	file := func(lines []string) string {
		return "\ufeff{\"trace\":1}\r\n\r\n" + strings.ReplaceAll(strings.Join(lines, ""), "\n", "\r\n")
	}
	events, lines, err := trace.Merge(strings.NewReader(file(a) + file(b)))
	require.NoError(t, err)
	r, err := judge.Trace(events, lines)
	require.NoError(t, err)
	require.ErrorContains(t, r.Wrong, fmt.Sprintf("line %d: a breaks the rule commit-quorum (paper 5.3)", 2+len(a)))

	var page strings.Builder
	require.NoError(t, trace.Write(&page, r.Wrong.Mark(events)))
	marked, err := trace.Read(strings.NewReader(page.String()))
	require.NoError(t, err)
	v := marked[len(marked)-1]
	require.Equal(t, []string{"violation", "a", "commit-quorum", "paper 5.3"},
		[]string{string(v.Kind), v.Node, v.Rule, v.Section})
	require.EqualValues(t, 1, marked[v.Events[0]].Status.Commit)
}
