package swim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProbeOnDemand(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(5, Config{})
	w.run(20 * time.Second)
	asker, target := w.peers[0], w.peers[3]
	probe := func(name string) (r Reach) {
		w.do(asker, func(now time.Duration) { r = asker.Probe(now, name) })
		w.run(450 * time.Millisecond)
		return r
	}
	require.Zero(t, probe("nobody"))
	require.Zero(t, probe(target.name))
	alive := probe(target.name)
	require.NotZero(t, alive.Ack)
	require.Zero(t, alive.Nack)

	w.crash(target)
	before := probe(target.name)
	gone := probe(target.name)
	require.Equal(t, before.Ack, gone.Ack)
	require.Greater(t, gone.Nack, gone.Ack)
	m, _ := asker.Member(target.name)
	require.Equal(t, StateAlive, m.State)
	require.Zero(t, probe(w.peers[1].name))
}
