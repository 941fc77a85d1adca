package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

func TestARefusedRenewalRenewsNothing(t *testing.T) {
	t.Parallel()
	const ttl = 10 * time.Second
	for _, cached := range []bool{true, false} {
		for _, token := range []string{"", "unknown"} {
			c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true} })
			leader, id := c.boss(), numberedID(1)
			create := &catalog.CreateSession{Session: catalog.Session{ID: id, Node: leader.cfg.Name, TTL: ttl.String(),
				Behavior: catalog.BehaviorRelease}}
			req := &wire.Request{Trusted: true, Command: wire.AppendCommand(nil, create)}
			require.True(t, leader.ask(req).Result.OK)
			c.until("it is cached", func() bool { return leader.server.led.Sessions.Cached(id) != nil })
			for end := c.now + 3*ttl; ; c.pass(time.Second) {
				if !cached {
					leader.server.noteTopics([]catalog.Topic{{Kind: catalog.TopicSession, Name: id}})
				}
				resp := leader.ask(&wire.Request{Token: token, Procedure: &wire.RenewSession{ID: id}})
				if resp.Code != wire.Denied {
					require.Empty(t, resp.Answer.Value)
					break
				}
				require.Less(t, c.now, end, "cached: %v, token %q", cached, token)
			}
		}
	}
}
