//go:build system

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

func TestACallOfUnixFailsOnlyForWindows(t *testing.T) {
	t.Parallel()
	need.Go(t)
	module := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":    "module planted\n",
		"p.go":      "package p\nimport \"syscall\"\nfunc kill() { syscall.Kill(1, 0) }\n",
		"p_test.go": "//go:build system\n\npackage p\nimport \"syscall\"\nfunc dup() { syscall.Dup(1) }\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(module, name), []byte(text), 0o600))
	}
	c := newChecker(module)
	require.NoError(t, c.check("darwin/arm64"))
	err := c.check("windows/amd64")
	require.ErrorContains(t, err, "undefined: syscall.Kill")
	require.ErrorContains(t, err, "undefined: syscall.Dup")
}
