package local

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestReportFollowsTheLastChange(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.oracle.checks["serfhealth"] = &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: catalog.HealthCritical}
	w.do(w.local.Maintenance(w.now, "", true, "", nil))
	w.reply(0, dropped)
	w.local.SetClusterSize(20_000)
	w.local.MayHaveFailed(w.now)
	w.local.Tick(w.now)
	isReport := func(op Op) bool { return op.Synced }
	for w.drain(); !slices.ContainsFunc(w.ops, isReport); w.reply(0, delivered) {
		require.NotEmpty(t, w.ops, "it syncs at once, however large the cluster is")
	}
	require.Len(t, w.ops, 1)
	w.requireInSync()
}

func TestAgentsWithoutChangesSpreadTheirSyncs(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.local.MayHaveFailed(w.now)
	require.Equal(t, w.now+watchSpacing, w.local.timers.at(timerKey{kind: timerFullSync}))
}
