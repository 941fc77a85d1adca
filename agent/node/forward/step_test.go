package forward

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/internal/prng"
)

type cell struct {
	state state
	event event
}

// transition is one use of a cell.
type transition struct {
	cell
	to state
}

// TestMain makes each cell of the table report its use to the world, and an empty one fail the test.
func TestMain(m *testing.M) {
	for s := range states {
		for e := range events {
			handle := table[s][e]
			table[s][e] = func(f *Forwarder, c *Call, in input) {
				w := f.host.Agent.(*node).w
				require.NotNil(w.t, handle, "event %d in state %d", e, s)
				handle(f, c, in)
				w.steps = append(w.steps, transition{cell{s, e}, c.state})
			}
			if handle != nil {
				possible = append(possible, cell{s, e})
			}
		}
	}
	os.Exit(m.Run())
}

var possible []cell

// Commands that bring a call into a state.
const (
	toHeld      = "elect nobody; put A; "
	toDuplicate = "put leader key; put leader key; "
	toSent      = "stall A agent; put agent; "
	toProbing   = "stall A agent; get agent; pass 0.7s; "
	// A has given up an attempt of request 1, whose result is stalled. Its retry is due at 0.75 s.
	toOverdue = "stall leader A; put A key; commit leader; pass 0.71s; "
)

// cells has a case for each cell: commands, of which the last causes the event, the next state, and a line of output.
var cells = []struct {
	cell
	commands string
	to       state
	output   string
}{
	{cell{serving, routed}, "stall agent A; put agent", sent, "agent -> A: write #1"},
	{cell{serving, routed}, "put leader; cancel leader 1; reroute leader", done, ""},
	{cell{serving, served}, "put leader; commit leader", done, "leader -> client 1: OK"},
	{cell{serving, served}, "put leader; stepdown leader", held, ""},
	{cell{serving, served}, "event leader; stepdown leader", done, "client 1: Unknown: leadership lost"},
	{cell{serving, bounced}, "put leader; bounce leader", held, ""},
	{cell{serving, response}, "stall leader remote; put leader; delegate leader; pass 3s; mend leader remote", serving,
		"remote -> leader: Late"},
	{cell{serving, belated}, "stall leader A; put A; pass 0.71s; elect A; wake A; commit leader; mend leader A",
		serving, ""},
	{cell{serving, silence}, isolated + "put leader; pass 7s", serving, "client 1: Unknown: no response from the other"},
	{cell{serving, silence}, isolated + "renew leader; pass 7s", serving, "client 1: Unknown"},
	{cell{serving, cancel}, "put leader; cancel leader 1", serving, ""},

	{cell{held, wake}, toHeld + "elect leader; wake A", sent, "A -> leader: write #1"},
	{cell{held, belated}, toOverdue + "mend leader A", done, "A -> client 1: OK"},
	{cell{held, timeout}, "elect nobody; get A; pass 7s", done, "client 1: NoLeader"},
	{cell{held, silence}, "cut A B; cut A leader; " + toHeld + "pass 7s", done, "client 1: NoLeader"},
	{cell{held, cancel}, toHeld + "cancel A 1", done, ""},

	{cell{duplicate, firstEnded}, toDuplicate + "commit leader", held, "leader -> client 1: OK"},
	{cell{duplicate, belated}, "stall leader A; put A key; pass 0.71s; elect A; put A key; wake A; commit leader; " +
		"mend leader A", done, "A -> client 1: OK"},
	{cell{duplicate, timeout}, toDuplicate + "pass 60s", done, "client 2: NoLeader"},
	{cell{duplicate, silence}, isolated + toDuplicate + "pass 7s", done, "client 2: Unknown"},
	{cell{duplicate, cancel}, toDuplicate + "cancel leader 2", done, ""},

	{cell{sent, response}, toSent + "commit leader; mend A agent", done, "agent -> client 1: OK"},
	{cell{sent, belated}, toSent + "stall B agent; commit leader; pass 0.8s; mend A agent", done, "client 1: OK"},
	{cell{sent, overdue}, "cut agent A; put agent; pass 0.36s", probing, "agent -> A: probe"},
	{cell{sent, overdue}, "put agent; pass 0.3s; get agent; pass 0.06s", sent, ""},
	{cell{sent, missed}, "cut agent A; put agent; mend agent A; pass 0.71s", held, "A -> agent: 0 under way"},
	{cell{sent, overdue}, "cut agent A; get agent; pass 0.7s", probing, "agent -> A: probe"},
	{cell{sent, peerLost}, toSent + "break agent A", held, ""},
	{cell{sent, peerLost}, "event agent; break agent A", done, "client 1: Unknown: lost the connection"},
	{cell{sent, peerLost}, "stall agent A; event agent; break agent A", held, ""},
	{cell{sent, peerLost}, "stall agent A; stall agent B; stall agent leader; stale agent; break agent A", sent, ""},
	{cell{sent, recalled}, "stall A agent; get agent; fail agent A", held, ""},
	{cell{sent, timeout}, "cut A leader; get A; pass 60s", done, "client 1: Failed: no response from leader"},
	{cell{sent, silence}, "cut A leader; cut A B; renew A; pass 7s", done, "client 1: Unknown: no response"},
	{cell{sent, cancel}, toSent + "cancel agent 1", done, ""},

	{cell{probing, response}, toProbing + "mend A agent", done, "agent -> client 1: OK"},
	{cell{probing, belated}, "stall B agent; " + toProbing + "pass 2s; mend A agent", done, "client 1: OK"},
	{cell{probing, overdue}, "cut agent A; put agent; pass 0.71s", held, ""},
	{cell{probing, overdue}, "cut A leader; cut agent B; put agent; pass 0.71s", sent, ""}, // a relay never retries
	{cell{probing, missed}, "cut agent A; put agent; mend agent A; pass 0.4s; stall A agent; pass 0.7s; mend A agent",
		held, ""},
	{cell{probing, overdue}, "cut agent A; event agent; pass 10s", done, "client 1: Unknown: no response"},
	{cell{probing, overdue}, "renew agent; pass 1.2s", sent, "A -> agent: OK"},
	{cell{probing, overdue}, toProbing + "pass 0.5s", held, ""},
	{cell{probing, overdue}, "cut agent A; put agent large; pass 1.55s", held, ""},
	{cell{probing, peerLost}, toProbing + "break agent A", held, ""},
	{cell{probing, recalled}, toProbing + "fail agent A", held, ""},
	{cell{probing, timeout}, "stall A agent; get agent 1s; pass 1s", done, "client 1: Failed: no response from A"},
	{cell{probing, silence}, "cut agent A; cut agent B; put agent; pass 7s", done, "client 1: Unknown"},
	{cell{probing, cancel}, toProbing + "cancel agent 1", done, ""},

	{cell{done, firstEnded}, toDuplicate + "cancel leader 2; commit leader", done, "leader -> client 1: OK"},
}

const isolated = "cut leader A; cut leader B; "

func TestEveryCell(t *testing.T) {
	t.Parallel()
	untested := slices.Clone(possible)
	for _, c := range cells {
		untested = slices.DeleteFunc(untested, func(other cell) bool { return other == c.cell })
		t.Run(c.commands, func(t *testing.T) {
			w := newWorld(t)
			for command := range strings.SplitSeq(c.commands, "; ") {
				w.run(command)
			}
			output := strings.Join(w.lines, "\n")
			require.Contains(t, w.steps, transition{c.cell, c.to}, output)
			require.Contains(t, output, c.output)
			if c.output == "" {
				require.NotContains(t, output, "client")
			}
			w.requireEmpty()
		})
	}
	require.Empty(t, untested)
}

// A request has a limited number of hops, one more if it is for another datacenter.
func TestHops(t *testing.T) {
	t.Parallel()
	for hops, left := range []struct{ here, abroad bool }{{true, true}, {true, true}, {false, true}, {false, false}} {
		require.Equal(t, left.here, hopsLeft(&wire.Request{Hops: uint8(hops)}), hops)
		require.Equal(t, left.abroad, hopsLeft(&wire.Request{Hops: uint8(hops), Datacenter: "dc2"}), hops)
	}
}

// A response to an earlier life of a node has another number than its new requests.
func TestRequestsHaveOtherNumbersInEachLife(t *testing.T) {
	t.Parallel()
	require.NotEqual(t, New(Config{}, Host{}, prng.New(1)).lastID, New(Config{}, Host{}, prng.New(2)).lastID)
}

// After a restart, a server has thousands of calls that become overdue one after the other.
func TestManyCallsShareALookForOverdueOnes(t *testing.T) {
	t.Parallel()
	for count, want := range map[int]time.Duration{3: time.Microsecond, 5000: 50 * time.Millisecond} {
		f := &Forwarder{sent: map[uint64]*Call{}}
		for i := range count {
			f.sent[uint64(i)] = &Call{attempt: attempt{overdue: time.Duration(i+1) * time.Microsecond}}
		}
		f.checkOverdue()
		require.Equal(t, want, f.checkAt, "%d calls", count)
	}
}

// A server keeps a bounded amount of late commands, for a bounded time, and only for their own client.
func TestParkingIsBounded(t *testing.T) {
	t.Parallel()
	f := New(Config{Datacenter: "dc1"}, Host{}, prng.New(1))
	p, command := &f.parking, make([]byte, 1<<20)
	write := func(id byte, token string, command []byte) *Call {
		return &Call{Write: wire.Write{ID: wire.WriteID{id}}, Req: &wire.Request{Token: token, Command: command}}
	}
	for id := range byte(maxParked>>20 + 1) {
		require.Equal(t, id < maxParked>>20, f.park(write(id+1, "own", command)) != "")
	}
	for token, found := range map[string]bool{"other": false, "own": true} {
		c := write(1, token, nil)
		p.unpark(c)
		require.Equal(t, found, c.Req.Command != nil)
	}
	p.expire(f.now + parkedFor)
	require.Zero(t, p.bytes+len(p.writes))
}

// The failure of one call can make the agent recall others that have just lost the same connection.
func TestACallThatHasMovedOnIsLeftAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.run("stall agent A")
	f, responses := w.node("agent").f, 0
	f.Probe("A", "", func(*wire.Response) { f.Recall(func(*Call) bool { return true }) })
	f.Probe("A", "", func(*wire.Response) { responses++ })
	w.run("break agent A")
	require.Equal(t, 1, responses)
}
