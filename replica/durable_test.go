package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// diskCounter keeps a counter in a file. It loses the batches since its last Sync if it is forgetful.
type diskCounter struct {
	*counter
	path      string
	last      uint64
	forgetful bool
	failure   error

	applied, restored, snapshots int
}

func (d *diskCounter) Open(dir string) (uint64, error) {
	d.path, d.n, d.last = filepath.Join(dir, "counter"), 0, 0
	p, err := os.ReadFile(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	_, err = fmt.Sscan(string(p), &d.last, &d.n)
	return d.last, err
}

func (d *diskCounter) Apply(index uint64, command []byte) []byte {
	d.applied++
	return d.counter.Apply(index, command)
}

func (d *diskCounter) EndBatch(last uint64) error {
	if d.failure != nil {
		return d.failure
	}
	if d.last = last; d.forgetful {
		return nil
	}
	return d.Sync()
}

func (d *diskCounter) Sync() error {
	return os.WriteFile(d.path, fmt.Appendln(nil, d.last, d.n), 0o600)
}
func (d *diskCounter) Close() error { return nil }

func (d *diskCounter) Snapshot() io.WriterTo {
	d.snapshots++
	return d.counter.Snapshot()
}

func (d *diskCounter) Restore(r io.Reader) error {
	d.restored++
	return d.counter.Restore(r)
}

// onDisk gives a server a new durable machine.
func (c *cluster) onDisk(name string) *diskCounter {
	c.counters[name] = cmp.Or(c.counters[name], &counter{})
	d := &diskCounter{counter: c.counters[name]}
	c.machines[name] = d
	return d
}

func withBothKinds(t *testing.T, test func(*testing.T, *cluster)) {
	t.Parallel()
	for kind, durable := range map[string]bool{"in memory": false, "durable": true} {
		t.Run(kind, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.durable = durable
				test(t, c)
			})
		})
	}
}

func TestDurableMachineRestartsWithoutARestore(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.durable = true
		c.startAll()
		for i, name := range abc {
			c.addSlowly(name, 47)
			c.stop(name)
			d := c.onDisk(name)
			c.start(name, abc...)
			require.EqualValues(t, 47*(i+1), c.status(name).Commands, "before it has heard of a leader")
			c.requireCount(47*(i+1), abc...)
			require.Equal(t, [3]int{}, [...]int{d.applied, d.restored, d.snapshots})
			require.Greater(t, c.status(name).Raft.FirstIndex, uint64(10), "the log is compacted")
		}
		pass(time.Minute)
		for _, name := range abc {
			found, err := filepath.Glob(filepath.Join(c.dir, name, "snapshot.*"))
			require.NoError(t, err)
			require.Empty(t, found)
		}
	})
}

func TestDurableMachineLosesItsLastBatches(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for i := range 10 {
			d := c.onDisk("a")
			d.forgetful = i%3 > 0
			c.start("a", "a")
			c.add("a", 7)
			c.requireCount(7*(i+1), "a")
			c.stop("a")
		}
	})
}

// The leader restarts, and then sends a snapshot to the sender of a command that it has not applied again.
func TestDurableMachineKeepsResults(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.durable, c.options.SnapshotBytes = true, 8<<10
		c.start("a", "a")
		c.nonvoters["b"] = true
		cfg := c.config("b", "a")
		deaf := &deafEndpoint{Endpoint: cfg.Transport}
		cfg.Transport = deaf
		b, err := Start(cfg)
		require.NoError(t, err)
		defer b.Close()
		require.NoError(t, b.Read(c.ctx(), func() {}))
		deaf.deaf.Store(true)
		var result []byte
		var caller sync.WaitGroup
		caller.Go(func() { result, err = b.Apply(context.Background(), nil) })
		pass(time.Second / 10)
		c.stop("a")
		c.start("a", "a")
		c.add("a", 300)
		deaf.deaf.Store(false)
		caller.Wait()
		require.NoError(t, err)
		require.Equal(t, "1", string(result))
		c.servers["b"] = b
		require.EqualValues(t, 2, c.status("b").Counters.InstalledSnapshots)
	})
}

func TestMachinesBecomeDurableOneByOne(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startAll()
		for _, name := range abc {
			c.add(name, 30)
			c.stop(name)
			c.onDisk(name)
			c.start(name, abc...)
		}
		c.requireCount(90, abc...)
		c.stop("a")
		delete(c.machines, "a")
		_, err := Start(c.config("a", abc...))
		require.ErrorContains(t, err, "start with an empty folder, one server at a time")
		c.lose("a")
		c.start("a", abc...)
		c.requireCount(90, abc...)
	})
}

func TestDamagedDurableFoldersAreRefused(t *testing.T) {
	state := func(text string) func(string) error {
		return func(dir string) error { return os.WriteFile(dir+"/machine/counter", []byte(text), 0o600) }
	}
	for want, spoil := range map[string]func(dir string) error{
		"but it had synced":       func(dir string) error { return os.RemoveAll(dir + "/machine") },
		"Open returned 41":        state("41 41"),
		"no batch in the log":     func(dir string) error { return os.RemoveAll(dir + "/results") },
		"machine's Open failed":   state("garbage"),
		"the state is missing":    func(dir string) error { return os.Remove(dir + "/snapshot") },
		"files and the log are i": func(dir string) error { return os.RemoveAll(dir + "/log") },
	} {
		t.Run(want, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.durable = true
				c.start("a", "a")
				c.add("a", 39)
				c.stop("a")
				c.options.SnapshotBytes = 1 << 20
				c.start("a", "a")
				c.add("a", 1)
				c.stop("a")
				require.NoError(t, spoil(filepath.Join(c.dir, "a")))
				_, err := Start(c.config("a", "a"))
				require.ErrorContains(t, err, want)
			})
		})
	}
}

func TestFailingMachineStopsOnlyItsServer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.durable = true
		d := c.onDisk("a")
		c.startAll()
		require.NoError(t, c.servers["a"].Transfer(c.ctx(), "a"))
		c.add("a", 1)
		full := errors.New("no space left on device")
		require.NoError(t, c.servers["a"].ReadStale(c.ctx(), func() { d.failure, d.suffix = full, " is wrong" }))
		_, err := c.servers["a"].Apply(c.ctx(), nil)
		require.ErrorIs(t, err, ErrUnknownOutcome)
		require.ErrorIs(t, c.servers["a"].Wait(), full)
		c.add("b", 2)
		d.failure, d.suffix = nil, ""
		c.start("a", abc...)
		c.add("a", 2)
		c.requireCount(6, abc...)
	})
}

// halfDurable lacks Sync and Close.
type halfDurable struct{ counter }

func (*halfDurable) EndBatch(uint64) error       { return nil }
func (*halfDurable) Open(string) (uint64, error) { return 0, nil }

func TestIncompleteDurableMachineIsRefused(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.machines["a"] = &halfDurable{}
		_, err := Start(c.config("a", "a"))
		require.ErrorContains(t, err, "give it Sync")
	})
}
