package walk

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/situation"
	"concord/sim/trace"
	"concord/spec"
)

// TestWalks in package raft takes the walks themselves. These tests show that a walk can fail.

func TestRecordingChangesNothing(t *testing.T) {
	for i := range uint64(20) {
		var tallies [2]spec.Tally
		var recorders [2]trace.Recorder
		for _, w := range []Walk{{Tally: &tallies[0]},
			{Tally: &tallies[1], Recorder: &recorders[0], Situations: &situation.Tally{}},
			{Recorder: &recorders[1], Unjudged: true}} {
			if w.Seed, w.Moves = i/2, New(i/2).Moves; i%2 == 1 {
				w = w.Steer()
			}
			require.Nil(t, w.Run())
		}
		require.Equal(t, tallies[0], tallies[1])
		require.NotEmpty(t, recorders[0].Events())
		require.Equal(t, recorders[0].Events(), recorders[1].Events())
	}
}

// sabotage adds a move to all walks of the test, and returns the first that fails.
func sabotage(t *testing.T, unjudged bool, move func(*world)) (Walk, *Failure) {
	before := usual
	usual = append(slices.Clone(usual), kind{2, move})
	t.Cleanup(func() { usual = before })
	for seed := range uint64(50) {
		w := New(seed)
		w.Unjudged = unjudged
		if f := w.Run(); f != nil {
			return w, f
		}
	}
	return Walk{}, nil
}

// unreportedWipe replaces a disk, and gives the server a judge that knows of the old one.
func unreportedWipe(w *world, s *rafttest.Server) {
	judge := s.Judge
	s.Judge = nil
	s.Wipe()
	s.Judge = judge
	w.start(s)
}

func TestFailuresHaveNamesAndShrink(t *testing.T) {
	for invariant, move := range map[string]func(*world){
		Specification: at(anyone, unreportedWipe),
		"fresh reads": func(w *world) { w.committed += 100 },
		Core:          func(*world) { panic("a bug") },
		Progress: func(w *world) {
			w.Lazy = func() bool { return true } // no server ever does its work again
		},
	} {
		t.Run(invariant, func(t *testing.T) {
			w, f := sabotage(t, false, move)
			require.NotNil(t, f)
			require.Equal(t, invariant, f.Invariant, f)
			short := w.Shrink(f)
			require.Less(t, len(short.Moves), 10)
			short.Recorder = &trace.Recorder{}
			require.Equal(t, invariant, short.Run().Invariant)
			events := short.Recorder.Events()
			require.Equal(t, trace.Violation, events[len(events)-1].Kind)
		})
	}
}

func TestUnjudgedWalkFailsOnlyByHarm(t *testing.T) {
	_, f := sabotage(t, true, at(anyone, unreportedWipe))
	require.Nil(t, f, "only the judge objects to a lost disk that it was not told of")
	_, f = sabotage(t, true, func(w *world) { // all servers go back together, so no witness is left
		for _, s := range w.Servers {
			if !s.HasImage() {
				s.TakeImage()
			}
			s.Revert()
			w.start(s)
		}
	})
	require.NotNil(t, f)
	require.NotEqual(t, Specification, f.Invariant)
}

func TestTrapHoldsACopyUntilTheNextRead(t *testing.T) {
	w := newWorld(Walk{})
	w.voters, w.nonvoters, w.spares = 3, 0, 0
	w.populate()
	require.NoError(t, w.Run(10*w.cfg.ElectionTimeout))
	follower := w.Server(w.Leader().Node.Status().Followers[0].ID)
	ask := at(func(*world) *rafttest.Server { return follower }, read)
	w.traps = []trap{{catches: raft.MsgReadIndexReply, left: 1, copies: true, until: newRead, times: 1}}
	ask(w)
	for range 50 {
		w.event()
	}
	require.Empty(t, w.reads, "the response itself arrives")
	require.Len(t, w.held, 1)
	first := w.serial
	ask(w)
	require.Empty(t, w.held)
	require.Equal(t, raft.MsgReadIndexReply, w.Network[0].Type)
	require.Equal(t, first, w.Network[0].ReadID)
}

func TestAPanicNamesItsPlace(t *testing.T) {
	_, f := sabotage(t, false, func(w *world) { _ = w.Servers[maxServers] })
	require.Regexp(t, `index out of range .*, at \S*walk_test.go:\d+, from \S*world.go`, f.Message)
}

// waitForAll lets no server do its work while any other is down in the end.
func waitForAll(w *world) { w.Lazy = func() bool { return len(w.minority) > 0 } }

func TestAClusterThatNeedsEachServerFails(t *testing.T) {
	_, f := sabotage(t, false, waitForAll)
	require.NotNil(t, f)
	require.Equal(t, Progress, f.Invariant)
	require.Regexp(t, `with only \[[a-h ]+\] down`, f.Message)
}

func TestWalksCountUnderWhichFailuresTheyMadeProgress(t *testing.T) {
	var majority, everyone ProgressTally
	for seed := range uint64(30) {
		w := Walk{Seed: seed, Quorums: raft.Majority{}, Progress: &majority}
		require.Nil(t, w.Run())
		w.Quorums, w.Progress = raft.Flexible{Election: 3, Commit: 5}, &everyone
		require.Nil(t, w.Run())
	}
	require.Equal(t, 30, majority.Healed)
	require.Positive(t, majority.MinorityDown)
	require.Equal(t, ProgressTally{Healed: 30}, everyone, "these quorums need all five voters")
}
