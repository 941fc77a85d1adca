package archive

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStagesEndTogether(t *testing.T) {
	t.Parallel()
	ended := false
	endless := func(pass func(int) error) (err error) {
		for i := 0; err == nil; i++ {
			err = pass(i)
		}
		ended = true
		return err
	}
	require.ErrorIs(t, overlap(endless, func(int) error { return io.ErrShortWrite }), io.ErrShortWrite)
	require.True(t, ended)

	ended = false
	require.PanicsWithValue(t, "use", func() { overlap(endless, func(int) error { panic("use") }) })
	require.True(t, ended)

	var used []int
	use := func(i int) error { used = append(used, i); return nil }
	require.ErrorIs(t, overlap(func(pass func(int) error) error { pass(1); pass(2); return io.EOF }, use), io.EOF)
	require.Equal(t, []int{1, 2}, used)
	require.PanicsWithValue(t, "produce", func() { overlap(func(func(int) error) error { panic("produce") }, use) })
}
