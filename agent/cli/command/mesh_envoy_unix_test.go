//go:build unix

package command

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// On macOS, Envoy reads on from the offset of the descriptor that it inherits.
func TestEnvoyReadsItsBootstrapFromTheStart(t *testing.T) {
	t.Parallel()
	file, err := namelessFile([]byte("{}"))
	require.NoError(t, err)
	defer file.Close()
	require.NoFileExists(t, file.Name())
	content, err := io.ReadAll(file)
	require.NoError(t, err)
	require.Equal(t, "{}", string(content))
}
