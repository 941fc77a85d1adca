package httpapi

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// When there are too many connections, the one goes whose client has been late for longest.
func TestMostSilent(t *testing.T) {
	t.Parallel()
	all := map[*conn]struct{}{}
	since := func(late time.Duration) *conn {
		c := &conn{}
		c.lateSince.Store(int64(clock() - late))
		all[c] = struct{}{}
		return c
	}
	all[&conn{}] = struct{}{} // the server has to act
	since(time.Minute)
	longest := since(time.Hour)
	require.Same(t, longest, mostSilent(maps.Keys(all), 0))
	require.Nil(t, mostSilent(maps.Keys(all), 90*time.Minute))
}
