package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBothAgentsWarnOfACollidingName(t *testing.T) {
	t.Parallel()
	for name, collides := range map[string]bool{"services": true, "server": true, "secure": true, "server.damaged.7": true,
		"a": false, "server1": false} {
		outer := filepath.Dir(file(t, "agent.lock", ""))
		inner := filepath.Join(outer, name)
		require.NoError(t, os.Mkdir(inner, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(inner, "agent.lock"), nil, 0o600))
		for _, dir := range []string{outer, inner} {
			_, warnings, _ := Load([]string{"-bind=127.0.0.1", "-data-dir", dir}) // the warning also explains an error
			require.Equal(t, collides, strings.Contains(strings.Join(warnings, "\n"), inner+" collides"), dir)
		}
	}
}
