//go:build system

package command

import (
	"os/exec"
	"strings"
	"testing"

	"concord/internal/text/escape"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

func TestShellWordsSurviveAShell(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash")
	words, script := []string{"shop/", "", "a b", "it's", "$HOME*", "~", "=a", "a\nb\x1b1'\\", "\xff", "größe"}, `printf '%s|'`
	for _, word := range words {
		script += " " + escape.Shell(word)
	}
	require.Equal(t, script, line(script))
	out, err := exec.Command("bash", "-c", script).Output()
	require.NoError(t, err)
	require.Equal(t, strings.Join(words, "|")+"|", string(out))
}
