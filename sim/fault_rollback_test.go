package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// Each way to go back happens, and is noticed by a witness. The run then converges, so the server is a voter again.
func TestServersGoBackAndNoticeIt(t *testing.T) {
	t.Parallel()
	for what, kind := range map[string]string{"a disk goes back": "revert", "a VM goes back": "revert-vm",
		"an old copy takes a server's place": "old-copy"} {
		for n, noticed := 0, false; !noticed; n++ {
			require.Less(t, n, 10, what)
			o := fiveServers(Fault{At: 500 * ms, Kind: kind, N: n})
			o.Servers, o.Duration = 3, 7*second
			r := Run(o, nil)
			require.NoError(t, r.Err(), what)
			require.Zero(t, r.Stats.Coverage["no witness is left"], what)
			noticed = r.Stats.Coverage[what] > 0 && r.Stats.Coverage["a server notices its rollback"] > 0
		}
	}
}

// The original keeps its vote, whether the copy stops by itself or is hidden from it.
func TestAnOldCopyRunsBesideItsOriginal(t *testing.T) {
	t.Parallel()
	o := fiveServers()
	o.Servers, o.Schedule, o.Duration = 3, []Fault{}, 7*second
	w := newWorld(o, nil)
	for k, h := range w.hosts[:o.Servers] {
		w.At(faultsBegin+time.Duration(2*k)*second, "image", -1, func() {
			i := h.takeImage()
			w.After(second, "copy", -1, func() { w.nemesis.startBeside(w.rng, i) })
		})
	}
	r := w.play()
	require.NoError(t, r.Err())
	require.Equal(t, o.Servers, r.Stats.Coverage["an old copy runs beside its original"])
	for _, h := range w.hosts[:o.Servers] {
		require.Zero(t, h.disk.hard.Admission, h.name)
	}
}

func TestAMajorityThatGoesBackElectsNobody(t *testing.T) {
	t.Parallel()
	o := fiveServers()
	o.Servers, o.Schedule, o.Faults.DiskLoss = 3, []Fault{}, LoseMajority
	w := newWorld(o, nil)
	w.At(faultsBegin, "image", -1, func() {
		for _, h := range w.hosts[:o.Servers] {
			i := h.takeImage()
			w.After(2*second, "revert", -1, func() { w.nemesis.putBack(w.rng, i) })
		}
	})
	r := w.play()
	require.NoError(t, r.Err())
	require.Equal(t, 2, r.Stats.Coverage["a server notices its rollback"])
	require.Equal(t, 1, r.Stats.Coverage["a quorum of disks is lost"])
	require.Nil(t, w.leader())
}

func TestAnAlarmWithoutARollbackFailsTheRun(t *testing.T) {
	t.Parallel()
	w := newWorld(calm(1), nil)
	w.checks.hardState(w.hosts[0], raft.HardState{Term: 1, Admission: raft.RolledBack})
	require.Equal(t, "no false alarm", w.failure.Invariant)
}
