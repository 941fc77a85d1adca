//go:build system

package torture

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

func TestConsul(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	path := need.Program(t, "consul")
	t.Parallel()
	n, err := onLoopback(1)
	require.NoError(t, err)
	o := options{servers: 1, clients: 2, duration: 400 * time.Millisecond, parent: t.TempDir()}
	r, err := o.torture(program{"consul", path, true}, n, filepath.Join(t.TempDir(), "report.html"))
	require.NoError(t, err)
	require.NoError(t, r.failure())
	require.Equal(t, []string{"partitions (no network namespaces)"}, r.omitted, "its log names the leader")
	require.NotEmpty(t, r.ops)
}

// Each program gets its run and its report, even after one that failed.
func TestSeveralPrograms(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := options{servers: 1, clients: 1, duration: time.Minute, parent: t.TempDir(), html: filepath.Join(dir, "r.html"),
		programs: []string{"false", "false"}, hostile: true}
	programs, _, err := o.findPrograms()
	require.NoError(t, err)
	n, err := onLoopback(1)
	require.NoError(t, err)
	code, err := o.compare(programs, n)
	require.NoError(t, err)
	require.Equal(t, exitCrash, code)
	for _, name := range []string{"r-1-false.html", "r-2-false.html"} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, string(page), "Not done: -hostile")
	}
}
