//go:build system && linux

package e2e

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// An agent that leaves while it tries to join does not say that it will try again.
func TestLeaveWhileJoining(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	p := testcluster.NewAgent(t, "solo", nil)
	p.Args = append(p.Args, "-retry-join="+silent.Addr().String())
	p.Start()
	go func() {
		<-p.Exited
		silent.Close()
	}()
	c, err := silent.Accept()
	require.NoError(t, err, "the agent must have asked")
	defer c.Close()
	require.Zero(t, p.Stop(syscall.SIGINT))
	require.NotContains(t, p.Log(), "will retry")
}
