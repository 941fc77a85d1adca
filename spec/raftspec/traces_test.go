package raftspec_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/raft"
	"concord/raft/rafttest"
	"concord/spec"
	"concord/spec/raftspec"
)

// move is an action with its arguments.
type move struct {
	*spec.Action[raftspec.Server, raftspec.Args]
	args *raftspec.Args
}

func moveOf(name string, args *raftspec.Args) move {
	named := func(act *spec.Action[raftspec.Server, raftspec.Args]) bool { return act.Name == name }
	return move{raftspec.Actions[slices.IndexFunc(raftspec.Actions, named)], clone(args)}
}

// take returns the name of the rule that refuses the move. If there is none, it has its effect.
func (m move) take(s *raftspec.Server) string {
	if rule := m.Refusal(s, m.args); rule != nil {
		return rule.Name
	}
	if m.Effect != nil {
		m.Effect(s, m.args)
	}
	return ""
}

// trace has the actions of one real server.
type trace struct {
	source, id string
	moves      []move
}

// recorder collects a trace from each server of a cluster.
type recorder struct {
	source string
	traces []*trace
	// failing makes the next installation of a snapshot fail.
	failing bool
}

// watch begins the traces of new servers. It starts them again, because their first start has gone unseen.
func (r *recorder) watch(c *rafttest.Cluster) {
	for _, s := range c.Servers {
		if s.Judge.Watch != nil {
			continue
		}
		tr := &trace{source: r.source, id: string(s.ID)}
		r.traces = append(r.traces, tr)
		s.Judge.Watch = func(action string, args any, refused *spec.Rule) {
			if refused == nil { // a script may switch a rule off
				tr.moves = append(tr.moves, moveOf(action, args.(*raftspec.Args)))
			}
			switch action {
			case "beginInstall":
				s.FailWrites, r.failing = r.failing, false
			case "abandonInstall":
				s.FailWrites = false
			}
		}
		s.Crash(0)
		s.Start()
	}
}

// rareMoments is a script for the rules that other traces hardly give a chance to refuse.
const rareMoments = "rare_moments.txt"

// rightTraces are those of that script, of the golden scripts of package raft, and of some random runs.
func rightTraces(t *testing.T) []*trace {
	files, err := filepath.Glob("../../raft/testdata/*.txt")
	require.NoError(t, err)
	var r recorder
	for _, file := range append(files, "testdata/"+rareMoments) {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		r.source = filepath.Base(file)
		r.script(string(raw))
	}
	for seed := range uint64(6) {
		r.source = fmt.Sprint("seed ", seed)
		r.random(t, seed)
	}
	// The text has only majorities.
	return slices.DeleteFunc(r.traces, func(tr *trace) bool { return tr.moves[0].args.Settings.Elects != nil })
}

func (r *recorder) script(text string) {
	in, started := rafttest.NewInterpreter(), false
	in.Observe = func(e rafttest.Event) { started = started || e.Kind == rafttest.Started }
	for block := range strings.SplitSeq(text, "\n\n") {
		commands, _, _ := strings.Cut(block, "\n----")
		for line := range strings.Lines(commands) {
			if in.Exec(line); started {
				r.watch(in.Cluster())
			}
		}
	}
}

// random also has the inputs for which scripts have no command.
func (r *recorder) random(t *testing.T, seed uint64) {
	c, rand := rafttest.New(raft.Config{CacheBytes: 1}, seed), prng.New(seed)
	require.NoError(t, c.Bootstrap([]raft.ID{"a", "b", "c"}, nil))
	r.watch(c)
	for id := range uint64(20) {
		s, leader := c.Servers[rand.IntN(len(c.Servers))], c.Leader()
		switch dice := rand.IntN(7); {
		case leader == nil:
			require.NoError(t, c.Run(time.Second))
		case dice == 0:
			s.Do(func(n *raft.Node) { n.ClockJumped(s.Now()) })
		case dice == 1:
			s.Do(func(n *raft.Node) {
				lease := time.Duration(2+rand.IntN(4)) * time.Second / 10
				_, err := n.Retime(s.Now(), raft.Config{LeaseTimeout: lease, ElectionTimeout: 2 * lease})
				require.NoError(t, err)
			})
		case dice == 2:
			s.Crash(rand.IntN(2))
			s.Start()
		case dice == 3 && s != leader:
			leaveBehind(t, c, leader, s)
			r.failing = rand.IntN(2) == 0
		case dice == 4 && s != leader: // as if its disk were restored from a backup
			leader.Do(func(n *raft.Node) {
				n.Step(leader.Now(), raft.Message{Type: raft.MsgAppendReply, From: s.ID, To: leader.ID, Term: n.Status().Term,
					Reject: true, PrevIndex: n.LastIndex(), HintIndex: 1, HintTerm: 1, SentAt: leader.Now()})
			})
		default:
			s.Do(func(n *raft.Node) { n.ReadIndex(s.Now(), id, dice == 5) })
		}
		require.NoError(t, c.Run(time.Duration(rand.IntN(80))*time.Millisecond))
	}
}

// leaveBehind makes a follower need a snapshot.
func leaveBehind(t *testing.T, c *rafttest.Cluster, leader, follower *rafttest.Server) {
	c.Cut(leader.ID, follower.ID)
	leader.Do(func(n *raft.Node) {
		_, _, err := n.Propose(leader.Now(), []byte("x"), []byte("y"))
		require.NoError(t, err)
	})
	require.NoError(t, c.Settle())
	leader.Flush()
	leader.Compact(leader.Applied() + 1)
	c.Heal()
}

// clone returns a copy that shares no memory.
func clone[T any](value *T) *T {
	detach(reflect.ValueOf(&value).Elem())
	return value
}

func detach(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			own := reflect.New(v.Type().Elem())
			own.Elem().Set(v.Elem())
			v.Set(own)
			detach(own.Elem())
		}
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for i := range v.Len() {
			detach(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			detach(v.Field(i))
		}
	}
}
