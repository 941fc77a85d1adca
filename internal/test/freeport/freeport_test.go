package freeport

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFind(t *testing.T) {
	t.Parallel()
	seen := map[int]bool{}
	for range 50 {
		port, err := Find()
		require.NoError(t, err)
		require.False(t, seen[port], "%d was given twice", port)
		require.True(t, first <= port && port < last)
		require.True(t, free(port))
		require.False(t, hold(port), "another process could take %d", port)
		seen[port] = true
	}
}

// Recorded Envoys got unhealthy endpoints. A server on the port of one would make its check pass.
func TestRangeHasNoRecordedPort(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../../agent/test/conformance/recorded/xds/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	port := regexp.MustCompile(`(?:Port"|port"|port_value"|127\.0\.0\.1): ?(\d+)`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range port.FindAllSubmatch(text, -1) {
			n, _ := strconv.Atoi(string(match[1]))
			require.False(t, first <= n && n < last, "%s has port %d", file, n)
		}
	}
}

func TestBegin(t *testing.T) {
	t.Parallel()
	seen := map[int]bool{}
	for pid := range last - first {
		port := begin(pid)
		require.True(t, first <= port && port < last)
		require.False(t, seen[port])
		seen[port] = true
	}
}

// A port is not free while a server has it, whether for TCP or for UDP.
func TestTaken(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.False(t, free(l.Addr().(*net.TCPAddr).Port))
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer p.Close()
	require.False(t, free(p.LocalAddr().(*net.UDPAddr).Port))
}

func TestPassesOverTaken(t *testing.T) {
	taken, err := Find() // any other port may belong to another test
	require.NoError(t, err)
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", taken))
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, given.held[len(given.held)-1].Close())
	given.next = taken
	port, err := Find()
	require.NoError(t, err)
	require.NotEqual(t, taken, port)
}
