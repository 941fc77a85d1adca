package subprocess

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTail(t *testing.T) {
	t.Parallel()
	tail := Tail{Max: 5}
	for _, c := range []struct{ written, kept string }{{"abc", "abc"}, {"de", "abcde"}, {"f", "bcdef"}, {"0123456789",
		"56789"}, {"", "56789"}} {
		n, err := tail.Write([]byte(c.written))
		require.NoError(t, err)
		require.Equal(t, len(c.written), n)
		require.Equal(t, c.kept, string(tail.Kept))
	}
	require.Equal(t, 16, tail.Total)
}
