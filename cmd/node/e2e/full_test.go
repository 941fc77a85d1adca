//go:build system

package e2e

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// startOnSmallDisks starts a server for each size of a disk. It needs ownMachine.
func startOnSmallDisks(t *testing.T, concord string, sizes ...string) *testcluster.Cluster {
	t.Setenv("CONCORD_TEST_AGENT", concord) // this machine cannot build it
	c := &testcluster.Cluster{}
	for i, size := range sizes {
		p := testcluster.NewAgent(t, fmt.Sprint("server-", i), map[string]any{"server": true, "bootstrap_expect": len(sizes)})
		c.Servers = append(c.Servers, p)
		data := filepath.Join(p.Dir, "data")
		require.NoError(t, os.Mkdir(data, 0o700))
		require.NoError(t, syscall.Mount("tmpfs", data, "tmpfs", 0, "size="+size))
		t.Cleanup(func() { syscall.Unmount(data, syscall.MNT_DETACH) })
		testcluster.AddConfig(p, nil, []string{c.Servers[0].LANAddr()})
		p.Start()
	}
	awaitPut(t, c.Servers[0], "precious")
	awaitVoters(t, c)
	return c
}

func awaitPut(t *testing.T, p *testcluster.Agent, key string) {
	t.Helper()
	awaitAnswer(t, p, "PUT", "/v1/kv/"+key, "value")
}

func awaitAnswer(t *testing.T, p *testcluster.Agent, method, path string, body any) {
	t.Helper()
	testcluster.Eventually(t, method+" "+path, func() string {
		if status, _, out, err := p.Try(method, path, body); status != http.StatusOK {
			return fmt.Sprint(status, string(out), err)
		}
		return ""
	})
}

const floodValue = 400_000

func incompressible() string {
	value := make([]byte, floodValue)
	rand.Read(value)
	return string(value)
}

// floodDisks writes new keys until one is refused, and returns how many bytes were accepted.
func floodDisks(t *testing.T, p *testcluster.Agent) int {
	for n := 0; ; n++ {
		status, _, body, err := p.Try("PUT", fmt.Sprint("/v1/kv/flood/", n), incompressible())
		if require.NoError(t, err); status != http.StatusOK {
			require.Equal(t, http.StatusServiceUnavailable, status, "%s", body)
			require.Contains(t, string(body), "delete keys or other files, or enlarge the disks")
			return n * floodValue
		}
	}
}

// requireDiscovery uses what must work on a full disk.
func requireDiscovery(t *testing.T, p *testcluster.Agent, name string) {
	t.Helper()
	awaitPut(t, p, "precious")
	p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": name})
	awaitAddress(t, p, name+".service.consul.")
	for _, args := range [][]string{{"lock", name, "true"}, {"lock", "-n=2", name + "-shared", "true"}} {
		out, code := p.Run(args...)
		require.Zero(t, code, out)
	}
}

func enlargeDisk(t *testing.T, p *testcluster.Agent) {
	require.NoError(t, syscall.Mount("", filepath.Join(p.Dir, "data"), "", syscall.MS_REMOUNT, "size=200m"))
}

// TestAWriterFillsTheDisks carries out "The disks are full" of the outage guide.
func TestAWriterFillsTheDisks(t *testing.T) {
	concord := ownMachine(t)
	if concord == "" {
		return
	}
	c := startOnSmallDisks(t, concord, "48m", "48m", "48m")
	p := c.Servers[0]
	require.Greater(t, floodDisks(t, p), 34<<20)
	awaitFinding(t, p, "growth-refused")
	requireDiscovery(t, p, "web")
	for range 40 { // they write several times the reserve
		p.Must("PUT", "/v1/kv/flood/0", incompressible())
	}
	for _, args := range [][]string{{"snapshot", "save", filepath.Join(p.Dir, "backup")}, {"kv", "delete", "-recurse", "flood/"}} {
		out, code := p.Run(args...)
		require.Zero(t, code, out)
	}
	awaitPut(t, p, "after-the-deletion")

	require.Greater(t, floodDisks(t, p), 30<<20)
	enlargeDisk(t, c.Servers[0])
	enlargeDisk(t, c.Servers[1])
	awaitPut(t, p, "after-the-enlargement")
	for n := range 40 { // the third server has no room for these
		p.Must("PUT", fmt.Sprint("/v1/kv/more/", n), incompressible())
	}
	last := c.Servers[2]
	awaitAddress(t, last, "web.service.consul.")
	enlargeDisk(t, last)
	p.Stop(syscall.SIGKILL)
	awaitPut(t, last, "with-the-third-server")
}

func TestAnotherProgramFillsTheDisk(t *testing.T) {
	concord := ownMachine(t)
	if concord == "" {
		return
	}
	p := startOnSmallDisks(t, concord, "128m").Servers[0]
	other, err := os.Create(filepath.Join(p.Dir, "data", "other"))
	require.NoError(t, err)
	defer other.Close()
	fill := func() {
		_, err := other.Write(make([]byte, 128<<20))
		require.ErrorIs(t, err, syscall.ENOSPC)
	}
	p.Must("PUT", "/v1/kv/large", incompressible())
	fill()
	for range 5 {
		p.Must("PUT", "/v1/kv/large", incompressible())
	}
	for i, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGTERM} {
		fill()
		requireDiscovery(t, p, fmt.Sprint("running-", i))
		fill()
		if code := p.Stop(signal); signal == syscall.SIGTERM {
			require.NotContains(t, p.Log(), "no space left", "exit code %d", code)
		}
		fill()
		p.Start()
		requireDiscovery(t, p, fmt.Sprint("started-", i))
	}
	require.Zero(t, floodDisks(t, p))
	require.NoError(t, other.Truncate(0))
	awaitPut(t, p, "after-the-other-file")
}
