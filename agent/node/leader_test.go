package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// The times of the leader's duties that these tests rely on.
const (
	returnTime, repairDelay                   = 3 * time.Second, 3 * time.Second
	checkInterval, compareInterval, blindWait = time.Minute, 5 * time.Minute, 10 * time.Second
)

// A leader that steps down while it checks a permission does nothing more for the call. The next leader gets it.
func TestProceduresEndWithTheLeadership(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true, InitialManagement: loginRoot} })
	session := catalog.Session{ID: sessionID, Node: "n0", Behavior: catalog.BehaviorRelease, TTL: "10m"}
	create := &wire.Request{Token: catalog.Fingerprint(loginRoot), Command: wire.AppendCommand(nil,
		&catalog.CreateSession{Session: session})}
	c.until("the session is there", func() bool { return c.boss() != nil && c.boss().ask(create).Code == wire.OK })
	h := c.boss()
	term := h.server.term
	for i, p := range []wire.Procedure{&wire.RenewSession{ID: sessionID}, &wire.Login{Proof: &wire.Proof{AuthMethod: "ci"}},
		&wire.RemovePeer{ID: "x"}, &wire.AutopilotHealth{}, &wire.RaftConfiguration{}, &wire.ConfigureAuthority{},
		&wire.TransferLeader{}} {
		for c.event() {
		}
		token := uint64(1000 + i)
		h.OnRequest(token, &wire.Request{Token: catalog.Fingerprint(loginRoot), Procedure: p})
		h.server.onRole(raft.RoleChange{Role: raft.Follower, Term: term})
		for c.event() {
		}
		require.Nil(t, h.answers[token], "%T", p)
		require.Equal(t, 1, h.calls.Len(), "%T is held", p)
		h.server.onRole(raft.RoleChange{Role: raft.Leader, Term: term, Leader: h.cfg.Raft.ID})
		c.until("the leader answers", func() bool { return h.answers[token] != nil || len(h.proofs) > 0 })
	}
}
