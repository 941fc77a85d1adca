package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDisksAreLostAsFarAsTheOptionsSay(t *testing.T) {
	t.Parallel()
	for loss, want := range map[DiskLoss]int{LoseSpare: 0, LoseMinority: 2, LoseMajority: 4} {
		o := calm(1)
		o.Servers, o.Duration, o.Faults.DiskLoss = 5, second, loss
		o.Schedule = []Fault{{At: 500 * ms, Kind: "power-loss"}}
		for i := range 40 {
			o.Schedule = append(o.Schedule, Fault{At: 501 * ms, Kind: "wipe", N: i})
		}
		w, kept := newWorld(o, nil), 0
		w.At(faultsBegin+502*ms, "count", -1, func() { kept = len(w.keepingData(nil)) })
		r := w.play()
		require.NoError(t, r.Err(), loss)
		require.Equal(t, want, o.Servers-kept, loss)
		require.Equal(t, loss == LoseMajority, r.Stats.Coverage["a quorum of disks is lost"] > 0, loss)
	}
}
