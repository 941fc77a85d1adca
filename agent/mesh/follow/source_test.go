package follow

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/wire"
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

func TestValueReturnsWithItsPermission(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		reads, seen := 0, []any(nil)
		s := source{ask: func(_ context.Context, after uint64) (any, uint64, error) {
			if reads++; reads == 2 {
				return nil, 0, &authority.Refusal{Response: &wire.Response{Code: wire.Denied}}
			}
			if after > 0 { // The value never changes.
				<-ctx.Done()
			}
			return "defaults", 7, nil
		}}
		s.follow(ctx, func() { seen = append(seen, s.value) })
		require.Equal(t, []any{"defaults", nil, "defaults"}, seen)
	})
}
