package spelling

import (
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func TestKey(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"EnvoyListenerJSON", "envoy_listener_json", "_Envoy__listener_j\u017fon"} {
		require.Equal(t, "envoylistenerjson", Key(key))
	}
	require.Equal(t, "token", Key("to\u212aen"))
}

// Two letters have the same form if and only if libraries take them for the same.
func TestKeyFoldsAsLibrariesDo(t *testing.T) {
	t.Parallel()
	for r := range rune(0x1ffff) {
		letter := string(r)
		if r != '_' && (!strings.EqualFold(letter, Key(letter)) || Key(letter) != Key(string(unicode.SimpleFold(r)))) {
			t.Errorf("%U has the form %+q", r, Key(letter))
		}
	}
}

func TestSameService(t *testing.T) {
	t.Parallel()
	require.True(t, SameService("Team-Café", "team-CAFÉ"))
	require.False(t, SameService("team-secret", "team-\u017fecret"))
	require.False(t, SameService("admin", "adm\u0130n"))
}
