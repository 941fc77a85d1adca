//go:build system

package logging

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

func TestSyslog(t *testing.T) {
	const socket = "/dev/log"
	if _, err := os.Stat(socket); err == nil {
		need.Missing(t, "syslog-socket", "this machine has a syslog")
	}
	w, err := NewSyslog("local3", "consul")
	require.Error(t, err, "nobody is there yet")
	_, err = w.Write([]byte("lost"))
	require.Error(t, err)
	server, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		need.Missing(t, "syslog-socket", "only root may be the syslog: %v", err)
	}
	defer os.Remove(socket)
	defer server.Close()
	_, err = w.Write([]byte("T [WARN]  agent: a\nT [INFO]  agent: b\n"))
	require.NoError(t, err)
	for _, want := range []struct{ priority, text string }{{"<156>", "[WARN]  agent: a"}, {"<158>", "[INFO]  agent: b"}} {
		buf := make([]byte, 1024)
		n, _, err := server.ReadFrom(buf)
		require.NoError(t, err)
		got := string(buf[:n])
		require.True(t, strings.HasPrefix(got, want.priority) && strings.Contains(got, want.text), got)
	}
}
