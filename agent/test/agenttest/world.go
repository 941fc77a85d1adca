// Package agenttest runs whole agents in virtual time: real configuration, transport, Raft, gossip, files and APIs, on
// a network in memory (agent/test/memnet) inside a bubble of testing/synctest. time.Sleep(time.Hour) takes a few seconds.
//
//	agenttest.Run(t, func(w *agenttest.World) {
//		c := w.Cluster(agenttest.Spec{Servers: 3, Clients: 1})
//		w.Net.Cut(c.Leader().Host, nil)
//		w.Within(10*time.Second, "a write", func() bool { return c.Clients[0].Try("PUT", "/v1/kv/k", "v").OK() })
//	})
//
// Runs are not deterministic, so assert only bounds that always hold. Time passes only while all goroutines wait for
// channels, timers or this network. So child processes and real sockets do not fit: no script checks, unix sockets,
// sidecars or Consul's own agents. A test hangs if a goroutine waits for a mutex whose holder waits for time. Metrics
// are shared by all agents of the process.
package agenttest

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/shirou/gopsutil/v4/disk"
	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
	"concord/internal/ca"
)

// World is a network with agents. It can be passed wherever a testing.TB is asked for.
type World struct {
	*testing.T
	Net *memnet.Network

	dir       string
	agents    []*Agent
	addresses int
	authority *ca.Authority // nil until a cluster uses TLS
	log       journal

	mu   sync.Mutex
	uses []*use
}

// Run runs a test in a new bubble. Then it stops all agents, and fails if a goroutine is left. A test that fails prints
// the end of the agents' logs.
func Run(t *testing.T, test func(w *World)) {
	t.Helper()
	RunSeed(t, 1, test)
}

// RunSeed is Run with the seed that decides which packets are lost.
func RunSeed(t *testing.T, seed uint64, test func(w *World)) {
	t.Helper()
	dir := tempDir(t)
	defer os.RemoveAll(dir)
	synctest.Test(t, func(t *testing.T) {
		w := &World{T: t, Net: memnet.New(seed), dir: dir}
		t.Cleanup(w.close)
		test(w)
	})
}

// RunWithFailingStores is Run without the check for goroutines that are left. A store whose disk has failed parks
// those of Pebble until the process ends.
func RunWithFailingStores(t *testing.T, test func(w *World)) {
	t.Helper()
	defer func() {
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
	}()
	Run(t, test)
}

// tempDir prefers a file system in memory, since virtual time stands still during each fsync.
func tempDir(t *testing.T) string {
	if roomy("/dev/shm") {
		if dir, err := os.MkdirTemp("/dev/shm", "agenttest"); err == nil {
			return dir
		}
	}
	return t.TempDir()
}

func (w *World) close() {
	w.log.failOnPanic(w.T)
	if w.Failed() {
		w.log.report(w.T)
	}
	for _, a := range w.agents {
		a.Stop()
		a.HTTP.CloseIdleConnections()
	}
	time.Sleep(5 * time.Minute) // for goroutines that end with a timeout; synctest reports all others
}

// NewIP returns an address that no host has had.
func (w *World) NewIP() netip.Addr {
	w.addresses++
	return netip.AddrFrom4([4]byte{10, 0, byte(w.addresses >> 8), byte(w.addresses)})
}

// Within waits until a condition holds, and returns how long that took. The test fails if it takes longer than limit.
func (w *World) Within(limit time.Duration, what string, holds func() bool) time.Duration {
	w.Helper()
	begun := time.Now()
	for !holds() {
		require.LessOrEqual(w, time.Since(begun), limit, "still waiting for %s", what)
		time.Sleep(max(50*time.Millisecond, time.Since(begun)/50))
	}
	require.LessOrEqual(w, time.Since(begun), limit, "waited too long for %s", what)
	return time.Since(begun)
}

// Note adds a line of the test to the agents' logs.
func (w *World) Note(text string) {
	w.log.add("test", time.Now().UTC().Format("2006-01-02T15:04:05.000Z ")+text+"\n")
}

// roomy tells whether a folder has room for the data of several clusters. In a container /dev/shm may have only 64 MB.
func roomy(dir string) bool {
	use, err := disk.Usage(dir)
	return err == nil && use.Free > 2<<30
}
