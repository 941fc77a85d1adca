//go:build system

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
	lin "concord/linearizability"
	"concord/replica"
	"concord/store/files"
	"concord/store/raftlog/wal"
)

const (
	// concord3 is the last release whose clusters have no name.
	concord3 = "86bf591a"
	// present is the program of a process of this checkout.
	present = ""
)

// released builds this example as a release has it, and keeps the program for later runs.
func released(t *testing.T, release string) string {
	commit := need.Commit(t, release)
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	program := filepath.Join(cache, "concord-releases", "kv-"+commit)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	fresh := fmt.Sprint(program, ".", os.Getpid())
	build := exec.Command("sh", "-c", `git archive "$1" | tar x -C "$2" && cd "$2" && "$3" build -o "$4" ./examples/kv`,
		"sh", commit, t.TempDir(), need.Go(t), fresh)
	build.Dir = filepath.Join("..", "..")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, os.Rename(fresh, program))
	return program
}

// cluster has its servers in the order of their addresses, so the first is the founder.
type cluster []*process

func newCluster(t *testing.T, programs ...string) (c cluster) {
	for range programs {
		c = append(c, newProcess(t))
	}
	slices.SortFunc(c, func(a, b *process) int { return strings.Compare(a.raft, b.raft) })
	for i, p := range c {
		p.program = programs[i]
	}
	return c
}

func (c cluster) peers() (all []string) {
	for _, p := range c {
		all = append(all, p.raft)
	}
	return slices.Sorted(slices.Values(all))
}

// form starts the servers that do not run yet, and gives the cluster a value of the key "own".
func (c cluster) form(t *testing.T, own string) cluster {
	for _, p := range c {
		if p.cmd == nil {
			p.start(c.peers()...)
		}
	}
	c.put(t, "kv/own", own)
	c.requireOwn(t, own)
	return c
}

func (c cluster) put(t *testing.T, path, value string) {
	t.Helper()
	_, status, body := answer(t, c, http.MethodPut, path, value)
	require.Equal(t, http.StatusOK, status, body)
}

// requireOwn waits until each server has the value, and knows exactly these voters.
func (c cluster) requireOwn(t *testing.T, own string) {
	t.Helper()
	for _, p := range c {
		_, _, value := answer(t, cluster{p}, http.MethodGet, "kv/own", "")
		require.Equal(t, own, value, "at %s", p.raft)
		eventually(t, "all are voters", func() bool { return slices.Equal(p.status().Voters, c.peers()) })
	}
}

func (p *process) status() (st replica.Status) {
	_, body := p.do(http.MethodGet, "servers", "")
	_ = json.Unmarshal([]byte(body), &st) // it stays empty without a response
	return st
}

// restart kills a server, and starts a program on its folder.
func (c cluster) restart(p *process, program string) {
	p.kill()
	p.program = program
	p.start(c.peers()...)
}

// TestMixedReleases runs servers of concord.3 beside present ones.
func TestMixedReleases(t *testing.T) {
	t.Parallel()
	old := released(t, concord3)
	var cases sync.WaitGroup // they mostly wait for timeouts, so -parallel need not limit them
	defer cases.Wait()
	run := func(name string, f func(*testing.T)) { cases.Go(func() { t.Run(name, f) }) }
	run("rolling upgrade", func(t *testing.T) { upgradeUnderWrites(t, old) })
	run("rollback", func(t *testing.T) { rollBack(t, old) })
	for name, programs := range map[string][2]string{"old": {old, present}, "present": {present, old}} {
		one, other := programs[0], programs[1]
		run(name+" founder", func(t *testing.T) { newCluster(t, one, other, other).form(t, "1") })
		run(name+" leader", func(t *testing.T) { joinAndLoseADisk(t, one, other) })
		for i, taker := range []string{"founder", "peer"} {
			run("another cluster's "+taker+" reuses an address of "+name+" servers", func(t *testing.T) {
				reuseAnAddress(t, one, other, i)
			})
		}
	}
}

func upgradeUnderWrites(t *testing.T, old string) {
	c := newCluster(t, old, old, old).form(t, "1")
	var history lin.History
	var writes atomic.Int64
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	began := time.Now()
	for client := range 2 {
		clients.Go(func() { use(ctx, c, client, began, &history, &writes) })
	}
	for _, p := range c {
		c.put(t, "leader/"+c[1].raft, "") // so each release leads the other
		c.restart(p, present)
		c.requireOwn(t, "1")
		before := writes.Load()
		eventually(t, "writes continue", func() bool { return writes.Load() >= before+20 })
	}
	stop()
	clients.Wait()
	require.NoError(t, lin.BlackBox(history.Ops(), 100, time.Minute))
}

// After 16 MiB of log, a present server has saved a commit index, which concord.3 does not know.
func rollBack(t *testing.T, old string) {
	c := newCluster(t, present, present, present).form(t, "1")
	p, large := c[2], strings.Repeat("x", maxValue)
	for range 20 {
		cluster{p}.put(t, "kv/large", large)
	}
	p.kill()
	log, err := wal.Open(files.OS, filepath.Join(p.dir, "log"))
	require.NoError(t, err)
	require.Contains(t, log.Promise(), "Committed")
	require.NoError(t, log.Close())
	for _, program := range []string{old, present} {
		c.restart(p, program)
		c.put(t, "leader/"+p.raft, "")
		cluster{p}.put(t, "kv/own", "of "+program)
		c.requireOwn(t, "of "+program)
		_, _, value := answer(t, cluster{p}, http.MethodGet, "kv/large", "")
		require.True(t, value == large, "it has %d bytes", len(value))
	}
}

func joinAndLoseADisk(t *testing.T, first, joiner string) {
	c := newCluster(t, first, first, joiner)
	c[:2].form(t, "1")
	p, ids := c[2], map[string]bool{}
	for range 2 {
		p.kill()
		p.dir = t.TempDir()
		p.start(c[:2].peers()...)
		c.requireOwn(t, "1")
		st := p.status()
		require.Contains(t, c[:2].peers(), st.Leader)
		ids[string(st.Raft.ID)] = true
	}
	require.Len(t, ids, 2)
}

// reuseAnAddress gives the address of a dead member to the founder of another cluster, or to a later peer.
func reuseAnAddress(t *testing.T, earlier, later string, taker int) {
	all := newCluster(t, later, later, later, earlier, earlier)
	second, p := all[:3], all[taker]
	dead := newProcess(t)
	dead.raft, dead.program = p.raft, earlier
	first := cluster{all[3], all[4], dead}.form(t, "first")
	survivors := first[:2]
	survivors.put(t, "leader/"+first[0].raft, "")
	members := first[0].status().Raft.Config
	dead.kill()

	// The server warns after five election timeouts alone, in which the first cluster's leader sends to it.
	var log watchedLog
	p.cmd = p.command(t.Context(), second.peers()...)
	p.cmd.Stderr = &log
	require.NoError(t, p.cmd.Start())
	eventually(t, "it stays out of the first cluster", func() bool { return log.has("is in no cluster yet") })
	if later != present && taker == 0 {
		// A founder of concord.3 forms no cluster once another has sent to it. So that one has to stop sending.
		require.Equal(t, members, first[0].status().Raft.Config)
		_, status, body := answer(t, first[:1], http.MethodDelete, "servers/"+dead.raft, "")
		require.Equal(t, http.StatusOK, status, body)
		members = first[0].status().Raft.Config
		p.kill()
	}
	second.form(t, "second")
	survivors.put(t, "kv/other", "")
	for _, s := range survivors {
		_, _, value := answer(t, cluster{s}, http.MethodGet, "kv/own", "")
		require.Equal(t, "first", value)
		require.Equal(t, members, s.status().Raft.Config)
	}
	_, status, _ := answer(t, cluster{p}, http.MethodGet, "kv/other", "")
	require.Equal(t, http.StatusNotFound, status)
}

// watchedLog is what a running process has written.
type watchedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *watchedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *watchedLog) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}
