//go:build system

package raftspec_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
	"concord/spec"
	"concord/spec/quinttest"
	"concord/spec/raftspec"
)

// clusterState is what the tests need of a state of ../raft/cluster.qnt.
type clusterState struct {
	World struct {
		Machines map[string]struct{ Attempts []attempt }
	}
	Events []struct {
		Tag   string
		Value json.RawMessage
	}
}

type attempt struct {
	Name string
	Args struct {
		raftspec.Args
		M, Request plainMessage
		Log        plainLog
		Disk       struct {
			Term       uint64
			Vote       string
			Log        plainLog
			AdmittedAt raftspec.Point
		}
	}
	Now    time.Duration
	Broken []string
	Taken  bool
}

type plainMessage struct {
	raftspec.Message
	Kind raftspec.Type
	Log  plainLog
}

type plainLog struct {
	raftspec.Log
	Terms []uint64
}

func (l plainLog) inGo() *raftspec.Log {
	for _, term := range l.Terms {
		l.Add(raftspec.Point{Index: l.Last().Index + 1, Term: term})
	}
	for _, c := range l.Configs {
		sortNames(c)
	}
	return &l.Log
}

func (m plainMessage) inGo() *raftspec.Message {
	if m.Kind == "" {
		return nil
	}
	m.Type, m.Message.Log = m.Kind, *m.Log.inGo()
	return &m.Message
}

func (a *attempt) inGo() move {
	args, disk := a.Args.Args, a.Args.Disk
	args.Now, args.Message, args.Request, args.Log = a.Now, a.Args.M.inGo(), a.Args.Request.inGo(), a.Args.Log.inGo()
	args.Disk = &raftspec.Disk{Term: disk.Term, Vote: disk.Vote, Log: *disk.Log.inGo(), AdmittedAt: disk.AdmittedAt}
	sortNames(args.Config)
	return moveOf(a.Name, &args)
}

func sortNames(c raftspec.Config) {
	slices.Sort(c.Voters)
	slices.Sort(c.Nonvoters)
}

// judgeRun requires the judge to give each attempt of a run the verdict that Quint gave it.
func judgeRun(t *testing.T, run []clusterState) (attempts int) {
	for _, id := range slices.Sorted(maps.Keys(run[0].World.Machines)) {
		s := raftspec.NewServer(id)
		for step, state := range run {
			for _, a := range state.World.Machines[id].Attempts {
				m := a.inGo()
				refusal := m.take(&s)
				require.Equal(t, first(a.Broken), refusal, "%s of %s in step %d. Quint is expected.", a.Name, id, step)
				if attempts++; a.Taken && refusal != "" && m.Effect != nil { // the scenario leaves the rule out
					m.Effect(&s, m.args)
				}
			}
		}
	}
	return attempts
}

func TestScenariosInQuint(t *testing.T) {
	t.Parallel()
	runs, _ := quinttest.Traces[clusterState](t, "test", "../raft/scenarios.qnt", "--seed=1")
	require.NotEmpty(t, runs)
	for _, run := range runs {
		require.NotZero(t, judgeRun(t, run))
	}
}

// Quint checks the invariants of its own runs. The judge must agree with each of their actions, and real servers must
// be right when the same events happen to them.
func TestRandomRunsOfQuint(t *testing.T) {
	t.Parallel()
	runs, printed := quinttest.Traces[clusterState](t, "run", "../raft/cluster.qnt", "--seed=1", "--max-samples=4",
		"--n-traces=4", "--max-steps=30", "--verbosity=1")
	t.Log(printed)
	require.Len(t, runs, 4)
	attempts, real := 0, spec.Tally{}
	for _, run := range runs {
		attempts += judgeRun(t, run)
		driveServers(t, run, &real)
	}
	t.Logf("Quint has attempted %d actions. The real servers have taken %d steps: %v", attempts, real.Steps, real.Actions)
	for _, action := range []string{"lead", "commit", "change", "answerRead"} {
		require.NotZero(t, real.Actions[action], "the events never bring a real server to the action %s", action)
	}
}

// driveServers lets the events of a run happen to real servers, which are judged. They respond in their own way, so
// their run is like that of Quint, and not equal to it.
func driveServers(t *testing.T, run []clusterState, tally *spec.Tally) {
	in := rafttest.NewInterpreter()
	in.Tally = tally
	script := "config election=200ms lease=100ms heartbeat=25ms cache=1\ncluster a b c\nadd d\n"
	require.NotContains(t, in.Exec(script), "error")
	for _, state := range run {
		for _, e := range state.Events {
			commands := commandsFor(t, in.Cluster(), e.Tag, e.Value) + "\ncheck\n"
			script += commands
			printed := in.Exec(commands)
			require.NotContains(t, printed, "violated", "with this script of rafttest:\n%s", script)
			require.NotContains(t, printed, "unknown command")
		}
	}
}

// event has the fields of any Event of ../raft/cluster.qnt.
type event struct {
	ID, Peer                     string
	Units, Position              int
	Fast, Group                  []string
	Keep, Compact, Remove, Lease bool
}

func commandsFor(t *testing.T, c *rafttest.Cluster, tag string, value json.RawMessage) string {
	var e event
	require.NoError(t, json.Unmarshal(value, map[byte]any{'"': &e.ID, '[': &e.Group, '{': &e}[value[0]]))
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	switch tag {
	case "Pass":
		add("pass %dms", 9*e.Units)
		for _, id := range e.Fast {
			add("wait %s %dms", id, e.Units)
		}
	case "Suspend": // there is no command for it
	case "TimeOut", "Broadcast", "Send", "SendSnapshot": // a real leader decides for itself what it sends
		if c.Server(raft.ID(e.ID)).Node.NextDeadline() != raftspec.Never {
			add("timeout %s", e.ID)
		}
	case "Deliver":
		add("deliver nth=%d%s", 1+e.Position%max(1, len(c.Network)), onlyIf(e.Keep, " keep=1"))
	case "Exchange":
		for _, from := range e.Group {
			add("work %s", from)
			for _, to := range e.Group {
				if to != from {
					add("deliver from=%s to=%s", from, to)
				}
			}
		}
	case "Drop":
		add("drop from=%s\ndrop to=%[1]s", e.ID)
	case "Sync":
		add("write %s", e.ID)
	case "Reboot":
		add("%scrash %s\nstart %[2]s", onlyIf(e.Compact, "compact "+e.ID+" 99\n"), e.ID)
	case "Wipe":
		add("wipe %s\nstart %[1]s", e.ID)
	case "Propose":
		add("propose %s x", e.ID)
	case "Change":
		add("change %s %v %s", e.ID, changeOf(c.Server(raft.ID(e.ID)).Node, e), e.Peer)
	case "Transfer":
		add("transfer %s %s", e.ID, e.Peer)
	case "Ask":
		add("read %s %d%s", e.ID, c.Tally.Steps, onlyIf(e.Lease, " lease"))
	default:
		t.Fatalf("commandsFor lacks the event %s", tag)
	}
	return strings.Join(lines, "\n")
}

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// changeOf follows changeMember of ../raft/machine.qnt.
func changeOf(leader *raft.Node, e event) raft.ChangeType {
	switch s, member := leader.Server(raft.ID(e.Peer)); {
	case e.Remove:
		return raft.RemoveServer
	case !member:
		return raft.AddNonvoter
	case s.Suffrage == raft.Voter:
		return raft.DemoteVoter
	}
	return raft.AddVoter
}
