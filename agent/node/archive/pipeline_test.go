package archive

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
)

// link delays the chunks on their way to a cluster, and counts them.
type link struct {
	*cluster
	delay func(seq uint64) time.Duration

	counts               sync.Mutex
	sent, underWay, most int
}

func (l *link) count(sent, underWay int) {
	l.counts.Lock()
	defer l.counts.Unlock()
	l.sent, l.underWay = l.sent+sent, l.underWay+underWay
	l.most = max(l.most, l.underWay)
}

func (l *link) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if c, _ := wire.DecodeRestore(req.Command); c.Step == wire.RestoreChunk {
		l.count(1, 1)
		defer l.count(0, -1)
		time.Sleep(l.delay(c.Seq))
	}
	return l.cluster.Do(ctx, req)
}

func TestChunksAreSentAhead(t *testing.T) {
	t.Parallel()
	const chunks, ms = 8, time.Millisecond
	from := newCluster(t)
	from.fill(chunks, blockBytes*2/3)
	s, err := Load(bytes.NewReader(save(t, from, t.TempDir())), t.TempDir())
	require.NoError(t, err)
	defer s.Close()
	for name, c := range map[string]struct {
		delay      func(seq uint64) time.Duration
		most, sent int
	}{
		"in order":    {func(seq uint64) time.Duration { return time.Duration(10+seq) * ms }, 2, chunks},
		"a slow link": {func(uint64) time.Duration { return time.Second }, 1, chunks},
		// Chunks 3 and 4 are sent again, and no others.
		"one is overtaken": {func(seq uint64) time.Duration {
			if seq == 2 {
				return 100 * ms
			}
			return time.Duration(10+seq) * ms
		}, 2, chunks + 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			to := &link{cluster: newCluster(t), delay: c.delay}
			require.NoError(t, s.Restore(t.Context(), to), name)
			require.Equal(t, from.dump(t), to.dump(t), name)
			require.Equal(t, []int{c.most, c.sent, 0}, []int{to.most, to.sent, to.underWay}, name)
		})
	}
}
