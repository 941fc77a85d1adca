package forward

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// count runs some commands, and counts the lines with a text.
func (w *world) count(text, commands string) (n int) {
	for command := range strings.SplitSeq(commands, "; ") {
		n += strings.Count(strings.Join(w.run(command), "\n"), text)
	}
	return n
}

// queue lets the writes that are on their way to the leader wait there, while it responds to other requests. It returns
// once it has refused them all.
func (w *world) queue(d time.Duration) {
	queued := w.inFlight
	w.inFlight = nil
	w.run("mend A leader")
	for range d / (100 * time.Millisecond) {
		w.run("get A")
		w.run("stall A leader")
		w.run("pass 0.1s")
		w.requeue(&queued)
		w.run("mend A leader")
	}
	w.run("stall A leader")
	w.lines = nil
	for _, m := range queued {
		m.to.start(&Call{Req: m.req, Origin: Origin{Peer: m.from.f.Addr, ID: m.req.ID}})
	}
	w.deliver()
}

// requeue moves the inquiries behind the writes.
func (w *world) requeue(queued *[]message) {
	var others []message
	for _, m := range w.inFlight {
		if m.req != nil && isInquiry(m.req) {
			*queued = append(*queued, m)
		} else {
			others = append(others, m)
		}
	}
	w.inFlight = others
}

// The first refusal is followed by an attempt at once, for which the leader may keep room. After the second, the writes
// of a crowd spread over several times the length of the queue.
func TestWritesPauseAfterLongQueues(t *testing.T) {
	t.Parallel()
	const writes, queue = 40, 4 * time.Second
	w := newWorld(t)
	w.run("stall A leader")
	for range writes {
		w.run("put A")
	}
	attempts := func() int { return strings.Count(strings.Join(w.lines, "\n"), "A -> leader: write") }
	w.queue(queue)
	require.Equal(t, writes, attempts())
	w.queue(queue)
	require.Zero(t, attempts())
	early := w.count("A -> leader: write", "mend A leader; pass 4s")
	require.Less(t, early, writes/2)
	require.NotZero(t, early)
	w.run("pass 12s")
	require.Equal(t, writes, w.count(": OK", "commit leader")/2, "each has one line for the relay, and one for its client")
	w.requireEmpty()
}

// A relay allows a write the round trip of a long queue only if it knows that the client has waited as long.
func TestARelayLearnsHowLongAClientHasWaited(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.run("stall A leader")
	w.run("put agent")
	w.queue(2 * time.Second)
	last := w.inFlight[len(w.inFlight)-1].req
	require.NotNil(t, last.Command)
	require.GreaterOrEqual(t, last.Write.Age, 2*time.Second)
	w.run("mend A leader")
	w.requireEmpty()
}

// An overloaded server also misses the probes of reads.
func TestAReadJoinsNoQueueTwice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.Equal(t, 2, w.count(": read", "stall agent A; stall agent B; get agent; pass 30s"))
	require.Equal(t, 1, w.count("client 1: OK", "mend agent A; mend agent B"))
	w.requireEmpty()
}

func TestOneProbeServesAllCalls(t *testing.T) {
	t.Parallel()
	for _, call := range []string{"put agent", "put agent large", "renew agent", "event agent"} {
		w := newWorld(t)
		calls := strings.Repeat(call+"; pass 0.01s; ", 20)
		probes := w.count("agent -> A: probe", calls+"pass 6s")
		require.LessOrEqual(t, probes, 6, call)
		require.NotZero(t, probes, call)
		require.Len(t, w.node("leader").serving, 20)
		w.requireEmpty()
	}
}

// The only server in reach has missed a probe, so all links count as lost, and a write tries a dead server. It must
// return as soon as the first one has responded again, and so must the writes after it.
func TestWritesReturnToTheOnlyServerInReach(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	local := w.node("agent").f.host.Local
	local.Update(w.now, servers("", "A", "B", "leader"))
	w.count("", "cut agent B; cut agent leader; break agent B; break agent leader; stall A agent; get agent; pass 1.21s")
	w.run("cancel agent 1")
	require.NotEqual(t, "A", string(local.Pick(w.now)))
	require.Zero(t, w.count("begins with", "put agent; mend A agent"))
	require.Equal(t, 1, w.count("agent -> A: write #2", "put agent"))
	require.Equal(t, 1, w.count("begins with write #1", "pass 0.8s"))
	w.requireEmpty()
}
