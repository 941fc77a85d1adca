package node

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// attentive also keeps the attributes of the lines about the member web.
type attentive struct {
	obedient
	web []string
}

func (w *attentive) Log(_ Level, _, message string, args ...any) {
	if len(args) > 1 && args[1] == "web" {
		w.web = append(w.web, fmt.Sprint(message, " ", args[2:]))
	}
}

// With a slow disk, several passes read the old status. The log has each change once.
func TestSerfHealthIsLoggedOnce(t *testing.T) {
	t.Parallel()
	w := &attentive{}
	n := leader(t, &w.obedient)
	n.env = w
	r, reg := n.server.reconcile, webRegistered()
	fail := func() {
		r.marks.forgetEnded()
		r.mark(leadershipOf(n), reg, r.failure(reg.nodes["web"].ID, "web", "10.1.0.7"), memberFailed)
	}
	fail()
	fail()
	line := memberFailed + " [check serfHealth old_status passing new_status critical]"
	require.Equal(t, []string{line}, w.web)

	r.marks.end("web")
	reg.checks["web"].Status = catalog.HealthWarning // a client has written it since
	fail()
	require.Equal(t, []string{line, memberFailed + " [check serfHealth old_status warning new_status critical]"}, w.web)
}
