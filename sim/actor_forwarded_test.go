package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/wire"
	lin "concord/linearizability"
)

// A paused agent may respond after the servers have forgotten the key. A repetition would then be a new write.
func TestKeysAreRepeatedOnlyWhileTheyAreKept(t *testing.T) {
	t.Parallel()
	for age, replays := range map[time.Duration]int{time.Minute: 1, machine.KeyRetention: 0} {
		w := formed(t)
		x := &forwardedWriter{loop: w.newLoop("forwarded", "forwarded", time.Hour, time.Hour, nil)}
		req := command(forwardedCommand("service-defaults", "forwarded=1.1"))
		req.Write = wire.Write{ID: wire.WriteID{1}, Key: &wire.Key{}}
		x.write(req, lin.Op{Kind: lin.Put, Call: w.Now() - age}, 5)
		w.RunUntil(w.Now() + 5*second)
		require.Nil(t, w.failure)
		require.Equal(t, replays, w.stats.Coverage["a result was replayed"], age)
	}
}
