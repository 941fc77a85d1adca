package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/swim"
)

func TestKeysAreSharedOnceNoAgentBindsThemToItsToken(t *testing.T) {
	t.Parallel()
	const own, old = "1.22.0+concord.4:aaaa", "1.22.0+concord.3:bbbb"
	with := func(build string, state swim.State) bool {
		var m swim.Member
		m.Tags, m.State = map[string]string{"build": build}, state
		return allShareKeys([]swim.Member{m}, own)
	}
	require.False(t, with(old, swim.StateAlive))
	require.False(t, with(old, swim.StateDead))
	require.True(t, with(old, swim.StateLeft))
	require.True(t, with("1.22.0+concord.5:cccc", swim.StateAlive))
}
