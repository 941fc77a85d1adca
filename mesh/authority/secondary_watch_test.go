package authority

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The primary tells of a rotation once, and the read that follows on that signal fails.
func TestASecondaryRetriesARotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first := newCluster(t, Config{Datacenter: "dc1"}, nil)
		second := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1"}, first)
		second.roots(t)
		time.Sleep(5 * time.Second)
		setDown := func(down bool) {
			second.mu.Lock()
			defer second.mu.Unlock()
			second.down = down
		}
		setDown(true)
		require.NoError(t, first.configure(t, `{"PrivateKeyBits": 384}`))
		synctest.Wait()
		setDown(false)
		time.Sleep(5 * time.Second)
		require.Equal(t, activeOf(first.roots(t)).ID, activeOf(second.roots(t)).ID)
	})
}
