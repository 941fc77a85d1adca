package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
)

// With a slow disk, several passes read the old status. The log has each change once.
func TestSerfHealthIsLoggedOnce(t *testing.T) {
	t.Parallel()
	f, l := reconciling(Config{})
	r, reg := f.Reconciler, newMemberRecords()
	reg.checks["web"] = serfCheck("web", catalog.HealthPassing, catalog.SerfAliveOutput)
	fail := func() {
		r.marks.forgetDone()
		r.mark(l, reg, r.failure(&catalog.Node{ID: n1.ID, Node: "web", Address: "10.1.0.7"}), memberFailed)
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

// A failed write has changed nothing, so the log must show the change when it does happen.
func TestFailedChangeOfSerfHealthIsRetriedAndLoggedAgain(t *testing.T) {
	t.Parallel()
	s := newScene(swim.StateDead)
	s.tick(s.Reconciler, s.nodes, s.checks, nil, nil)
	s.decide(busy)
	require.Equal(t, s.now+RetryDelay, s.Reconciler.Deadline())

	s.lines = nil
	require.Equal(t, "n1 critical", s.pass())
	line := memberFailed + " [member n1 check serfHealth old_status passing new_status critical]"
	require.Equal(t, []string{line}, s.lines)
}
