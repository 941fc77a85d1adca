package follow

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/mesh/authority"
	"concord/wire"
)

func TestOnlyRefusalsLeadToLongPauses(t *testing.T) {
	t.Parallel()
	for code, long := range map[wire.Code]bool{wire.NoLeader: false, wire.Failed: false, wire.Denied: true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			last, longest := time.Now(), time.Duration(0)
			s := source{ask: func(context.Context, uint64) (any, uint64, error) {
				longest, last = max(longest, time.Since(last)), time.Now()
				return nil, 0, &authority.Refusal{Response: &wire.Response{Code: code}}
			}}
			s.follow(ctx, func() {})
			require.Equal(t, long, longest > 7*time.Second, code)
		})
	}
}
