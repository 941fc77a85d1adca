package judge_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const (
	oneEntry = `,"log":[{"term":1,"first":1,"last":1}]`
	voteForA = `,"vote":"a"`
	strict   = `{"kind":"start","node":"a","settings":{"strict":true}}
{"kind":"start","node":"b","settings":{"strict":true}}
`
)

// upTo returns the first lines of the election, and more behind them.
func upTo(count int, more ...string) string {
	return strings.Join(slices.Concat(strings.Split(election, "\n")[:count], more), "\n")
}

func lineOf(number int) string { return strings.Split(election, "\n")[number-1] }

func state(node, role string, term int, more string) string {
	return fmt.Sprintf(`{"kind":"state","node":%q,"status":{"role":%q,"term":%d%s}}`, node, role, term, more)
}

func send(from, to string, id int, kind string, term int, more string) string {
	return fmt.Sprintf(`{"kind":"send","node":%q,"peer":%q,"id":%d,"type":%q,"term":%d%s}`, from, to, id, kind, term, more)
}

func deliver(id int) string { return fmt.Sprintf(`{"kind":"deliver","id":%d}`, id) }

// assertRule asserts that a trace breaks the rule, or none if that is empty.
func assertRule(t *testing.T, rule, text, name string) {
	t.Helper()
	r, err := judged(text)
	if !assert.NoError(t, err, name) {
		return
	}
	if rule == "" {
		assert.Nil(t, r.Wrong, name)
	} else if assert.NotNil(t, r.Wrong, name) {
		assert.Equal(t, rule, r.Wrong.Rule, name)
	}
}

func TestStatesNeedNoTimerBetweenThem(t *testing.T) {
	t.Parallel()
	committed, resigned := voteForA+oneEntry+`,"commit":1`, state("a", "follower", 1, voteForA+oneEntry)
	newer := send("b", "a", 9, "Vote", 2, `,"last_entry":{"index":1,"term":1}`)
	deposed := upTo(15, state("b", "candidate", 2, `,"vote":"b"`+oneEntry), newer, deliver(9)) + "\n"
	for name, text := range map[string]string{
		"a new leader steps down":  upTo(8, lineOf(10), lineOf(9), resigned),
		"a leader campaigns":       upTo(15, state("a", "candidate", 2, committed)),
		"it has printed no commit": upTo(14, state("a", "candidate", 2, committed)),
		"it sets its role first":   upTo(15, state("a", "candidate", 1, committed), state("a", "candidate", 2, committed)),
		"it sets its term first":   upTo(15, state("a", "leader", 2, committed), state("a", "candidate", 2, committed)),
		"two campaigns":            upTo(2, lineOf(4), lineOf(3), deliver(1), state("a", "candidate", 2, voteForA)),
		"a candidate gives up":     upTo(5, state("a", "follower", 1, voteForA)),
		"behind its requests":      upTo(2, lineOf(4), lineOf(3), deliver(1), state("a", "follower", 1, voteForA)),
		"it responds before its role": deposed + state("a", "leader", 2, committed) + "\n" +
			send("a", "b", 10, "VoteReply", 2, `,"reject":true`) + "\n" + state("a", "follower", 2, oneEntry+`,"commit":1`),
		"its voters stand in a half state": upTo(1, lineOf(3), lineOf(4), deliver(1),
			state("b", "follower", 1, `,"voters":["a","b"]`), lineOf(7), lineOf(6), state("b", "candidate", 2, `,"vote":"b"`)),
		"its first campaign sets the role first": upTo(2, state("a", "candidate", 0, ""), lineOf(3), lineOf(4), deliver(1)),
		"it takes the term first": deposed + state("a", "leader", 2, committed) + "\n" +
			state("a", "follower", 2, oneEntry+`,"commit":1`),
	} {
		assertRule(t, "", text, name)
	}
	assertRule(t, "election-quorum", upTo(5, state("a", "leader", 1, voteForA), state("a", "follower", 1, voteForA)),
		"a leader without votes steps down")
}

func TestSuccessForAnOldTermAcknowledgesItsEntries(t *testing.T) {
	t.Parallel()
	responds := func(more string) string {
		return upTo(10, state("b", "candidate", 2, `,"vote":"b"`), deliver(3), send("b", "a", 4, "AppendReply", 2, more))
	}
	assertRule(t, "acknowledges-match", responds(`,"reject":false`), "success")
	assertRule(t, "", responds(`,"reject":true`), "a rejection")
	assertRule(t, "", responds(`,"reject":false,"match":0`), "only the term")
}

// Each of these is right for some Raft, but not for that of figure 2.
func TestAStrictServerLeavesNothingOut(t *testing.T) {
	t.Parallel()
	rejection := []string{state("b", "candidate", 2, `,"vote":"b"`), deliver(3),
		send("b", "a", 4, "AppendReply", 2, `,"reject":true`), deliver(4)}
	for rule, text := range map[string]string{
		"vote-is-due":         upTo(5, state("b", "follower", 1, ""), send("b", "a", 2, "VoteReply", 1, `,"reject":true`)),
		"entries-are-due":     upTo(11, send("b", "a", 4, "AppendReply", 1, `,"reject":true`)),
		"higher-term-wins":    upTo(10, append(rejection, state("a", "leader", 1, voteForA+oneEntry))...),
		"keeps-term-and-vote": upTo(5, `{"kind":"start","node":"a"}`, state("a", "follower", 1, "")),
	} {
		assertRule(t, "", text, rule)
		assertRule(t, rule, strict+text, rule)
	}
	assertRule(t, "", strict+upTo(10, rejection...), "the trace ends before the handler runs")
	_, err := judged(strings.ReplaceAll(strict, "true", `true,"lease":5`) + election)
	assert.ErrorContains(t, err, `line 1: a server with a "lease" refuses votes`)
}

func TestAResponseShowsThatTheTermWasSeen(t *testing.T) {
	t.Parallel()
	text := upTo(10, `{"kind":"start","node":"b","new_disk":true}`, lineOf(2), deliver(3),
		send("b", "a", 4, "AppendReply", 0, `,"reject":true`)) + "\n"
	assertRule(t, "higher-term-wins", text+lineOf(2), "it keeps its term")
	assertRule(t, "", text+state("b", "follower", 1, ""), "only its response has the old term")
}

// A recorder prints no state at a restart that has not changed it.
func TestAnEmptyServerMayRestartBeforeItsBootstrap(t *testing.T) {
	t.Parallel()
	const start, timer = `{"kind":"start","node":"a"}`, `{"kind":"timer","node":"a"}`
	founds := state("a", "follower", 1, oneEntry+`,"commit":1,"voters":["a"],"config":1`)
	configs := `{"kind":"start","node":"b","configs":[{"index":1,"voters":["a"]}]}`
	for restarts := range 3 {
		lines := slices.Concat([]string{configs, start, state("a", "follower", 0, "")},
			slices.Repeat([]string{start}, restarts), []string{timer, founds})
		assertRule(t, "", strings.Join(lines, "\n"), fmt.Sprint(restarts, " restarts"))
	}
}

func TestAPreVoteMayBeRejectedWithoutTheField(t *testing.T) {
	t.Parallel()
	responds := func(more string) string {
		return upTo(1, state("a", "pre-candidate", 0, ""), send("a", "b", 1, "PreVote", 1, ""), deliver(1),
			send("b", "a", 2, "PreVoteReply", 1, more), deliver(2), state("a", "follower", 1, ""))
	}
	assertRule(t, "", responds(""), "it may be a rejection")
	assertRule(t, "real-term", responds(`,"reject":false`), "it is granted")
}

func TestALifeWithoutAStateKeepsTheCommitIndex(t *testing.T) {
	t.Parallel()
	const start = `{"kind":"start","node":"a"}`
	assertRule(t, "", upTo(15, start, send("a", "b", 9, "PreVote", 2, `,"last_entry":{"index":1,"term":1}`), start,
		`{"kind":"timer","node":"a"}`, state("a", "pre-candidate", 1, voteForA+oneEntry+`,"commit":1`)), "two restarts")
}

func TestACopyInAnOldTraceNeedsNoAlias(t *testing.T) {
	t.Parallel()
	campaigns := func(node string) string {
		return upTo(15, state(node, "follower", 1, `,"voters":["a","b"]`), state(node, "pre-candidate", 1, ""))
	}
	assertRule(t, "", campaigns("b#1001"), "a copy")
	assertRule(t, "voters-campaign", campaigns("c"), "another server")
}

func TestATimeoutNowMayHaveWaited(t *testing.T) {
	t.Parallel()
	at := func(time int, line string) string { return fmt.Sprintf(`{"t":%d,%s`, time, line[1:]) }
	const timer, twoEntries = `{"kind":"timer","node":"a"}`, `,"log":[{"term":1,"first":1,"last":2}]`
	for name, since := range map[string]string{
		"the leader has appended":     state("a", "leader", 1, voteForA+twoEntries+`,"commit":1`),
		"the leader has stepped down": state("a", "follower", 1, voteForA+oneEntry+`,"commit":1`),
	} {
		// Only from 10 to 20 does a leader know that b has its whole log.
		for sentAt, rule := range map[int]string{5: "successor-has-log", 15: "", 20: "", 25: "successor-has-log"} {
			text := upTo(13, at(10, lineOf(14)), at(10, lineOf(15)), at(20, timer), at(20, since), at(30, timer),
				at(30, send("a", "b", 9, "TimeoutNow", 1, fmt.Sprintf(`,"sent_at":%d`, sentAt))), at(30, since))
			assertRule(t, rule, text, fmt.Sprint(name, ", sent at ", sentAt))
		}
	}
}

// A sole voter campaigns as it starts. If a crash loses that term, its next start leads to the same state.
func TestACampaignMayRepeatAfterARestart(t *testing.T) {
	t.Parallel()
	const start, saved = `{"kind":"start","node":"a"}`, `,"saved":{"term":2,"vote":"a"}`
	const timer = `{"kind":"timer","node":"a"}`
	leadsAfter := func(disk string) string {
		return upTo(0, start, state("a", "follower", 1, `,"voters":["a"],"saved":{"term":1}`), timer,
			state("a", "candidate", 2, voteForA+disk), start, timer, state("a", "leader", 2, voteForA+saved))
	}
	assertRule(t, "", leadsAfter(`,"saved":{"term":1}`), "the term was lost")
	assertRule(t, "election-quorum", leadsAfter(saved), "the term was on the disk")
}

func TestTheFirstEntriesMayArriveInABatch(t *testing.T) {
	t.Parallel()
	const voters = `,"voters":["a","b","c"]`
	r, err := judged(strings.ReplaceAll(upTo(4), `,"voters":["a","b"]`, voters) + "\n" + upTo(0,
		send("a", "c", 8, "Vote", 1, `,"last_entry":{}`), lineOf(5), lineOf(6), lineOf(7), lineOf(8), lineOf(9),
		strings.Replace(lineOf(10), `"b"`, `"c"`, 1), deliver(8), deliver(3), state("c", "follower", 1, oneEntry+voters)))
	requireRight(t, r, err, "c takes two messages before its first state")
	assert.NotContains(t, strings.Join(r.Unjudged, "\n"), "steps, up to")
}

func TestAnEmptyServerMayLoseItsDisk(t *testing.T) {
	t.Parallel()
	const wiped = `{"kind":"start","node":"b","new_disk":true}`
	r, err := judged(upTo(15, wiped, lineOf(2), wiped))
	requireRight(t, r, err, "the second loss changes no state")
	assert.NotContains(t, strings.Join(r.Unjudged, "\n"), "steps, up to")
}

func TestACandidateMayNeverSendItsRequests(t *testing.T) {
	t.Parallel()
	r, err := judged(upTo(0, state("a", "follower", 1, oneEntry+`,"voters":["a","b"]`),
		state("a", "pre-candidate", 1, oneEntry), send("a", "b", 1, "PreVote", 2, `,"last_entry":{"index":1,"term":1}`),
		deliver(1), send("b", "a", 2, "PreVoteReply", 2, `,"reject":false`), deliver(2),
		state("a", "candidate", 2, voteForA+oneEntry)))
	requireRight(t, r, err, "the trace has only pre-votes")
	assert.NotContains(t, strings.Join(r.Unjudged, "\n"), "lacks")
}
