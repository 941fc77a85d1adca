package checksum

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestEveryFlippedBitIsSeen flips each bit of a file, including those of its last line.
func TestEveryFlippedBitIsSeen(t *testing.T) {
	t.Parallel()
	for _, data := range []string{"", "42", "{\"status\":\"passing\"}\n", string(Append(nil))} {
		file := Append([]byte(data))
		got, err := Open(file)
		require.NoError(t, err)
		require.Equal(t, data, string(got))
		for i := range 8 * len(file) {
			damaged := slices.Clone(file)
			damaged[i/8] ^= 1 << (i % 8)
			_, err := Open(damaged)
			require.ErrorIs(t, err, ErrDamaged, "bit %d of %q", i, file)
		}
	}
}

// Files of a later release are not taken for damaged ones.
func TestNewerForm(t *testing.T) {
	t.Parallel()
	data := []byte("{}")
	for version := uint32(2); version <= versions; version++ {
		l := line(data, version)
		_, err := Open(append(data, l[:]...))
		require.ErrorIs(t, err, ErrNewer)
	}
}

// TestFilesWithoutAChecksum are those of earlier releases.
func TestFilesWithoutAChecksum(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"", "7\n", "[\n  \"key\"\n]\n", "127.0.0.1:8301\n127.0.0.2:8301\n127.0.0.3:8301\n"} {
		got, err := Open([]byte(file))
		require.NoError(t, err)
		require.Equal(t, file, string(got))
	}
}
