package decide

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

func TestTimeouts(t *testing.T) {
	t.Parallel()
	short, long := &entry.ChainResolver{RequestTimeout: time.Second}, &entry.ChainResolver{RequestTimeout: time.Hour}
	require.Equal(t, Timeouts{Request: time.Hour}, RouteTimeouts(nil, long, short))
	require.Equal(t, Timeouts{time.Second, 7}, RouteTimeouts(&entry.RouteDestination{IdleTimeout: 7}, short))
	require.Equal(t, Timeouts{-1, -2}, RouteTimeouts(&entry.RouteDestination{RequestTimeout: -1, IdleTimeout: -2}, long))
	require.Zero(t, LocalTimeouts(nil, nil))
	require.Equal(t, Timeouts{NoTimeout, NoTimeout}, LocalTimeouts(new(0), new(-5)))
	require.Equal(t, Timeouts{Idle: time.Second}, LocalTimeouts(nil, new(1000)))
}
