//go:build system && linux

package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// A server may open few files only. Strangers at many addresses hold all the connections that they get. Still the
// server takes writes, and lives.
func TestManySilentConnections(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "solo", map[string]any{"server": true, "bootstrap_expect": 1, "datacenter": "dc1"})
	p.MaxFiles = 512
	p.Start()
	p.WaitForLeader()
	logs(t, p, "the open file limit is low")
	client := &http.Client{Timeout: testcluster.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	written := 0
	write := func() int {
		url := fmt.Sprintf("http://%s:%d/v1/kv/large/%d", p.Host, p.HTTP, written)
		r, err := http.NewRequest("PUT", url, strings.NewReader(strings.Repeat("x", 500_000)))
		require.NoError(t, err)
		resp, err := client.Do(r)
		require.NoError(t, err, "the server has to live")
		defer resp.Body.Close()
		return resp.StatusCode
	}
	for i := range 1500 { // three times as many as there are descriptors
		from := &net.TCPAddr{IP: net.IPv4(127, 0, 22, byte(1+i%150))}
		for _, port := range []int{p.HTTP, p.RPC, p.LAN, p.WAN, p.DNS} {
			d := net.Dialer{LocalAddr: from, Timeout: time.Second}
			if c, err := d.Dial("tcp", net.JoinHostPort(p.Host, strconv.Itoa(port))); err == nil {
				defer c.Close()
			}
		}
		if i%15 == 0 {
			require.Equal(t, http.StatusOK, write())
			written++
		}
	}
	require.Len(t, testcluster.Get[[]string](p, "/v1/kv/large/?keys"), written)
	require.NotContains(t, p.Log(), "too many open files")
}
