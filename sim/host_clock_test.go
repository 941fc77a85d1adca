package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A write that names the clock of a server's earlier life has a deadline decades ago. That is due at once.
func TestADeadlineLongAgoIsDue(t *testing.T) {
	t.Parallel()
	c := clock{world: 20 * time.Second, local: 2 * time.Second, rate: 1000}
	for ago := time.Hour; ago < 200*365*24*time.Hour; ago += ago / 3 {
		require.Less(t, c.when(-ago), c.world, "%v ago", ago)
	}
}
