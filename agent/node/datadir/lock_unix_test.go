//go:build unix

package datadir

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A child process has a copy of each descriptor between its fork and its exec.
func TestCloseUnlocksDespiteACopiedDescriptor(t *testing.T) {
	t.Parallel()
	d, err := Open(t.TempDir())
	require.NoError(t, err)
	copied, err := syscall.Dup(int(d.lock.Fd()))
	require.NoError(t, err)
	defer syscall.Close(copied)
	require.NoError(t, d.Close())
	d, err = Open(d.Path())
	require.NoError(t, err)
	require.NoError(t, d.Close())
}
