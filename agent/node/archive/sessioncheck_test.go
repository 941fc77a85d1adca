package archive

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// A check that follows a session goes on after a restore. Only servers that know such checks may restore it, and an
// archive without them needs no such servers.
func TestSessionChecksMove(t *testing.T) {
	t.Parallel()
	const session = "aaaaaaaa-1111-1111-1111-111111111111"
	follower := &catalog.HealthCheck{CheckID: "c", Type: "session",
		Definition: catalog.CheckDefinition{Probe: &catalog.Probe{SessionName: "s"}}}
	for _, check := range []*catalog.HealthCheck{nil, follower} {
		from, to := newCluster(t), newCluster(t)
		from.do(&catalog.Register{Node: "n", Address: "192.0.2.1", Check: check})
		from.do(&catalog.CreateSession{Session: catalog.Session{ID: session, Name: "s", Node: "n",
			Behavior: catalog.BehaviorRelease}})
		saved := save(t, from, "")
		needs := map[uint8]bool{}
		to.fail = func(r *wire.Request) *wire.Response {
			if wire.IsRestore(r.Command) {
				needs[wire.CommandKind(r.Command)] = true
			}
			return nil
		}
		done, err := restoreFrom(context.Background(), to, bytes.NewReader(saved), "")
		require.NoError(t, err)
		require.Empty(t, done.Missing)
		require.Len(t, needs, 1)
		require.Equal(t, check != nil, needs[catalog.Needs(follower)])
		if check == nil {
			continue
		}
		states := func() (all []string) {
			for _, c := range read[[]*catalog.HealthCheck](t, to, &catalog.NodeChecksQuery{Node: "n"}) {
				all = append(all, fmt.Sprint(c.Status, " ", c.Output, " ", c.Definition.SessionName))
			}
			return all
		}
		require.Equal(t, []string{"passing Session '" + session + "' in force s"}, states())
		to.do(&catalog.DestroySession{ID: session})
		require.Equal(t, []string{"critical Session '" + session + "' is invalid s"}, states())
		record := recordsOf(t, bytes.NewReader(saved))[kindRegister][1]
		value, err := record.Decode()
		require.NoError(t, err)
		definition := value.(map[string]any)["Check"].(map[string]any)["Definition"].(map[string]any)
		require.Equal(t, "s", definition["SessionName"], "as Consul reads it")
	}
}
