package judge_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim"
	"concord/sim/explore/raftworld"
	"concord/sim/playground"
	"concord/sim/trace"
	"concord/sim/trace/judge"
	"concord/sim/walk"
)

func recordScript(t *testing.T, name string) []trace.Event {
	script, err := os.ReadFile(filepath.Join("../../../raft/testdata", name))
	require.NoError(t, err)
	var r trace.Recorder
	raftworld.Record(string(script), &r)
	return r.Events()
}

// requireAllRight also requires that each step was judged.
func requireAllRight(t *testing.T, events []trace.Event, what any) {
	t.Helper()
	r, err := judge.Trace(events, nil)
	requireRight(t, r, err, what)
	require.False(t, judge.IsForeign(events), "%v would be judged by looser rules", what)
	require.NotRegexp(t, `steps, up to|lacks`, strings.Join(r.Unjudged, "\n"), what)
}

func TestGoldenScriptsPass(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../../raft/testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		if name := filepath.Base(file); name != "copied.txt" { // a trace cannot show two machines with one name
			requireAllRight(t, recordScript(t, name), name)
		}
	}
}

// The script is that of TestReplacedPromotionCostsNoElection in package raft.
func TestANonvoterThatStandsInPasses(t *testing.T) {
	t.Parallel()
	for _, config := range []string{"config", "config without=prevote", "config without=prevote,timer-reset"} {
		var r trace.Recorder
		in := raftworld.NewInterpreter(&r)
		in.Exec(config + "\ncluster a b c nonvoters=d\nelect c\nchange c add-voter d\nwork c\ndrop\ncrash c\npass 2s\ntick b")
		for range 4 {
			if in.Exec("work a\nwork b"); in.Cluster().Leader() == nil {
				in.Exec("deliver")
			}
		}
		in.Exec("cut b a\nsettle\ncrash b\nstart c\nrun 30s")
		require.True(t, slices.ContainsFunc(r.Events(), func(e trace.Event) bool {
			return e.Node == "d" && e.Status != nil && e.Status.Role == "leader"
		}), config)
		requireAllRight(t, r.Events(), config)
	}
}

func TestWalksPass(t *testing.T) {
	t.Parallel()
	for seed := range uint64(tier.Size(40, 1000)) {
		w := walk.New(seed)
		w.Recorder, w.Damage = &trace.Recorder{}, seed%2 == 1
		require.Nil(t, w.Run())
		requireAllRight(t, w.Recorder.Events(), seed)
	}
}

func TestWalksWithDriftingClocksPass(t *testing.T) {
	t.Parallel()
	for seed := range uint64(tier.Size(10, 300)) {
		w := walk.New(seed).Steer()
		w.Recorder = &trace.Recorder{}
		require.Nil(t, w.Run())
		requireAllRight(t, w.Recorder.Events(), seed)
	}
}

func recordSeed(t *testing.T, preset string, seed uint64, duration time.Duration) []trace.Event {
	o, err := sim.Preset(preset, seed)
	require.NoError(t, err)
	o.Duration = min(o.Duration, duration)
	r := sim.Run(o, nil)
	require.NoError(t, r.Err())
	require.NoError(t, r.Record())
	return r.Events
}

func TestSeedsPass(t *testing.T) {
	t.Parallel()
	for _, preset := range tier.Size([]string{"lite", "usurper"}, sim.Presets()) {
		for seed := range uint64(tier.Size(1, 5)) {
			events := recordSeed(t, preset, seed+1, tier.Size(5*time.Second, time.Hour))
			requireAllRight(t, events, fmt.Sprint(preset, seed+1))
			r, err := judge.Trace(asReleased(events), nil)
			requireRight(t, r, err, fmt.Sprint("as concord.3 records ", preset, seed+1))
			// That release omits fields of messages, of which a single server sends none.
			replicates := slices.ContainsFunc(events, func(e trace.Event) bool { return e.Type == "Append" })
			require.Equal(t, replicates, strings.Contains(strings.Join(r.Unjudged, "\n"), "record it again"),
				"%s %d", preset, seed+1)
		}
	}
}

// A program that prints its state behind its messages may be killed between the two.
func TestATraceMayEndAnywhere(t *testing.T) {
	t.Parallel()
	student, _, err := trace.Merge(strings.NewReader(runClass(1, style{}, "").text()))
	require.NoError(t, err)
	for name, events := range map[string][]trace.Event{"student": student, "seed": recordSeed(t, "calm", 1, time.Second)} {
		elected := slices.IndexFunc(events, func(e trace.Event) bool { return e.Type == "VoteReply" })
		for end := elected; end < elected+tier.Size(150, 600); end++ {
			r, err := judge.Trace(events[:min(end, len(events))], nil)
			requireRight(t, r, err, fmt.Sprint(name, " up to event ", end))
		}
	}
}

// asReleased returns the events with only the fields of concord.3.
func asReleased(events []trace.Event) (old []trace.Event) {
	for _, e := range events {
		d := e.Detail
		e = trace.Event{Time: e.Time, Kind: e.Kind, Node: e.Node, Peer: e.Peer, ID: e.ID, Status: e.Status,
			Detail: trace.Detail{Type: d.Type, Text: d.Text, Term: d.Term, First: d.First, Last: d.Last, Idle: d.Idle}}
		if s := e.Status; s != nil {
			e.Status = &trace.Status{Role: s.Role, Term: s.Term, Leader: s.Leader, Log: s.Log, Commit: s.Commit,
				Durable: s.Durable, Voters: s.Voters, Beliefs: s.Beliefs}
		}
		old = append(old, e)
	}
	return old
}

func TestLessonsBreakOnlyTheRuleThatIsOff(t *testing.T) {
	t.Parallel()
	broken := map[string]bool{}
	for _, lesson := range playground.Lessons {
		off := map[string]string{"figure8": "&off=prevote,own-term-commit"}
		link, err := playground.ParseLink("lesson=" + lesson.Name + off[lesson.Name])
		require.NoError(t, err)
		run, err := playground.Open(link)
		require.NoError(t, err)
		var events []trace.Event
		for _, frame := range run.Frames {
			events = append(events, frame.Events...)
		}
		if !slices.ContainsFunc(events, func(e trace.Event) bool { return e.Term > 0 || len(e.Claims) > 0 }) {
			continue // its members have nothing to gossip
		}
		r, err := judge.Trace(events, nil)
		if err == nil && r.Wrong != nil && slices.Contains(link.Off, "own-term-commit") {
			broken[r.Wrong.Rule] = true
		} else {
			requireRight(t, r, err, lesson.Name)
		}
	}
	require.Equal(t, map[string]bool{"commit-own-term": true}, broken)
}

// Each edit changes the first event that it fits.
func TestEditedTracesAreRefused(t *testing.T) {
	t.Parallel()
	recorded := recordSeed(t, "calm", 1, 2*time.Second)
	leads := func(e *trace.Event) bool { return e.Status != nil && e.Status.Role == "leader" }
	for _, c := range []struct {
		rule string
		fits func(*trace.Event) bool
		edit func(*trace.Event)
	}{
		{"acknowledges-match", func(e *trace.Event) bool { return e.Type == "AppendReply" && !*e.Reject },
			func(e *trace.Event) { e.Match = new(*e.Match + 100) }},
		{"names-last-entry", func(e *trace.Event) bool { return e.Type == "Vote" },
			func(e *trace.Event) { e.LastEntry = &trace.Entry{Index: 9, Term: 1} }},
		{"sends-own-commit", func(e *trace.Event) bool { return e.Type == "Append" },
			func(e *trace.Event) { e.Commit = new(uint64(9)) }},
		{"commit-quorum", leads, func(e *trace.Event) { e.Status.Commit = e.Status.Log[len(e.Status.Log)-1].Last }},
		{"own-vote-on-disk", leads, func(e *trace.Event) { e.Status.Saved = &trace.Ballot{} }},
		{"lease-from-quorum", func(e *trace.Event) bool { return leads(e) && e.Status.Lease > 0 },
			func(e *trace.Event) { e.Status.Lease += time.Millisecond }},
		{"claim-was-received", leads,
			func(e *trace.Event) { e.Status.Beliefs = map[string]string{"stranger": "alive 1"} }},
		{"read-is-fresh", func(e *trace.Event) bool { return len(e.Answers) > 0 && e.Answers[0].Index != nil },
			func(e *trace.Event) { e.Answers = []trace.ReadOp{{ID: e.Answers[0].ID, Index: new(uint64(1))}} }},
	} {
		events := slices.Clone(recorded)
		at := slices.IndexFunc(events, func(e trace.Event) bool { return c.fits(&e) })
		require.Positive(t, at, c.rule)
		if s := events[at].Status; s != nil {
			events[at].Status = new(*s)
		}
		c.edit(&events[at])
		r, err := judge.Trace(events, nil)
		require.NoError(t, err)
		require.ErrorContains(t, r.Wrong, fmt.Sprintf("line %d: %s breaks the rule %s ", at+2, events[at].Node, c.rule))
	}
}

// A busy node takes several inputs before it hands their entries to its disk.
func TestABusyNodeShowsItsWholeLog(t *testing.T) {
	t.Parallel()
	o, err := sim.Preset("calm", 1)
	require.NoError(t, err)
	o.Duration, o.CPU.Input = 0, 10*time.Microsecond
	r := sim.Run(o, nil)
	require.NoError(t, r.Record())
	requireAllRight(t, r.Events, "a busy node")
}
