package judge_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const timerOfA, timerOfB = `{"kind":"timer","node":"a"}`, `{"kind":"timer","node":"b"}`

func requireUnjudged(t *testing.T, gap, text string) {
	t.Helper()
	r, err := judged(text)
	requireRight(t, r, err, gap)
	require.Contains(t, strings.Join(r.Unjudged, "\n"), gap)
}

// The tests have c send what they need. It prints no state, so it is not judged.
func fromC(to string, id int, kind string, term int, more string) string {
	return send("c", to, id, kind, term, more) + "\n" + deliver(id)
}

func TestAnAcknowledgementCountsInAStepThatIsNotJudged(t *testing.T) {
	t.Parallel()
	const voters = `,"voters":["a","b","c"]`
	commitsAfter := func(match int) string {
		return upTo(11, state("b", "follower", 1, logTo(1, 0)+voters),
			send("b", "a", 4, "AppendReply", 1, fmt.Sprintf(`,"reject":false,"match":%d`, match)),
			`{"kind":"start","node":"b"}`, state("b", "follower", 1, logTo(1, 0)+voters),
			fromC("b", 5, "Heartbeat", 1, `,"commit":1`), state("b", "follower", 1, logTo(1, 1)+voters))
	}
	requireUnjudged(t, "steps, up to the next term", commitsAfter(1))
	assertRule(t, "commit-from-leader", commitsAfter(0), "nothing was acknowledged")
}

func TestACrashMayUndoATerm(t *testing.T) {
	t.Parallel()
	commitsIn := func(term int) string {
		return upTo(15, fromC("b", 5, "Vote", 2, `,"last_entry":{}`), state("b", "follower", 2, oneEntry),
			`{"kind":"start","node":"b"}`, state("b", "follower", term, logTo(1, 0)+`,"voters":["a","b"]`),
			fromC("b", 6, "Heartbeat", term, `,"commit":1`), state("b", "follower", term, logTo(1, 1)))
	}
	assertRule(t, "", commitsIn(1), "the term in which it has accepted the entry")
	assertRule(t, "commit-from-leader", commitsIn(2), "another term")
}

func TestOnlyPromisesWaitForTheDisk(t *testing.T) {
	t.Parallel()
	const disk = `,"voters":["a","b","c"],"durable":1,"saved":{"term":1},"log":[{"term":1,"first":1,"last":2}]`
	appended := upTo(0, state("b", "follower", 1, strings.Replace(disk, `"last":2`, `"last":1`, 1)),
		fromC("b", 1, "Append", 2, `,"prev":{"index":1,"term":1},"entries":[{"term":1,"first":2,"last":2}]`),
		state("b", "follower", 2, disk), "")
	assertRule(t, "", appended+send("b", "c", 2, "AppendReply", 2, `,"reject":false,"match":0`), "no entry")
	assertRule(t, "acknowledges-durable", appended+send("b", "c", 2, "AppendReply", 2, `,"reject":false,"match":1`), "an entry")
	campaign := appended + upTo(0, timerOfB, state("b", "candidate", 3, `,"vote":"b"`+disk),
		send("b", "c", 2, "Vote", 3, `,"last_entry":{"index":2,"term":1}`), "")
	requireUnjudged(t, "candidate-log-on-disk", campaign)
	assertRule(t, "own-vote-on-disk", campaign+upTo(0, fromC("b", 3, "VoteReply", 3, `,"reject":false`),
		state("b", "leader", 3, `,"vote":"b"`+disk)), "it leads")
}

func TestACrashMayUndoEntriesBehindTheAcknowledged(t *testing.T) {
	t.Parallel()
	const voters = `,"voters":["a","b","c"]`
	restarts := func(match, kept int) string {
		return upTo(0, state("b", "follower", 1, logTo(1, 0)+voters),
			fromC("b", 1, "Append", 1, `,"prev":{"index":1,"term":1},"entries":[{"term":1,"first":2,"last":3}]`),
			state("b", "follower", 1, logTo(3, 0)+voters),
			send("b", "c", 2, "AppendReply", 1, fmt.Sprintf(`,"reject":false,"match":%d`, match)),
			`{"kind":"start","node":"b"}`, state("b", "follower", 1, logTo(kept, 0)+voters))
	}
	assertRule(t, "", restarts(0, 1), "it has acknowledged no entry")
	assertRule(t, "", restarts(1, 1), "it has acknowledged no new entry")
	assertRule(t, "", restarts(2, 2), "it has acknowledged one of two")
	assertRule(t, "keeps-log", restarts(2, 1), "it has lost that one")
	assertRule(t, "keeps-log", restarts(3, 2), "it has acknowledged both")
}

func TestALeaseOfUnknownLengthIsNotJudged(t *testing.T) {
	t.Parallel()
	reads := func(settings string, lease bool, index int) string {
		return `{"kind":"start","node":"a","settings":{` + settings + "}}\n" + upTo(15, fmt.Sprintf(
			`{"t":99,"kind":"note","node":"a","reads":[{"id":1,"lease":%t}],"answers":[{"id":1,"index":%d}]}`, lease, index))
	}
	requireUnjudged(t, `read-quorum for reads with "lease"`, reads("", true, 1))
	assertRule(t, "read-is-fresh", reads("", true, 0), "an old index")
	assertRule(t, "read-quorum", reads("", false, 1), "another read")
	assertRule(t, "read-quorum", reads(`"lease":5`, true, 1), "the lease has ended")
}

func TestAVerdictNamesTheFieldThatCouldChangeIt(t *testing.T) {
	t.Parallel()
	const four = `"voters":["a","b","c","d"]`
	for sentence, text := range map[string]string{
		`as "outgoing"`:           stored(t, "adds-a-voter", 15, leaderWith(2, 1, 2, four), sendChange(2, four)),
		`print "match"`:           upTo(13, timerOfA, lineOf(15)),
		"has refused confirmRead": upTo(15, `{"kind":"note","node":"a","reads":[{"id":1},{"id":2}],"answers":[{"id":1}]}`),
	} {
		r, err := judged(text)
		require.NoError(t, err)
		require.NotNil(t, r.Wrong, sentence)
		require.Equal(t, 1, strings.Count(r.Wrong.Detail, sentence), r.Wrong.Detail)
	}
}

func TestABatchMayHideAnElection(t *testing.T) {
	t.Parallel()
	deposed := upTo(0, fromC("a", 9, "Vote", 2, `,"last_entry":{}`), state("a", "follower", 2, oneEntry))
	assertRule(t, "", upTo(8, deposed), "it has won")
	assertRule(t, "log-as-predicted", upTo(7, deposed), "it had no quorum")

	transfer := upTo(0, timerOfB, state("b", "candidate", 2, `,"vote":"b"`+oneEntry),
		send("b", "a", 6, "Vote", 2, `,"transfer":true,"last_entry":{"index":1,"term":1}`))
	assertRule(t, "", upTo(15, send("a", "b", 5, "TimeoutNow", 1, ""), deliver(5), transfer), "it was asked")
	assertRule(t, "transfer-was-ordered", upTo(15, transfer), "it was not asked")

	campaigns := func(term int, reject string) string {
		return upTo(0, `{"kind":"start","node":"a","settings":{"prevote":true}}`, lineOf(1), timerOfA,
			state("a", "pre-candidate", 0, ""), send("b", "a", 9, "PreVoteReply", term, `,"reject":`+reject), deliver(9), timerOfA,
			state("a", "pre-candidate", 1, voteForA), lineOf(4))
	}
	assertRule(t, "", campaigns(1, "false"), "it had the pre-votes")
	assertRule(t, "", campaigns(2, "false"), "they are from before a crash")
	assertRule(t, "own-campaign", campaigns(1, "true"), "it had none")
}

func TestABatchMayForwardAQuestion(t *testing.T) {
	t.Parallel()
	const question = `,"read":{"id":7}`
	forwarded := upTo(15, fromC("b", 5, "ReadIndex", 0, question), deliver(3), send("b", "a", 6, "ReadIndex", 0, question),
		deliver(6), send("a", "b", 7, "Heartbeat", 1, ""), deliver(7), send("b", "a", 8, "AppendReply", 1, `,"reject":false`), "")
	answer := lineOf(15) + "\n" + send("a", "c", 9, "ReadIndexReply", 1, `,"read":{"id":7,"index":1}`)
	assertRule(t, "", forwarded+upTo(0, deliver(8), answer), "confirmed")
	assertRule(t, "read-quorum", forwarded+answer, "not confirmed")
}

func TestStatesMayLackTheCommitIndex(t *testing.T) {
	t.Parallel()
	heartbeat := send("a", "b", 5, "Heartbeat", 1, `,"commit":1`)
	requireUnjudged(t, `the states lack "commit"`, upTo(14, heartbeat,
		fromC("b", 6, "ReadIndexReply", 2, `,"read":{"id":1}`), state("b", "follower", 2, oneEntry)))
	assertRule(t, "sends-own-commit", upTo(10, heartbeat), "nobody has responded")
	assertRule(t, "sends-own-commit", upTo(15, send("a", "b", 5, "Heartbeat", 1, `,"commit":2`)), "a state has it")
}

func TestAnAppendReplyMayAnswerASnapshot(t *testing.T) {
	t.Parallel()
	responds := func(more string) string {
		return upTo(2, fromC("b", 1, "Append", 1, `,"prev":{"index":5,"term":1}`), state("b", "follower", 1, ""),
			send("b", "c", 2, "AppendReply", 1, `,"reject":true`), fromC("b", 3, "Snapshot", 1, `,"last_entry":{"index":1,"term":1}`),
			send("b", "c", 4, "AppendReply", 1, `,"reject":false`+more))
	}
	assertRule(t, "", responds(""), "it is no answer to the Append")
	assertRule(t, "acknowledges-match", responds(`,"match":5`), "beyond the snapshot")
}
