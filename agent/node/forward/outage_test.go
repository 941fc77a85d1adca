package forward

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
)

// The first server of a write takes detours during an outage, so its own last refusal may be older than the write.
func TestADetourWithoutAPathConfirmsAnOutage(t *testing.T) {
	t.Parallel()
	for why, isDown := range map[wire.Reason]bool{wire.ReasonNoPath: true, wire.ReasonNoLeader: false} {
		w := newWorld(t)
		f := w.node("A").f
		f.host.Remote.Failed(w.now, "remote")
		f.host.Remote.Lost("remote")
		f.OnRefused("remote")
		w.run("skip 8s")
		c := &Call{Req: &wire.Request{Datacenter: "dc2"}}
		c.times.asked = f.now
		require.False(t, f.isDown(c))
		require.False(t, f.failUnreachable(c, &attempt{sent: f.now}, why))
		require.Equal(t, isDown, f.isDown(c), why)
	}
}
