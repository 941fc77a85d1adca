package program

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
)

// Completion is set up in the files below $HOME, once, and goes without a trace.
func TestCompletion(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", "")
	ui := new(clitest.UI)
	require.Equal(t, 1, completion(ui, "-autocomplete-install"))
	require.Contains(t, ui.Stderr(), home)

	rc, zsh := filepath.Join(home, ".bashrc"), filepath.Join(home, ".zshrc")
	require.NoError(t, os.WriteFile(rc, []byte("a=1"), 0o600))
	require.NoError(t, os.WriteFile(zsh, nil, 0o600))
	require.NoError(t, os.MkdirAll(filepath.Join(home, ".config/fish"), 0o700))
	for range 2 {
		require.Zero(t, completion(ui, "-autocomplete-install"))
		text, err := os.ReadFile(rc)
		require.NoError(t, err)
		require.Regexp(t, `^a=1\ncomplete -C \S+ \S+\n$`, string(text))
	}
	require.Contains(t, ui.Stdout(), "Changed "+rc)
	require.Contains(t, ui.Stdout(), rc+" is already up to date")
	fish, err := filepath.Glob(filepath.Join(home, ".config/fish/completions/*.fish"))
	require.NoError(t, err)
	require.Len(t, fish, 1)

	require.Zero(t, completion(ui, "--autocomplete-uninstall"))
	text, err := os.ReadFile(rc)
	require.NoError(t, err)
	require.Equal(t, "a=1\n", string(text))
	require.NoFileExists(t, fish[0])
}
