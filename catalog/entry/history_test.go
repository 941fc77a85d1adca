package entry

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Earlier releases have stored such entries, so they stay valid.
func TestNearMissesOfExclusionsStayValid(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{"secrets/*": "no pattern", "*/password": "no pattern",
		"apps/+/db": "no pattern", "^secrets/": "no pattern", "secrets/.*": "no pattern", "{a}/": "no pattern",
		"vault/,secrets/": "no list", "vault/ secrets/": "no list", " secrets/": "Spaces", `"secrets/"`: "quotes",
		"secrets/": "", "c++/": "", "my keys/": "", "": ""} {
		e := &History{Head: Head{Kind: KindHistory}, ExcludePrefixes: []string{"vault/", prefix}}
		require.NoError(t, Finish(e))
		got := strings.Join(ExclusionMistakes(e.ExcludePrefixes), " ")
		require.Contains(t, got, want, prefix)
		require.Equal(t, want == "", got == "", prefix)
	}
}
