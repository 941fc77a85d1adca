package httpapi

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestReadUpTo(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, 511, 512, promised, promised + 1, 3 * promised} {
		text := strings.Repeat("x", size)
		for _, said := range []int64{-1, int64(size)} {
			for _, wrap := range []func(io.Reader) io.Reader{iotest.HalfReader, iotest.DataErrReader} {
				for _, limit := range []int{size/2 + 1, size + 1} {
					got, _, err := readUpTo(nil, wrap(strings.NewReader(text)), said, int64(limit))
					require.NoError(t, err)
					require.Equal(t, text[:min(size, limit)], string(got))
				}
			}
		}
	}
	_, _, err := readUpTo(nil, io.MultiReader(strings.NewReader("x"), iotest.ErrReader(io.ErrUnexpectedEOF)), 2, 3)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
