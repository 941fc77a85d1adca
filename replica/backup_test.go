package replica

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func (c *cluster) beginBackup(limit time.Duration, w io.Writer) <-chan error {
	ended, a := make(chan error, 1), c.servers["a"]
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		ended <- a.Backup(ctx, w)
	}()
	synctest.Wait()
	return ended
}

func requireEnd(t *testing.T, ended <-chan error, want error) (err error) {
	t.Helper()
	select {
	case err = <-ended:
	case <-time.After(3 * time.Second):
	}
	require.ErrorIs(t, err, want)
	return err
}

func TestBlockedWriterHoldsNothing(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.counters["a"] = &counter{padding: string(make([]byte, 100<<10))}
		c.start("a", "a")
		c.add("a", 1)
		r, w := io.Pipe()
		defer r.Close()
		require.ErrorContains(t, requireEnd(t, c.beginBackup(time.Second, w), context.DeadlineExceeded), "has not returned")
		c.start("b", "a")
		c.awaitVoters("a", "a", "b")
		c.form("copy", bytes.NewReader(c.backup("a")))

		r, w = io.Pipe()
		defer r.Close()
		blocked, queued := c.beginBackup(time.Hour, w), c.beginBackup(time.Hour, io.Discard)
		requireEnd(t, c.beginBackup(time.Second, io.Discard), context.DeadlineExceeded)
		c.stop("a")
		requireEnd(t, blocked, ErrStopped)
		requireEnd(t, queued, ErrStopped)
	})
}

func TestBackupLeavesItsWriterIdleIfItCan(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.counters["a"] = &counter{padding: string(make([]byte, 1<<20))}
		a := c.start("a", "a")
		c.add("a", 1)
		writes := 0
		requireEnd(t, c.beginBackup(time.Second, writerFunc(func(p []byte) (int, error) {
			pass(400 * time.Millisecond)
			writes++
			return len(p), nil
		})), context.DeadlineExceeded)
		require.Equal(t, 3, writes)

		conn, _ := net.Pipe()
		defer conn.Close()
		require.NotContains(t, requireEnd(t, c.beginBackup(time.Second, conn), context.DeadlineExceeded).Error(), "Write")
		require.PanicsWithValue(t, "abort", func() {
			_ = a.Backup(c.ctx(), writerFunc(func([]byte) (int, error) { panic("abort") }))
		})
		c.backup("a")
		require.Equal(t, 3, writes)
	})
}

func TestBlockedSnapshotHoldsNeitherBackupNorClose(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		h, proceed := c.hook("a"), make(chan error)
		defer close(proceed)
		h.write = func(int, io.Writer) error { return <-proceed }
		a, err := Start(c.config("a", "a"))
		require.NoError(t, err)
		c.servers["a"] = a
		c.add("a", 1)
		var late bytes.Buffer
		requireEnd(t, c.beginBackup(time.Second, &late), context.DeadlineExceeded)
		next := c.beginBackup(time.Hour, io.Discard)
		proceed <- nil
		proceed <- nil
		require.NoError(t, <-next)
		require.Zero(t, late.Len())

		blocked := c.beginBackup(time.Hour, io.Discard)
		require.ErrorContains(t, a.Close(), "still in use")
		requireEnd(t, blocked, ErrStopped)
		require.Len(t, h.taken, int(h.released.Load())+1)
		proceed <- nil
		synctest.Wait()
		require.Len(t, h.taken, int(h.released.Load()))
		c.start("a")
		c.requireCount(1, "a")
	})
}
