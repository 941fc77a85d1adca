package swim

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func manyExpected(count int) (nodes []Expected) {
	for i := range count {
		host := netip.AddrFrom4([4]byte{10, 9, byte(i >> 8), byte(i)})
		nodes = append(nodes, Expected{Name: fmt.Sprint("e", i), ID: fmt.Sprint(i), Host: host})
	}
	return nodes
}

func TestExpectedNodesAreProbedInBoundedBatches(t *testing.T) {
	t.Parallel()
	n, nodes := solo(t, Config{}), manyExpected(2*maxAbsentees+1)
	n.Expect(0, nodes)
	now := time.Duration(0)
	for ; now < 30*time.Second; now += time.Second {
		n.Tick(now)
		out := n.Output()
		require.LessOrEqual(t, len(out.Streams), maxAbsentees)
		for _, p := range out.Streams {
			require.Zero(t, len(p.Updates)+len(p.Message.Members), "a stranger learns of no member")
			n.StreamFailed(now, p.Addr)
		}
		if out.Proofs {
			n.Expect(now, nodes)
		}
	}
	for _, e := range nodes {
		require.Equal(t, Unheard, n.AbsenceOf(now, e.Name, e.ID))
	}
	require.Equal(t, Unmet, n.AbsenceOf(now, "e0", "another ID"))

	n.Expect(time.Minute, manyExpected(len(nodes)+1))
	n.Tick(time.Minute)
	require.Empty(t, n.Output().Streams, "by now it needs no probes")
}

func TestExpectedNodeIsUnheardOnlyAfterItsLastAck(t *testing.T) {
	t.Parallel()
	const lastAck = 20 * time.Second
	e := manyExpected(1)[0]
	saved := Peer{Name: e.Name, ID: e.ID, Addr: netip.AddrPortFrom(e.Host, 1234)}
	n := solo(t, Config{Peers: []Peer{saved}})
	n.Expect(0, []Expected{e})
	now := time.Duration(0)
	for ; n.AbsenceOf(now, e.Name, e.ID) == Unmet; n.Tick(now) {
		for _, p := range n.Output().Streams {
			if require.Equal(t, saved.Addr, p.Addr); now <= lastAck {
				n.HandleStream(now, Packet{Addr: p.Addr, Message: Message{Type: MsgAck, Seq: p.Message.Seq, From: e.Name}})
			}
		}
		now += time.Second
	}
	require.Equal(t, lastAck+6*time.Second, now)
}
