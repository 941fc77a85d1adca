package model

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

// loss is a way in which concord.4 loses committed entries.
type loss struct {
	name              string
	servers, founders int
	bounds, guard     string
}

var losses = []loss{
	{"founder-elects-itself", 3, 1, "ENTRIES=6 LOST_DISKS=1", "caught_up"},
	{"removed-server-wins", 4, 3, "TERMS=1 ENTRIES=5 LOST_DISKS=1 REMOVALS", "candidate_caught_up"},
	{"two-disks", 5, 5, "TERMS=1 LOST_DISKS=2", "candidate_caught_up"},
}

func (l loss) file() string { return "testdata/" + l.name + ".txt" }

func (l loss) stored(t *testing.T) string {
	text, err := os.ReadFile(l.file())
	require.NoError(t, err)
	return string(text)
}

// Real servers take each step of a counterexample, except the last, which is the harmful election. With the rules of
// concord.4 they take that too: see TestCounterexamplesOfTheModelHarmRealServers in sim/mutants.
func TestRealServersRefuseTheCounterexamples(t *testing.T) {
	t.Parallel()
	for _, loss := range losses {
		t.Run(loss.name, func(t *testing.T) {
			text, _, _ := strings.Cut(loss.stored(t), "\nviolated")
			r, steps := newReplay(t, loss), strings.Split(text, "\n")
			for i, step := range steps {
				require.Equal(t, i < len(steps)-1, r.take(strings.Fields(step)), "step %d: %s", i+1, step)
			}
		})
	}
}

// replay steers real servers by the steps of cluster.pml. It forges nothing: it only fires timers, and drops messages.
type replay struct {
	*rafttest.Cluster
	t       *testing.T
	in      *rafttest.Interpreter
	lengths map[raft.ID]uint64 // up to which the model has given each server entries
	voters  []string           // of the last election
}

func newReplay(t *testing.T, l loss) *replay {
	r := &replay{t: t, in: rafttest.NewInterpreter(), lengths: map[raft.ID]uint64{}}
	r.in.Unjudged = true // the judge would end the run before the harm
	ids := strings.Split("abcde"[:l.servers], "")
	r.run("config stepwise max-entries=1\ncluster %s nonvoters=%s", strings.Join(ids[:l.founders], " "),
		strings.Join(ids[l.founders:], ","))
	r.Cluster = r.in.Cluster()
	for _, id := range ids[l.founders:] {
		r.take([]string{"loseDisk", id})
	}
	return r
}

func (r *replay) run(format string, args ...any) {
	require.NotRegexp(r.t, "violated|error|unknown", r.in.Exec(fmt.Sprintf(format, args...)))
}

// take tells whether the servers have taken the step.
func (r *replay) take(step []string) bool {
	s, last := r.Server(raft.ID(step[1])), step[len(step)-1]
	index, _ := strconv.ParseUint(last, 10, 64)
	switch step[0] {
	case "elect":
		return r.elect(s, step[3:])
	case "loseDisk":
		r.lengths[s.ID] = 0
		r.run("wipe %s\nstart %[1]s", s.ID)
	case "promote":
		r.run("change %s add-voter %s", last, s.ID)
	case "demote":
		r.run("change %s demote-voter %s", last, s.ID)
	case "admit": // a real server asks as soon as it may, and its first entry shows that it was admitted
	case "appendEntry":
		r.lengths[s.ID] = index
		return r.await(r.Leader(), func() bool { return s.Node.LastIndex() == index })
	case "commit":
		return r.await(s, func() bool { return s.Node.CommitIndex() >= index })
	default:
		r.t.Fatalf("teach the replay the step %q", step[0])
	}
	return true
}

// elect restarts the other voters, so that none still leads, and lets their promises end.
func (r *replay) elect(s *rafttest.Server, voters []string) bool {
	r.voters = voters
	for _, id := range voters {
		if id != string(s.ID) {
			r.run("crash %s\nstart %[1]s\nwait %[1]s 2s\ndrop", id)
		}
	}
	return r.await(s, func() bool { return s.Role().Role == raft.Leader })
}

// await fires the timers of one server until a condition holds, or until it is clear that it will not.
func (r *replay) await(s *rafttest.Server, holds func() bool) bool {
	for left := 30; left > 0 && !holds(); left-- {
		r.run("wake %s", s.ID)
		for len(r.Network) > 0 {
			if r.passes(&r.Network[0]) {
				r.run("deliver count=1")
			} else {
				r.Drop(0)
			}
		}
	}
	return holds()
}

func (r *replay) passes(m *raft.Message) bool {
	if m.Type == raft.MsgPreVote || m.Type == raft.MsgVote {
		return slices.Contains(r.voters, string(m.To))
	}
	if m.Lost {
		return false // the model's leader goes on counting what a lost disk has acknowledged
	}
	return len(m.Entries) == 0 || m.PrevIndex+uint64(len(m.Entries)) <= r.lengths[m.To]
}
