package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/wire"
)

// The servers of earlier releases would apply this transaction, so it must not get into the log.
func TestNobodyDeletesACheckByNamingAnAbsentService(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, InitialManagement: loginRoot}
	})
	leader := c.boss()
	c.until("the leader has its check", func() bool { return len(c.passing()) == 1 })
	for _, id := range []string{catalog.SerfCheckID, "not-yet"} {
		before := leader.server.applied
		resp := leader.ask(&wire.Request{Token: catalog.Fingerprint(""), Command: wire.AppendCommand(nil,
			&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnDelete,
				Check: &catalog.HealthCheck{Node: leader.cfg.Name, CheckID: id, ServiceID: "absent"}}}})})
		require.True(t, resp.Result.IsDenial(), id)
		require.Equal(t, before, leader.server.applied)
	}
}
