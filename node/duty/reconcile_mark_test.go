package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// With a slow disk, several passes read the old status. The log has each change once.
func TestSerfHealthIsLoggedOnce(t *testing.T) {
	t.Parallel()
	f, l := reconciling(Config{})
	r, reg := f.Reconciler, newMemberRecords()
	reg.checks["web"] = serfCheck("web", catalog.HealthPassing, catalog.SerfAliveOutput)
	fail := func() {
		r.marks.forgetDone()
		r.mark(l, reg, r.failure(n1.ID, "web", "10.1.0.7"), memberFailed)
	}
	fail()
	fail()
	line := memberFailed + " [member web check serfHealth old_status passing new_status critical]"
	require.Equal(t, []string{line}, f.lines)

	r.marks.end("web")
	reg.checks["web"].Status = catalog.HealthWarning // a client has written it since
	fail()
	again := memberFailed + " [member web check serfHealth old_status warning new_status critical]"
	require.Equal(t, []string{line, again}, f.lines)
}
