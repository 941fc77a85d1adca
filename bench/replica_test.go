package bench

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/replica"
	"concord/transport/sockets"
)

type idleMachine struct{}

func (idleMachine) Apply(uint64, []byte) []byte { return nil }
func (idleMachine) Snapshot() io.WriterTo       { return new(bytes.Buffer) }
func (idleMachine) Restore(io.Reader) error     { return nil }

// replicas are servers of the library with its defaults, on real sockets and disks.
type replicas struct {
	addrs, dirs []string
	all         []*replica.Replica
}

func startReplicas(b *testing.B, n int) *replicas {
	c := &replicas{all: make([]*replica.Replica, n)}
	for range n {
		c.addrs, c.dirs = append(c.addrs, fmt.Sprint("127.0.0.1:", testcluster.FreePort(b))), append(c.dirs, b.TempDir())
	}
	for i := range n {
		c.start(b, i)
	}
	return c
}

func (c *replicas) start(b *testing.B, i int) {
	network, err := sockets.Listen(c.addrs[i])
	require.NoError(b, err)
	r, err := replica.Start(replica.Config{Machine: idleMachine{}, Dir: c.dirs[i], Transport: network, Peers: c.addrs,
		Log: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	b.Cleanup(func() { _ = r.Close() }) // it may be closed already
	c.all[i] = r
}

// leader waits until all servers vote and follow one leader, and returns its number.
func (c *replicas) leader(b *testing.B) (leader int) {
	require.Eventually(b, func() bool {
		var leaders []string
		for _, r := range c.all {
			st, err := r.Status(b.Context())
			if err != nil || len(st.Voters) != len(c.all) {
				return false
			}
			leaders = append(leaders, st.Leader)
		}
		leader = slices.Index(c.addrs, leaders[0])
		return leader >= 0 && len(slices.Compact(leaders)) == 1
	}, time.Minute, 5*time.Millisecond, "no leader")
	return leader
}

// BenchmarkReplicaCommit is a command of 256 bytes from proposal to result, in the library alone.
func BenchmarkReplicaCommit(b *testing.B) {
	command := make([]byte, 256)
	for _, n := range []int{1, 3} {
		b.Run(fmt.Sprint("servers=", n), func(b *testing.B) {
			c := startReplicas(b, n)
			for _, proposers := range []int{1, 64, 1024} {
				b.Run(fmt.Sprint("proposers=", proposers), func(b *testing.B) {
					leader := c.all[c.leader(b)]
					spread(b, proposers, func(int, int) error {
						_, err := leader.Apply(b.Context(), command)
						return err
					})
				})
			}
		})
	}
}

// BenchmarkReplicaFailover is the real time from closing the leader of three servers until a follower has the result of
// a command. The closed server's host refuses connections, as after a crash of the process.
func BenchmarkReplicaFailover(b *testing.B) {
	c := startReplicas(b, 3)
	for b.Loop() {
		b.StopTimer()
		old := c.leader(b)
		follower := c.all[(old+1)%len(c.all)]
		_, err := follower.Apply(b.Context(), []byte("before"))
		require.NoError(b, err)
		b.StartTimer()
		require.NoError(b, c.all[old].Close())
		_, err = follower.Apply(b.Context(), []byte("after"))
		require.NoError(b, err)
		b.StopTimer()
		c.start(b, old)
		b.StartTimer()
	}
}
