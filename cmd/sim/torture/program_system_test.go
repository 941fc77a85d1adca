//go:build system

package torture

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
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
