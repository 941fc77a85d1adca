package forward

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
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

// One attempt that has taken longer than usual must not extend the time in which an abandoned write can be applied.
func TestALateAttemptEarnsNoLongerDeadline(t *testing.T) {
	t.Parallel()
	const usual = 8 * time.Second
	w := newWorld(t)
	clocks := w.node("A").f.host.Clock
	for i := range time.Duration(3) {
		clocks.Measure("leader", i*usual, (i+1)*usual, 0)
	}
	w.count("", "stall A leader; put A")
	w.queue(15 * time.Second)
	last := w.inFlight[len(w.inFlight)-1].req
	require.NotNil(t, last.Command)
	require.LessOrEqual(t, last.Until-w.node("leader").f.elapsed(), MaxTransit+usual)
	w.run("mend A leader")
	w.requireEmpty()
}

// The refusal of an earlier attempt begins a pause while another attempt is under way, whose server then falls silent.
func TestAPauseIsNoTimeWithoutALeader(t *testing.T) {
	t.Parallel()
	const writes = 20
	w := newWorld(t)
	w.count("", "stall agent A; stall agent B; "+strings.Repeat("put agent; ", writes)+"pass 5s")
	require.Equal(t, writes, w.count("begins with", "mend agent A; pass 2s"))
	require.Equal(t, writes, w.count("B -> agent: Late", "mend agent B"))
	require.Equal(t, writes, w.count("agent -> client", "cut A agent; commit leader; pass 40s"))
	require.NotContains(t, strings.Join(w.lines, "\n"), "Unknown")
	w.requireEmpty()
}

// The next inquiry is seconds away once a relay has confirmed a write.
func TestARelayTakesItsConfirmationBack(t *testing.T) {
	t.Parallel()
	const frozen = "cut leader A; cut leader B; cut A leader; cut B leader; "
	const failover = "cutoff A; elect B; wake A; "
	for name, c := range map[string]struct{ before, after string }{
		"the write was lost":         {"cut A leader; put agent; mend A leader; pass 0.6s", "pass 0.2s"},
		"the leader has frozen":      {"put agent; pass 0.5s; " + frozen + "pass 0.7s", failover + "pass 0.1s"},
		"an upload delays the probe": {frozen + "put A large; put agent; pass 0.8s", failover + "pass 0.1s"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			require.Zero(t, w.count(", retry", c.before))
			require.Equal(t, 1, w.count("agent -> B: write", c.after))
			w.requireEmpty()
		})
	}
}

// A leader that misses a probe may only have a full inbox, and one of an earlier release confirms nothing.
func TestARelayCausesFewRetriesAtALiveLeader(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.Zero(t, w.count(", retry", "put agent; pass 0.8s; stall leader A; pass 1.2s; mend leader A; pass 10s"))
	w.requireEmpty()
	w = newWorld(t)
	require.LessOrEqual(t, w.count("-> leader: write", "mute leader; put agent; pass 20s"), 5)
	w.requireEmpty()
}

// The size of the whole request decides on its connection, and an inquiry on another one could overtake it.
func TestNoInquiryFollowsABulkRequest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		command, token int
		bulk           bool
	}{{Bulk - 2000, 36, false}, {Bulk - 1, 0, true}, {Bulk - 2000, 2000, true}} {
		w := newWorld(t)
		w.run("stall A leader")
		w.node("A").request(&wire.Request{Command: make([]byte, c.command), Token: strings.Repeat("t", c.token)})
		require.Equal(t, c.bulk, len(wire.AppendRequest(nil, w.inFlight[0].req)) > Bulk)
		require.Equal(t, c.bulk, w.count("inquiry", "mend A leader; pass 3s") == 0, c)
		w.requireEmpty()
	}
}
