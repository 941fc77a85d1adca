package tempfile

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNothingIsLeftAfterClose(t *testing.T) {
	t.Parallel()
	f, err := Create(t.TempDir(), "secret-*")
	require.NoError(t, err)
	_, err = f.WriteString("token")
	require.NoError(t, err)
	text, err := io.ReadAll(io.NewSectionReader(f, 0, 100))
	require.NoError(t, err)
	require.Equal(t, "token", string(text))
	require.NoError(t, f.Close())
	require.NoFileExists(t, f.Name())
}
