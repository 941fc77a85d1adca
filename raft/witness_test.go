package raft_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

func at(index, term uint64) raft.Position { return raft.Position{Index: index, Term: term} }

func testimonyTo(had raft.Position) raft.Message {
	return raft.Message{Type: raft.MsgWitness, From: "c", Reached: had}
}

func TestWhichEntriesShowARollback(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		had, admission raft.Position
		cluster        string
		rolledBack     bool
	}{
		"its last entry":             {had: at(7, 2)},
		"an entry in its state":      {had: at(3, 1)},
		"behind its log":             {had: at(8, 2), rolledBack: true},
		"another term":               {had: at(7, 3), rolledBack: true},
		"of another cluster":         {had: at(8, 2), cluster: "other"},
		"that its admission covers":  {had: at(8, 2), admission: at(8, 2)},
		"newer than its admission":   {had: at(9, 2), admission: at(8, 2), rolledBack: true},
		"a number that nobody sends": {had: raft.RolledBack},
	} {
		st := applied(5, 1)
		st.Entries, st.HardState = []raft.Entry{entry(6, 2), entry(7, 2)}, raft.HardState{Term: 3, Admission: x.admission}
		s, m := startFrom(t, raft.Config{}, 0, st), testimonyTo(x.had)
		m.Cluster = x.cluster
		require.Empty(t, s.step(m), name)
		require.Equal(t, x.rolledBack, s.status().RolledBack, name)
		require.EqualValues(t, 7, s.status().LastIndex, name)
	}
}

func TestEmptyServerIsNotRolledBack(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{}, 0, raft.InitialState{})
	s.step(testimonyTo(at(5, 2)))
	require.False(t, s.status().RolledBack)
}

func TestRequestThatShowsARollbackIsRefused(t *testing.T) {
	t.Parallel()
	for _, m := range []raft.Message{
		{Type: raft.MsgPreVote, LastIndex: 5, LastTerm: 2},
		{Type: raft.MsgVote, LastIndex: 5, LastTerm: 2},
		{Type: raft.MsgAppend, PrevIndex: 2, PrevTerm: 2, Entries: []raft.Entry{entry(3, 2)}, Voter: true},
	} {
		m.From, m.Term = "b", 3
		require.False(t, one(t, start(t, 2).step(m), m.Type+1).Reject, m.Type)
		m.Reached = at(3, 2)
		require.True(t, one(t, start(t, 2).step(m), m.Type+1).Reject, m.Type)
	}
}

// Its log has an entry with that index and term, but not the one that it had committed.
func TestLeaderWhoseMemoryWentBackStepsDown(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.do(func() {
		_, _, err := s.n.Propose(s.now, []byte("another"))
		require.NoError(t, err)
	})
	s.step(testimonyTo(at(2, 2)))
	require.Equal(t, raft.Leader, s.status().Role)
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, Match: 3, SentAt: s.now, Reached: at(3, 2)})
	st := s.status()
	require.True(t, st.RolledBack)
	require.Equal(t, raft.Follower, st.Role)
	require.EqualValues(t, 2, st.CommitIndex)
	require.False(t, s.hasLease())

	// The next leader's entry takes the place of the other one.
	sent := raft.Entry{Index: 3, Term: 2, Type: raft.EntryCommand, Data: []byte("committed")}
	m := raft.Message{Type: raft.MsgAppend, From: "b", Term: 3, PrevIndex: 2, PrevTerm: 2, Commit: 4,
		Entries: []raft.Entry{sent, entry(4, 3)}}
	id := one(t, s.step(m), raft.MsgReadIndex).ReadID
	s.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 3, ReadID: id, Index: 4})
	s.step(m)
	require.Equal(t, sent, s.applied[2])
	require.False(t, s.status().RolledBack)
}

func TestLeaderTestifiesToWhatIsCommittedAndAcknowledged(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.do(func() {
		_, _, err := s.n.Propose(s.now, []byte("x"))
		require.NoError(t, err)
	})
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, Match: 2, Commit: 2})
	want := []raft.Reach{{ID: "a", Position: at(2, 2)}, {ID: "b", Position: at(2, 2)}, {ID: "c"}}
	require.Equal(t, want, one(t, s.tick(), raft.MsgAppend).Disks)
	require.Equal(t, want, s.n.Testimony().Disks)
}

func TestWitnessKeepsWhatANewLeaderDoesNotKnow(t *testing.T) {
	t.Parallel()
	s := following(t)
	heartbeat := func(term uint64, disks ...raft.Reach) []raft.Reach {
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: term, Disks: disks})
		return s.n.Testimony().Disks
	}
	b, c := raft.Reach{ID: "b", Position: at(2, 2)}, raft.Reach{ID: "c", Position: at(2, 2)}
	heartbeat(2, b, c)
	require.Equal(t, []raft.Reach{b, c}, heartbeat(3, raft.Reach{ID: "b", Position: at(1, 1)}, raft.Reach{ID: "c"}))
	require.Equal(t, []raft.Reach{b}, heartbeat(3, b), "c is no member any more")
	require.Equal(t, []raft.Reach{b}, heartbeat(3, c, b), "a list without order is garbage")
}

func TestStoredTestimonyHoldsOnlyInItsCluster(t *testing.T) {
	t.Parallel()
	for cluster, holds := range map[string]bool{"": true, "before the recovery": false} {
		st := applied(5, 1)
		st.Testimony = raft.Testimony{Cluster: cluster, Disks: []raft.Reach{{ID: "b", Position: at(4, 1)}, {ID: "c"}}}
		out := startFrom(t, raft.Config{}, 0, st).tick()
		if holds {
			require.Equal(t, []raft.Message{{Type: raft.MsgWitness, From: "a", To: "b", Term: 1, Reached: at(4, 1)}}, out)
		} else {
			require.Zero(t, one(t, out, raft.MsgPreVote).Reached)
		}
	}
}

// A response that waits for the disk may acknowledge the entries that an admission would drop.
func TestAdmissionAfterARollbackWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	s := following(t)
	s.noDisk = true
	m := raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2, Entries: []raft.Entry{entry(3, 2)}}
	s.step(m)
	s.step(testimonyTo(at(9, 2)))
	id := one(t, s.step(m), raft.MsgReadIndex).ReadID
	answer := raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, ReadID: id, Index: 9}
	s.step(answer)
	require.EqualValues(t, 3, s.status().LastIndex)
	s.syncDisk()
	s.step(answer)
	require.EqualValues(t, 1, s.status().LastIndex)
}

// An idle cluster sends no entry that could end the rollback.
func TestRollbackEndsAtOnceIfNothingIsDropped(t *testing.T) {
	t.Parallel()
	st := applied(5, 1)
	st.HardState.Admission = raft.RolledBack
	s := startFrom(t, raft.Config{}, 0, st)
	id := one(t, s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 1}), raft.MsgReadIndex).ReadID
	s.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 1, ReadID: id, Index: 5})
	require.False(t, s.status().RolledBack)
}

// demotedAfterRollback leaves b as a nonvoter that has yet to ask for its admission.
const demotedAfterRollback = `config cache=1
	cluster a b c d
	elect a
	image b
	propose a x y
	run 300ms
	revert b
	start b
	run 300ms
	isolate b
	change a demote-voter b
	settle
`

func TestReadmissionSurvivesAnInterruptionAtEachStep(t *testing.T) {
	t.Parallel()
	for by, compaction := range map[string]string{"entries": "", "snapshot": "compact a 6\ncompact c 6\ncompact d 6"} {
		for _, fault := range []string{"crash b\nstart b", "crash b durable=1\nstart b", "crash a\nstart a", "transfer a c"} {
			for steps, done := 0, false; !done; steps++ {
				in := rafttest.NewInterpreter()
				about := fmt.Sprintf("by %s, %q after %d steps", by, fault, steps)
				exec := func(script string) string {
					out := in.Exec(script)
					require.NotRegexp(t, "violated|error:", out, about)
					return out
				}
				exec(demotedAfterRollback + compaction + "\nheal\nhold b disk")
				c := in.Cluster()
				b := c.Server("b")
				require.True(t, b.Node.Status().RolledBack, about)
				require.Less(t, steps, 200, about)
				for range steps {
					exec(nextStep(c))
				}
				_, writes := b.Pending()
				done = !b.Node.Status().RolledBack && writes == 0
				require.True(t, !done || (b.Node.Status().FirstIndex > 1) == (by == "snapshot"), about)

				exec(fault + "\nrelease b disk\nrun 5s")
				exec(strings.ReplaceAll("change * add-voter b\nsettle\ntransfer * b\nrun 1s\ncheck", "*", string(c.Leader().ID)))
				require.Same(t, b, c.Leader(), about)
			}
		}
	}
}

// nextStep is one write of b, one message, or the leader's next heartbeat.
func nextStep(c *rafttest.Cluster) string {
	b := c.Server("b")
	c.Server("a").Work()
	b.Work()
	switch _, writes := b.Pending(); {
	case writes > 0:
		return "write b"
	case b.WriteChunk():
		return ""
	case len(c.Network) > 0:
		return "deliver count=1"
	default:
		return "timeout a"
	}
}

// Each question makes the leader send a round of heartbeats, so questions and heartbeats could cause each other.
func TestRolledBackServerDoesNotAskAtEachHeartbeat(t *testing.T) {
	t.Parallel()
	s := following(t)
	s.step(testimonyTo(at(9, 2)))
	heartbeat := raft.Message{Type: raft.MsgAppend, From: "b", Term: 2}
	one(t, s.step(heartbeat), raft.MsgReadIndex)
	heartbeat.Round++
	require.Empty(t, s.step(heartbeat))
	s.now += defaults.HeartbeatInterval
	one(t, s.step(heartbeat), raft.MsgReadIndex)
}

// A nonvoter acknowledges an entry, loses its disk, and is admitted before that entry is committed.
func TestAnAcknowledgementOfALostDiskIsNoTestimony(t *testing.T) {
	t.Parallel()
	in := rafttest.NewInterpreter()
	const beatOfB = "wake a\ndeliver to=b\ndeliver to=a\ndeliver to=b\ndeliver to=a\n"
	out := in.Exec("config stepwise max-entries=1\ncluster a b nonvoters=c\nelect a\npropose a x\ndrop to=b\nsettle\n" +
		"wipe c\nstart c\nwake a\ndrop to=b\ndeliver to=c\ndeliver to=a\ndeliver to=b\ndeliver to=a\ndrop to=c type=Append\n" +
		beatOfB + beatOfB + "wake a\ndrop to=c type=Append\n" + strings.Repeat("deliver to=c\ndeliver to=a\n", 3) + "run 300ms")
	require.NotContains(t, out, "error")
	require.NotContains(t, out, "rolled-back")
	require.EqualValues(t, 3, in.Cluster().Server("c").Applied())
}
