package duty

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// Changes of a table with many timeouts lead to few scans of it.
func TestScansAreRare(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{})
	e := f.Sessions
	e.changed()
	require.Equal(t, never, e.scanAt, "only a leader scans")
	e.Lead(l)
	e.scanAt, e.scanned = never, f.now
	for i := range 1000 {
		e.timers[fmt.Sprint(i)] = nil
	}
	e.changed()
	require.Equal(t, f.now+scanPause+1000*scanPauseEach, e.scanAt)
	e.scanAt, e.scanned = never, 0
	e.changed()
	require.Equal(t, f.now, e.scanAt, "the last scan was long ago")
}
