package explore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/explore/raftworld"
	"concord/sim/explore/swimworld"
	"concord/sim/trace"
)

// lines has a line for each event. A delivery or a drop has the text of its message.
func lines(events []trace.Event) string {
	var b strings.Builder
	sent := map[uint64]string{}
	for _, e := range events {
		switch e.Kind {
		case trace.Send:
			sent[e.ID] = fmt.Sprintf("%s->%s %s %s", e.Node, e.Peer, e.Type, e.Text)
			fallthrough
		case trace.Deliver, trace.Drop:
			fmt.Fprintln(&b, e.Kind, sent[e.ID])
		case trace.State:
			s := e.Status
			fmt.Fprintln(&b, e.Kind, e.Node, s.Role, s.Term, s.Log, s.Commit, s.Beliefs)
		default:
			fmt.Fprintln(&b, e.Kind, e.Node, e.Text)
		}
	}
	return b.String()
}

func requireInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		_, after, found := strings.Cut(rest, part)
		require.True(t, found, "no %q, or too early, in\n%s", part, text)
		rest = after
	}
}

func TestRaftEvents(t *testing.T) {
	t.Parallel()
	const script = "config stepwise\ncluster a b c\nelect a\npropose a x\npropose a y\ndrop to=c nth=2\n" +
		"deliver to=b nth=1 keep=1\ndeliver to=b nth=1\ncrash c\nsettle\nstart c\nread a 1 after=9\nsettle\n----\n"
	var r trace.Recorder
	require.Equal(t, raftworld.Replay(script), raftworld.Record(script, &r))
	requireInOrder(t, lines(r.Events()), "start a", "timer a", "send a->b PreVote", "deliver a->b PreVote",
		"sync b term=2 vote=a", "send b->a VoteReply", "state a leader 2", "note a propose a x",
		"drop a->c Append term=2 prev=3/2", "deliver a->b Append term=2 prev=2/2", "deliver a->b Append term=2 prev=2/2",
		"crash c", "drop a->c Append term=2 prev=2/2", "state a leader 2 [{1 1 1} {2 2 4}] 4", "start c",
		"violation  Fresh Reads")
}

func TestWrongStepNamesItsRule(t *testing.T) {
	t.Parallel()
	const script = "config without=own-term-commit max-entries=1\ncluster a b c\nelect a\npropose a x\ndrop\n" +
		"work a\ncrash a\nstart a\ncrash b\nstart b\ncrash c\nelect a\nsettle\n----\n"
	var r trace.Recorder
	out := raftworld.Record(script, &r)
	i := slices.IndexFunc(r.Events(), func(e trace.Event) bool { return e.Kind == trace.Violation })
	require.Positive(t, i, out)
	v := r.Events()[i]
	require.Equal(t, []string{"a", "commit-own-term", "paper 5.4.2"}, []string{v.Node, v.Rule, v.Section})
}

// The violation shows only while the pool heals, after the script.
func TestTheStepsOfAHealingPoolAreRecorded(t *testing.T) {
	t.Parallel()
	const script = "@pool suspicion=1\n@join b a\n@join c a\n@settle\ndrop\nsuspect a b\ncheck\n----\n"
	var r trace.Recorder
	swimworld.Record(script, &r)
	requireInOrder(t, lines(r.Events()), "note a suspect a b", "timer a", "deliver a->b", "state b  0 [] 0 map[b:alive 2",
		"deliver b->a", "violation  Convergence")
	var input trace.Event
	for _, e := range r.Events()[4:] { // the first states are those of the four members at their start
		if e.Kind != trace.State && e.Kind != trace.Send {
			input = e
		} else {
			require.Equal(t, []any{input.Node, input.Time}, []any{e.Node, e.Time}, "%+v has no cause", e)
		}
	}
}

func TestSwimEvents(t *testing.T) {
	t.Parallel()
	const script = "@pool suspicion=1\n@join b a\n@settle\ncrash c\njoin d c\nsettle\nsuspect a b\nwake a\n" +
		"drop\ncheck\n----\n"
	var r trace.Recorder
	require.Equal(t, swimworld.Replay(script), swimworld.Record(script, &r))
	requireInOrder(t, lines(r.Events()), "map[a:alive 1]", "note b join b a", "send b->a PushPull",
		"deliver b->a PushPull", "state a  0 [] 0 map[b:alive 1]", "crash c", "drop d->c PushPull", "map[b:suspect 1]",
		"timer a", "drop a->b", "violation  Convergence")
}
