package replica

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/protocol"
	"concord/protocol/runner"
	"concord/store/files"
)

// hookedCounter can be slow, and its snapshots can fail.
type hookedCounter struct {
	counter
	delay    atomic.Int64
	write    func(n int, w io.Writer) error
	taken    []int
	released atomic.Int64
}

func (c *cluster) hook(name string) *hookedCounter {
	h := &hookedCounter{}
	c.machines[name], c.counters[name] = h, &h.counter
	return h
}

func (h *hookedCounter) Apply(index uint64, command []byte) []byte {
	pass(time.Duration(h.delay.Load()))
	return h.counter.Apply(index, command)
}

func (h *hookedCounter) Snapshot() io.WriterTo {
	h.taken = append(h.taken, h.n)
	return hookedSnapshot{h, h.n, h.counter.Snapshot()}
}

type hookedSnapshot struct {
	h     *hookedCounter
	n     int
	state io.WriterTo
}

func (s hookedSnapshot) ReleaseView() { s.h.released.Add(1) }

func (s hookedSnapshot) WriteTo(w io.Writer) (n int64, err error) {
	if n, err = s.state.WriteTo(w); err == nil && s.h.write != nil && s.n > 0 {
		err = s.h.write(s.n, w)
	}
	return n, err
}

// startInspected starts a server on any file system, and returns its event loop. Look at that only after its stop.
func (c *cluster) startInspected(name string, disk func(files.FS) files.FS) (s *server) {
	cfg := c.config(name, abc...)
	r, err := runner.Start(runner.Config{Dir: cfg.Dir, Transport: cfg.Transport, Peers: abc, Log: cfg.Log},
		func(env *protocol.Env) (protocol.Node, error) {
			if disk != nil {
				env.Files = disk(env.Files)
			}
			node, err := cfg.Protocol()(env)
			s, _ = node.(*server)
			return node, err
		})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, r.Close()) })
	c.servers[name] = &Replica{server: r, runner: r}
	return s
}

// lead makes a server the leader, and returns when it has applied all committed commands. Only a read waits for that:
// after a restart, Transfer and Status may return before the replay has ended.
func (c *cluster) lead(name string) (term uint64) {
	require.NoError(c.t, c.servers[name].Transfer(c.ctx(), name))
	require.NoError(c.t, c.servers[name].Read(c.ctx(), func() {}))
	c.requireCount(int(c.status(name).Commands), name)
	return c.status(name).Raft.Term
}

func TestFailedSnapshotsAreRetried(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var failing atomic.Bool
		failing.Store(true)
		var hooks []*hookedCounter
		for _, name := range abc {
			h := c.hook(name)
			h.write = func(int, io.Writer) error {
				if failing.Load() {
					return errors.New("the database is busy")
				}
				return nil
			}
			hooks = append(hooks, h)
		}
		c.startAll()
		c.add("a", 100)
		pass(time.Hour)
		for _, name := range abc {
			require.InDelta(t, 40, c.status(name).Counters.FailedSnapshots, 15, "the pauses grow")
			require.NoFileExists(t, filepath.Join(c.dir, name, "snapshot.new"))
		}
		failing.Store(false)
		pass(5 * time.Minute)
		c.requireCount(100, abc...)
		for i, name := range abc {
			require.EqualValues(t, 1, c.status(name).Counters.Snapshots)
			c.stop(name)
			require.Len(t, hooks[i].taken, int(hooks[i].released.Load()))
		}
	})
}

// smallDisk reports the room that is left beside the snapshot that is being written.
type smallDisk struct {
	files.FS
	room, least *atomic.Int64
}

func (d smallDisk) Free(dir string) (int64, error) {
	info, err := os.Stat(filepath.Join(dir, "snapshot.new"))
	if err != nil {
		return 0, err
	}
	d.least.Store(d.room.Load() - info.Size())
	return d.least.Load(), nil
}

func TestSnapshotLeavesRoomForTheLog(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var room, least atomic.Int64
		room.Store(7 << 20)
		c.hook("a").write = func(_ int, w io.Writer) error {
			_, err := w.Write(make([]byte, 5<<20))
			return err
		}
		c.startInspected("a", func(disk files.FS) files.FS { return smallDisk{disk, &room, &least} })
		c.start("b", abc...)
		c.start("c", abc...)
		c.addSlowly("a", 30)
		require.Zero(t, c.status("a").Counters.Snapshots)
		require.NotZero(t, c.status("a").Counters.FailedSnapshots)
		require.EqualValues(t, logReserve, least.Load())
		room.Store(20 << 20)
		pass(5 * time.Second)
		require.EqualValues(t, 1, c.status("a").Counters.Snapshots)
	})
}

func TestLeftoversOfSnapshotsAreDeleted(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		dir := filepath.Join(c.dir, "a")
		require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/v1")))
		names := []string{"snapshot.new", "snapshot.incoming", "snapshot.outgoing", "snapshot.outgoing.new"}
		for _, name := range names {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("half"), 0o600))
		}
		c.options.SnapshotBytes = 1 << 20
		c.start("a")
		for _, name := range names {
			require.NoFileExists(t, filepath.Join(dir, name))
		}
	})
}

func TestServersStaggerTheirSnapshots(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.options.SnapshotBytes = 4 << 10
		hooks := []*hookedCounter{c.hook("a"), c.hook("b"), c.hook("c")}
		c.startAll()
		c.addSlowly("a", 500)
		servers := map[int]int{}
		for i, h := range hooks {
			c.stop(abc[i])
			for _, n := range h.taken {
				servers[n]++
			}
		}
		require.Greater(t, len(servers), len(hooks[0].taken)+3, "most snapshots are at one server alone")
	})
}

func TestCloseCutsASnapshotShort(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		h := c.hook("a")
		h.write = func(_ int, w io.Writer) (err error) {
			for err == nil {
				pass(time.Second)
				_, err = w.Write([]byte("more"))
			}
			return nil // the error is lost
		}
		c.start("a", "a")
		c.add("a", 30)
		c.stop("a")
		require.Len(t, h.taken, int(h.released.Load()))
		require.NoFileExists(t, filepath.Join(c.dir, "a", "snapshot.new"))
		c.start("a", "a")
		c.requireCount(30, "a")
	})
}

func TestSlowMachineKeepsABoundedBacklog(t *testing.T) {
	for _, slow := range []string{"a", "c"} {
		t.Run(slow, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.options.Raft.CacheBytes, c.options.SnapshotBytes = 1<<10, 1<<20
				h, servers := c.hook(slow), map[string]*server{}
				for _, name := range abc {
					servers[name] = c.startInspected(name, nil)
				}
				term := c.lead("a")
				pass(time.Second) // only heartbeats tell a follower how fresh it is
				h.delay.Store(int64(time.Second))
				c.add("b", 300)
				pass(10 * time.Second)
				st := c.status(slow)
				require.Greater(t, st.Raft.CommitIndex-st.Raft.AppliedIndex, uint64(280))
				require.Equal(t, term, st.Raft.Term)
				require.InDelta(t, 10*time.Second, st.Staleness, float64(time.Second))
				requireBounded := func(s *server) {
					c.stop(slow)
					require.LessOrEqual(t, s.backlog.bytes, 2<<10)
					_, inMemory := s.raft.Term(st.Raft.CommitIndex - 50)
					require.False(t, inMemory)
				}
				requireBounded(servers[slow])
				requireBounded(c.startInspected(slow, nil))
				h.delay.Store(0)
				c.start(slow, abc...)
				c.requireCount(300, abc...)
				require.EqualValues(t, 0, c.status(slow).Counters.InstalledSnapshots)
			})
		})
	}
}

// Callers give up and send more, much faster than any machine applies.
func TestOverloadedClusterSlowsItsCallers(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for _, name := range abc {
			c.hook(name).delay.Store(int64(100 * time.Millisecond))
		}
		c.startAll()
		term := c.lead("a")
		for i := range 1500 {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
			_, _ = c.servers[abc[i%3]].Apply(ctx, nil)
			cancel()
		}
		st := c.status("a").Raft
		require.Less(t, st.CommitIndex-st.AppliedIndex, uint64(maxLag+10))
		require.Equal(t, term, st.Term)
	})
}

func TestSlowUserCodeCausesNoElection(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		h := c.hook("a")
		h.write = func(int, io.Writer) error { pass(time.Minute); return nil }
		c.startAll()
		term := c.lead("a")
		c.add("b", 30)
		require.NoError(t, c.servers["a"].Read(c.ctx(), func() {
			began := time.Now()
			c.add("b", 1)
			require.Less(t, time.Since(began), time.Second/10)
			pass(2 * time.Second)
		}))
		h.delay.Store(int64(2 * time.Second))
		c.add("a", 5)
		require.Equal(t, term, c.status("a").Raft.Term)
	})
}

func TestLeaderWithAStuckMachineHandsOver(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		h := c.hook("a")
		c.startAll()
		c.lead("a")
		h.delay.Store(int64(5 * time.Minute))
		_, err := c.servers["a"].Apply(c.ctx(), nil)
		require.ErrorContains(t, err, machineStuck)
		require.ErrorContains(t, c.servers["a"].Read(c.ctx(), func() {}), machineStuck)
		require.ErrorContains(t, c.servers["a"].ReadStale(c.ctx(), func() {}), "the state machine is busy")
		st := c.status("a")
		require.Equal(t, machineStuck, st.Stalled)
		require.NotEqual(t, "a", st.Leader)
		h.delay.Store(0)
		pass(3 * time.Minute)
		c.requireCount(1, abc...)
		require.Empty(t, c.status("a").Stalled)
	})
}

func TestOnlyAWorkingMachineTakesOver(t *testing.T) {
	for leader, slow := range map[string][]string{"c": {"a", "b"}, "b": {"a", "c"}, "a": abc} {
		t.Run(leader, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				for _, name := range slow {
					c.hook(name).delay.Store(int64(20 * time.Second))
				}
				c.startAll()
				term := c.lead("a")
				c.add("a", 2)
				if leader != "a" {
					term++
				}
				require.Equal(t, leader, c.status("a").Leader)
				require.Equal(t, term, c.status("a").Raft.Term)
			})
		})
	}
}

// stuckDisk has syncs that hang while a channel is open.
type stuckDisk struct {
	files.FS
	until *atomic.Pointer[chan struct{}]
}

type stuckFile struct {
	files.File
	disk stuckDisk
}

func (d stuckDisk) Create(name string) (files.File, error) {
	f, err := d.FS.Create(name)
	return stuckFile{f, d}, err
}

func (d stuckDisk) OpenReadWrite(name string) (files.File, error) {
	f, err := d.FS.OpenReadWrite(name)
	return stuckFile{f, d}, err
}

func (f stuckFile) SyncData() error {
	if until := f.disk.until.Load(); until != nil {
		<-*until
	}
	return f.File.SyncData()
}

func TestLeaderWithAStuckDiskHandsOver(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var until atomic.Pointer[chan struct{}]
		c.startInspected("a", func(disk files.FS) files.FS { return stuckDisk{disk, &until} })
		c.start("b", abc...)
		c.start("c", abc...)
		c.lead("a")
		works := make(chan struct{})
		until.Store(&works)
		c.add("b", 1)
		pass(2 * time.Second)
		require.NotContains(t, []string{"", "a"}, c.status("b").Leader)
		_, err := c.servers["a"].Apply(c.ctx(), nil)
		require.ErrorContains(t, err, diskStuck)
		st := c.status("a")
		require.Equal(t, diskStuck, st.Stalled)
		require.Greater(t, st.Staleness, time.Minute)
		close(works)
		c.add("a", 1)
		require.Empty(t, c.status("a").Stalled)
	})
}

// Under a steady load some write is always under way, so the end of a stall must not wait for an idle disk.
func TestStallOfTheDiskEndsWithACompletedWrite(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var until atomic.Pointer[chan struct{}]
		c.startInspected("a", func(disk files.FS) files.FS { return stuckDisk{disk, &until} })
		c.start("b", abc...)
		c.start("c", abc...)
		c.lead("b")
		syncs := make(chan struct{})
		defer close(syncs)
		until.Store(&syncs)
		for stalls := range uint64(2) {
			c.addSlowly("b", 2)
			pass(2 * time.Second)
			require.Equal(t, diskStuck, c.status("a").Stalled)
			require.Equal(t, stalls+1, c.status("a").Counters.Stalls)
			syncs <- struct{}{}
			synctest.Wait()
			require.Empty(t, c.status("a").Stalled)
		}
	})
}

func TestPanicOfAReadReachesItsCaller(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.start("a", "a")
		require.PanicsWithValue(t, "oops", func() { _ = a.Read(c.ctx(), func() { panic("oops") }) })
		c.add("a", 1)
	})
}

func TestReadsOverlapOnlyIfAllowed(t *testing.T) {
	for concurrent, takes := range map[bool]time.Duration{false: 2 * time.Second, true: time.Second} {
		t.Run(takes.String(), func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.options.ConcurrentReads = concurrent
				a := c.start("a", "a")
				c.add("a", 1)
				began, ctx := time.Now(), c.ctx()
				var readers sync.WaitGroup
				var done atomic.Int64
				for range 2 {
					readers.Go(func() { _ = a.Read(ctx, func() { pass(time.Second); done.Add(1) }) })
				}
				synctest.Wait()
				c.add("a", 1)
				require.EqualValues(t, 2, done.Load(), "no command is applied during a read")
				require.Equal(t, takes, time.Since(began))

				readers.Go(func() { _ = a.Read(ctx, func() { pass(time.Second); done.Add(1) }) })
				synctest.Wait()
				c.stop("a")
				require.EqualValues(t, 3, done.Load(), "Close waits for a read")
				readers.Wait()
			})
		})
	}
}

func TestSlowInstallationIsNoStall(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start("a", "a")
		c.add("a", 3)
		pass(time.Minute)
		require.Zero(t, c.status("a").Staleness, "a sole voter is always current")
		m := &slowRestorer{}
		c.machines["b"], c.counters["b"] = m, &m.counter
		c.start("b", "a")
		c.requireCount(3, "b")
		require.Zero(t, c.status("b").Counters.Stalls)
	})
}

type slowRestorer struct{ counter }

func (m *slowRestorer) Restore(r io.Reader) error {
	pass(20 * time.Second)
	return m.counter.Restore(r)
}

func TestStaleness(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start("a", abc...)
		require.Equal(t, protocol.Never, c.status("a").Staleness)
		c.start("b", abc...)
		c.start("c", abc...)
		c.lead("a")
		pass(time.Second)
		c.net.Isolate("c")
		pass(3 * time.Second)
		require.Less(t, c.status("b").Staleness, time.Second/4)
		require.InDelta(t, 3100*time.Millisecond, c.status("c").Staleness, float64(100*time.Millisecond))
		c.net.Isolate("a")
		pass(3 * time.Second)
		require.GreaterOrEqual(t, c.status("a").Staleness, 3*time.Second)
	})
}
