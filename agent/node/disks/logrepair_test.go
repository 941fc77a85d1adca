package disks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/store"
)

func TestWhatFollowsTheRewriteOfALog(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		remains      error
		stateDamaged bool
		want         []Effect
	}{
		"the rewrite was enough":   {nil, false, nil},
		"applied entries are lost": {store.ErrDamaged, false, []Effect{DropApplied{}}},
		"the state is damaged too": {store.ErrDamaged, true, nil},
	} {
		var damage error
		r := NewLogRepair(now, func() error { return damage })
		require.Empty(t, r.Tick(now), name)
		damage = store.ErrDamaged
		require.Equal(t, []Effect{RewriteLog{}}, quiet(r.Tick(now)), name)
		require.Empty(t, r.Tick(now), "one rewrite at a time")
		damage = x.remains
		require.Equal(t, x.want, r.OnRewritten(now, x.stateDamaged), name)
		require.Empty(t, quiet(r.Tick(now+RepairRetry-1)), name)
		require.Equal(t, x.remains != nil, len(r.Tick(now+RepairRetry)) > 0, name)
	}
}
