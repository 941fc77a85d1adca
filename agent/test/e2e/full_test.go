//go:build system && linux

package e2e

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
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

// otherProgram returns a file on an agent's disk, and a function that appends to it until the disk is full.
func otherProgram(t *testing.T, p *testcluster.Agent) (other *os.File, fill func()) {
	other, err := os.Create(filepath.Join(p.Dir, "data", "other"))
	require.NoError(t, err)
	t.Cleanup(func() { other.Close() })
	return other, func() {
		_, err := other.Write(make([]byte, 48<<20))
		require.ErrorIs(t, err, syscall.ENOSPC)
	}
}

func TestAnotherProgramFillsTheDisk(t *testing.T) {
	concord := ownMachine(t)
	if concord == "" {
		return
	}
	p := startOnSmallDisks(t, concord, "48m").Servers[0]
	other, fill := otherProgram(t, p)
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
	fill()
	p.Must("PUT", "/v1/agent/check/register", map[string]any{"Name": "larger than the slack", "TTL": "1h",
		"Notes": strings.Repeat("x", 150_000)})
	require.Zero(t, floodDisks(t, p))
	require.NoError(t, other.Truncate(0))
	awaitPut(t, p, "after-the-other-file")
}

// Earlier releases keep no reserve.
func TestAServerWithoutAReserveStartsOnAFullDisk(t *testing.T) {
	concord := ownMachine(t)
	if concord == "" {
		return
	}
	p := startOnSmallDisks(t, concord, "48m").Servers[0]
	other, fill := otherProgram(t, p)
	stores := filepath.Join(p.Dir, "data", "server")
	restart := func() {
		require.NoError(t, os.RemoveAll(stores+".reserve"))
		fill()
		p.Start()
	}
	const segment = "raft/0000000000000001.log"
	for _, unused := range []string{segment, "raft/0000000000000000.spare", "state/0/000900.sst"} {
		p.Stop(syscall.SIGKILL)
		require.NoError(t, other.Truncate(0))
		path := filepath.Join(stores, unused)
		content, _ := os.ReadFile(path) // only the segment exists
		require.NoError(t, os.WriteFile(path, append(content, make([]byte, 512<<10)...), 0o600))
		restart()
		awaitAnswer(t, p, "GET", "/v1/kv/precious?consistent", nil)
	}

	p.Stop(syscall.SIGTERM) // which leaves nothing to free
	restart()
	var advice []string
	testcluster.Eventually(t, "the start fails", func() string {
		if advice = regexp.MustCompile(`free (\d+) MiB on the disk`).FindStringSubmatch(p.Log()); advice == nil || p.Alive() {
			return "an exit with advice"
		}
		return ""
	})
	needed, _ := strconv.ParseInt(advice[1], 10, 64)
	info, err := other.Stat()
	require.NoError(t, err)
	require.NoError(t, other.Truncate(info.Size()-needed<<20))
	p.Start()
	awaitAnswer(t, p, "GET", "/v1/kv/precious", nil)
	requireDiscovery(t, p, "web")
}

// Compactions copy small values, so these need more room beside them than large ones.
func TestSmallValuesFillMostOfASmallDisk(t *testing.T) {
	concord := ownMachine(t)
	if concord == "" {
		return
	}
	p := startOnSmallDisks(t, concord, "48m").Servers[0]
	const size, batch = 4000, 64
	var keys []string
	for len(keys)*size < 27<<20 {
		var ops []any
		for values := []byte(incompressible()); len(ops) < batch; values = values[size:] {
			keys = append(keys, rand.Text())
			ops = append(ops, map[string]any{"KV": map[string]any{"Verb": "set", "Key": keys[len(keys)-1], "Value": values[:size]}})
		}
		awaitAnswer(t, p, "PUT", "/v1/txn", ops)
	}
	floodDisks(t, p)
	for _, key := range keys[:len(keys)/4] { // each file has some of them
		awaitAnswer(t, p, "DELETE", "/v1/kv/"+key, nil)
	}
	awaitPut(t, p, "after-the-deletions")
}
