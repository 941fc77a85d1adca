package divergence

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// polling is what b does in doubt.
const polling = "Poll a, Poll c; disputed"

// differs puts a server in doubt: it has x, and the leader had y.
var differs = step{applyFirst(x, y), "Doubt y/0"}

func behind(from raft.ID, progress uint64) input {
	return receive(Message{From: from, Vote: &Vote{To: 1, Progress: progress}})
}

func TestDoubt(t *testing.T) {
	play(t, map[string]script{
		"it polls the other voters once in a heartbeat interval": {"b", "abcN", []step{differs,
			{tick(0), polling}, {tick(heartbeat - 1), "disputed"}, {tick(1), polling}}},
		"it ends only when the verdict is on disk": {"b", "abc", []step{differs, {vote("c", x), ""},
			{tick(0), "Save x/1, Poll a, Poll c, Announce a, Announce c; disputed"}, {tick(0), "disputed"},
			saved, {tick(0), "Release"}}},
		"a verdict of others ends it": {"b", "abc", []step{differs, {learn(verdictFor(x, 1)), "Save x/1"}, saved,
			{tick(0), "Release, Announce a, Depose a in term 1, Announce c"}}},
		"a verdict for a third result begins another": {"b", "abc", []step{differs, {learn(verdictFor(z, 1)), "Save z/1"},
			saved, {tick(0), "Doubt z/1, Poll a, Poll c, Announce a, Announce c; disputed"}}},
		"it waits for a silent voter until the deadline": {"b", "abc", []step{differs, {vote("a", y), ""},
			{tick(patience - 1), polling}, {tick(1), "Stop undecided; disputed"}}},
		"a voter that makes progress extends the deadline": {"b", "abc", []step{differs, {vote("a", y), ""},
			{tick(timeout), polling}, {behind("c", 1), ""},
			{tick(patience - 1), polling}, {tick(1), "Stop undecided; disputed"}}},
		"a voter that is stuck does not": {"b", "abc", []step{differs, {vote("a", y), ""}, {behind("c", 1), ""},
			{tick(patience - 1), polling}, {behind("c", 1), ""}, {tick(1), "Stop undecided; disputed"}}},
		"a vote on other entries does not count": {"b", "abc", []step{differs,
			{receive(Message{From: "c", Vote: &Vote{To: 2, Known: true, Sum: sumOf(x)}}), ""},
			{receive(Message{From: "a", Vote: &Vote{From: 1, To: 1, Known: true, Sum: sumOf(x)}}), ""}, {tick(0), polling}}},
		"a voter that restarts takes its vote back": {"b", "abc", []step{differs, {vote("c", x), ""},
			{behind("c", 1), ""}, {tick(0), polling}}},
		"a snapshot ends it": {"b", "abc", []step{differs,
			{func(r *rig) string { return describe(r.Load(r.now, Recollection{}, 5)) }, ""}, {tick(0), ""}}},
		"a leader hands over after an election timeout, until a transfer begins": {"a", "ab", []step{differs,
			{tick(timeout - 1), "Poll b; disputed"}, {tick(heartbeat), "Poll b, HandOver; disputed"},
			{tick(heartbeat), "Poll b, HandOver; disputed"}, just(func(r *rig) { r.HandedOver() }),
			{tick(heartbeat), "Poll b; disputed"}}},
	})
}

// reconfigure appends a configuration that is not committed yet.
func reconfigure(members string) step {
	return just(func(r *rig) { r.view.Newest = configOf(members) })
}

func TestChangesOfMembership(t *testing.T) {
	play(t, map[string]script{
		"a removed voter's vote is void": {"b", "abc", []step{differs, {vote("a", y), ""}, {vote("c", x), ""},
			reconfigure("ab"), {tick(0), "Stop undecided, Poll a; disputed"}}},
		"a demoted voter's vote is void": {"b", "abc", []step{differs, {vote("a", y), ""}, {vote("c", x), ""},
			reconfigure("abC"), {tick(0), "Stop undecided, Poll a; disputed"}}},
		"a new voter raises the majority, and is asked": {"b", "abc", []step{differs, {vote("a", y), ""}, {vote("c", x), ""},
			reconfigure("abcd"), {tick(0), "Poll a, Poll c, Poll d; disputed"}}},
		"a removal lowers the majority": {"b", "abcd", []step{differs, {vote("c", x), ""}, reconfigure("abc"),
			{tick(0), "Save x/1, Poll a, Poll c, Announce a, Announce c, Announce d; disputed"}}},
		"a server that is removed does not count itself": {"b", "abc", []step{differs, {vote("c", x), ""},
			reconfigure("acd"), {tick(0), "Poll a, Poll c, Poll d; disputed"}}},
	})
}

func TestVotes(t *testing.T) {
	joinAt := func(index uint64) input {
		return func(r *rig) string { return describe(r.Applied(r.now, firstRun(x, x), index)) }
	}
	const counts, isVoid = "Respond x known=true progress=0 verdicts=0", "Respond x known=false progress=0 verdicts=0"
	play(t, map[string]script{
		"a witness":             {"c", "abc", []step{{applyFirst(x, x), "Release"}, {polled("b", y), counts}}},
		"a server in doubt too": {"c", "abc", []step{differs, {polled("b", y), counts}}},
		"a replay": {"c", "abc", []step{{restart(1, Recollection{}, 0), ""}, {applyFirst(x, x), "Release"},
			{polled("b", y), isVoid}}},
		"a replay of entries without results": {"c", "abc", []step{{restart(1, Recollection{}, 0), ""},
			{apply(Result{Index: 1}, command(2, x)), "Release"},
			{receive(Message{From: "b", Poll: true, Vote: &Vote{To: 2}}), "Respond ? known=true progress=0 verdicts=0"}}},
		"entries that replace those of the folder are new": {"c", "abc", []step{{restart(2, Recollection{}, 0), ""},
			just(func(r *rig) { r.Appended(1) }), {applyFirst(x, x), "Release"}, {polled("b", y), counts}}},
		"entries after those of the folder change nothing": {"c", "abc", []step{{restart(1, Recollection{}, 0), ""},
			just(func(r *rig) { r.Appended(2) }), {applyFirst(x, x), "Release"}, {polled("b", y), isVoid}}},
		"entries from before the server's addition": {"c", "abc", []step{{joinAt(2), "Release"}, {polled("b", y), isVoid}}},
		"the sums of a snapshot": {"c", "abc", []step{{restart(0, recalled(command(1, x)), 1), ""},
			{polled("b", y), isVoid}}},
		"a snapshot of concord.5 has no sums": {"c", "abc", []step{{restart(0, Recollection{}, 1), ""},
			{polled("b", y), "Respond ? known=false progress=0 verdicts=0"}}},
		"a server that is behind": {"c", "abc", []step{{polled("b", y), "Respond ? known=false progress=7 verdicts=0"}}},
		"the response has the verdicts": {"c", "abc", []step{{learn(verdictFor(x, 1)), "Save x/1"},
			{applyFirst(x, y), "Release"}, {polled("a", y), "Respond x known=true progress=0 verdicts=1"}}},
	})
}

func TestLeaderBesideDissenters(t *testing.T) {
	const response = "Respond x known=true progress=0 verdicts=0"
	agrees := step{applyFirst(x, x), "Release"}
	responding := func(ids ...raft.ID) step { return just(func(r *rig) { r.view.Responding = ids }) }
	play(t, map[string]script{
		"it goes on with a quorum of others": {"a", "abc", []step{agrees, responding("b", "c"), {polled("b", y), response},
			{tick(0), ""}}},
		"it waits without one, until the dissenter has long been silent": {"a", "abc", []step{agrees, responding("b"),
			{tick(0), ""}, {polled("b", y), response}, {tick(2*timeout - 1), "disputed"}, {tick(1), ""}}},
		"a poll with its own results is no dissent": {"a", "abc", []step{agrees, responding("b"), {polled("b", x), response},
			{tick(0), ""}}},
		"nor is one that it cannot judge": {"a", "abc", []step{responding("b"),
			{polled("b", y), "Respond ? known=false progress=7 verdicts=0"}, {tick(0), ""}}},
		"a follower does not wait": {"c", "abc", []step{agrees, {polled("b", y), response}, {tick(0), ""}}},
	})
}

func TestNextTick(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		before []input
		want   time.Duration
	}{
		"all agree": {[]input{applyFirst(x, x)}, raft.Never},
		"a doubt":   {[]input{applyFirst(x, y)}, heartbeat},
		"a dissent": {[]input{applyFirst(x, x), polled("c", y)}, heartbeat},
		"a verdict": {[]input{learn(verdictFor(x, 1))}, timeout},
	} {
		r := newRig("b", "abc")
		for _, do := range append(tt.before, tick(0)) {
			do(r)
		}
		require.Equal(t, tt.want, r.out.Next, name)
	}
}
