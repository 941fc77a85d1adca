package authority

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The outages end at different points of the secondary's longest back-off.
func TestSecondaryFollowsARotationSoonAfterAnOutage(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{120 * time.Second, 130 * time.Second, 140 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			primary := newCluster(t, Config{Datacenter: "dc1"}, nil)
			secondary := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1"}, primary)
			secondary.roots(t)
			setDown := func(down bool) {
				primary.mu.Lock()
				defer primary.mu.Unlock()
				primary.down = down
			}
			setDown(true)
			time.Sleep(outage)
			setDown(false)
			require.NoError(t, primary.configure(t, `{"PrivateKeyBits": 384}`))
			time.Sleep(5 * time.Second)
			require.Equal(t, activeOf(primary.roots(t)).ID, activeOf(secondary.roots(t)).ID, outage)
		})
	}
}
