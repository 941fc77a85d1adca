package ownnode

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/setting"
	"concord/protocol"
	"concord/sim/study"
)

func TestTypeOf(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"ping": "ping", "p1a 3": "p1a", "ack:7": "ack", "gossip \x00\xff": "gossip", "": "other",
		`{"Type":"i-have","ID":3}`: "i-have", `{"Kind":2,"Slot":9}`: "2", `{"Ping":{"Seq":1}}`: "Ping", `{"Type":"../x"}`: "other",
		"\x03abc": "3", "Pab\x00\x01": "P", "7 x": "7", "/etc": "47",
	} {
		require.Equal(t, want, TypeOf([]byte(message)), "%q", message)
	}
}

func TestTallyBoundsTheTypesAndLosesNoMessage(t *testing.T) {
	t.Parallel()
	tally, values := NewTally(nil), map[string]float64{}
	for i := range 1000 {
		tally.Sent(strconv.Itoa(i), 10)
	}
	tally.Report(values, time.Second, 2)
	require.Len(t, values, 2*(maxTypes+1))
	require.EqualValues(t, (1000-maxTypes)*10/2, values["bytes.other"])
}

func TestSummaries(t *testing.T) {
	t.Parallel()
	own := &study.Protocol{Measures: []protocol.Measure{{Name: "sum"}, {Name: "mean", Summary: protocol.Mean},
		{Name: "max", Summary: protocol.Max}, {Name: "rate", Summary: protocol.Rate}}}
	tally, node, values := NewTally(own), NewTally(own), map[string]float64{}
	tally.Report(values, time.Second, 1)
	require.Equal(t, map[string]float64{"sum": 0, "rate": 0}, values)
	for _, m := range own.Measures {
		require.NoError(t, tally.Measure(m.Name, -1))
		require.NoError(t, node.Measure(m.Name, -5))
	}
	tally.Add(node.Take())
	tally.Add(node.Take())
	tally.Report(values, 3*time.Second, 1)
	require.Equal(t, map[string]float64{"sum": -6, "mean": -3, "max": -1, "rate": -2}, values)
	require.ErrorContains(t, tally.Measure("sum", math.NaN()), "must be finite")
}

// watcher is a machine that only notes what a membership protocol reports.
type watcher struct {
	Machine
	heard []any
}

func (w *watcher) Believe(peer protocol.Addr, is protocol.Belief) {
	w.heard = append(w.heard, peer, is)
}
func (w *watcher) Deliver(id string) { w.heard = append(w.heard, id) }

func TestOnlyALargeGroupSharesItsPeers(t *testing.T) {
	t.Parallel()
	for nodes, shares := range map[int]bool{maxUnshared: false, 10_000: true} {
		g, machine := NewGroup(nodes, setting.Numbered, nil, &study.Network{}, NewTally(nil)), &watcher{}
		require.NoError(t, g.NewNode(1, machine).Start(func(env *protocol.Env) (protocol.Node, error) {
			env.Believe(env.Peers[10], protocol.Failed)
			env.Deliver("news")
			require.NoError(t, g.Err())
			env.Peers[0] = env.Self
			return struct{ protocol.Node }{}, nil
		}, nil))
		require.Equal(t, []any{protocol.Addr("n10"), protocol.Failed, "news"}, machine.heard)
		require.Equal(t, shares, g.Err() != nil)
	}
}
