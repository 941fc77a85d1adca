package authority

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// electing has no leader until a time, and from then on an authority that never changes.
type electing struct{ elected time.Time }

func (e electing) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if time.Now().Before(e.elected) {
		return &wire.Response{Code: wire.NoLeader, Err: "No cluster leader"}
	}
	if req.Read.MinIndex > 0 {
		sleep.For(ctx, req.Read.Wait)
	}
	return &wire.Response{Answer: &catalog.Answer{Index: 7, Value: &catalog.Authority{}}}
}

// Until then, the server refuses the certificates that the leader has given to client agents.
func TestAServerLearnsTheAuthoritySoonAfterALateElection(t *testing.T) {
	t.Parallel()
	for _, leaderless := range []time.Duration{4 * time.Second, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			servers := electing{time.Now().Add(leaderless)}
			var learned time.Time
			NewKeeper(Config{Datacenter: "dc1", Log: hclog.NewNullLogger(), Leads: func() bool { return false },
				Changed: func(*catalog.Authority) error {
					learned = time.Now()
					cancel()
					return nil
				}}, servers).Run(ctx)
			assert.WithinDuration(t, servers.elected, learned, retry)
		})
	}
}
