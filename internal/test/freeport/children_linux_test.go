//go:build system

package freeport

import (
	"net"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/sys/loopback"
)

// A child that is forked during the probe has a copy of its socket until exec.
func TestPortsAreFreeWhileChildrenStart(t *testing.T) {
	var done atomic.Bool
	var starters sync.WaitGroup
	defer starters.Wait()
	defer done.Store(true)
	for range 4 {
		starters.Go(func() {
			for !done.Load() {
				assert.NoError(t, exec.Command("sh", "-c", ":").Run())
			}
		})
	}
	for range 300 {
		port, err := Find()
		require.NoError(t, err)
		l, err := net.Listen("tcp", net.JoinHostPort(loopback.Usual(), strconv.Itoa(port)))
		require.NoError(t, err)
		defer l.Close()
	}
}
