package archive

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
)

func (c *cluster) putWithTTL(key string, ttl time.Duration) {
	c.do(&catalog.WriteWithTTL{Write: catalog.KVWrite{Op: catalog.KVSet, Key: key}, TTL: ttl})
}

// beBusy makes the cluster discard each read once, and take a write before each of the two executions.
func (c *cluster) beBusy(write func()) {
	c.fail = func(req *wire.Request) *wire.Response {
		if write(); req.Read != nil {
			c.carry(req)
			write()
		}
		return nil
	}
}

func pageQuery(req *wire.Request) *catalog.SnapshotQuery {
	if req.Read == nil {
		return nil
	}
	q, _ := req.Read.Query.(*catalog.SnapshotQuery)
	return q
}

func ttlsOf(t *testing.T, c *cluster) map[string]time.Duration {
	all := map[string]time.Duration{}
	for _, ttl := range read[[]*catalog.KeyTTL](t, c, &catalog.KeyTTLsQuery{}) {
		all[ttl.Key] = ttl.TTL
	}
	return all
}

func TestSaveUnderWritesIsOneState(t *testing.T) {
	t.Parallel()
	type state struct {
		keys []*catalog.DirEntry
		ttls map[string]time.Duration
	}
	for _, large := range []int{0, 8} {
		for _, kind := range []string{"room", "no room"} {
			t.Run(fmt.Sprint(large, " large values, ", kind), func(t *testing.T) {
				from, to := newCluster(t), newCluster(t)
				from.fill(large, 150<<10)
				states := map[uint64]state{}
				write := func() {
					from.putWithTTL("worker", time.Duration(1+len(states))*time.Minute)
					states[from.m.Index()] = state{from.dump(t), ttlsOf(t, from)}
				}
				from.beBusy(write)
				s, err := saveWhile(t.Context(), from, wire.Default, t.TempDir(), func() bool { return kind != "no room" })
				require.NoError(t, err)
				var file bytes.Buffer
				require.NoError(t, s.Write(&file))
				require.NoError(t, s.Close())
				_, err = restoreFrom(t.Context(), to, &file, t.TempDir())
				require.NoError(t, err)
				require.Equal(t, states[s.Meta.Index].ttls, ttlsOf(t, to))
				require.Equal(t, states[s.Meta.Index].keys, to.dump(t))
			})
		}
	}
}

func TestSaveBeginsAgainAfterLateDuplicate(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	from.fill(8, 150<<10)
	from.fail = func(req *wire.Request) *wire.Response {
		if q := pageQuery(req); q.Cursor != nil {
			from.fail = nil
			from.put("a key of the first page", "")
			from.carry(&wire.Request{Read: &wire.Read{Query: &catalog.SnapshotQuery{ID: q.ID}}})
		}
		return nil
	}
	_, err := restoreFrom(t.Context(), to, bytes.NewReader(save(t, from, "")), "")
	require.NoError(t, err)
	require.Equal(t, from.dump(t), to.dump(t))
}

func TestManySavesAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.fill(4, 150<<10)
	var open []*Saved
	for range 16 {
		s, err := saveWhile(t.Context(), c, wire.Default, t.TempDir(), func() bool { return false })
		require.NoError(t, err)
		open = append(open, s)
	}
	var group sync.WaitGroup
	failures := make([]error, len(open))
	for i, s := range open {
		group.Go(func() { failures[i] = s.Write(io.Discard) })
	}
	group.Wait()
	for i, s := range open {
		require.NoError(t, failures[i])
		require.NoError(t, s.Close())
	}
}

// cancelling is a cluster whose client goes away while a request is carried out.
type cancelling struct {
	*cluster
	requests int
	cancel   func()
}

func (c *cancelling) Do(ctx context.Context, req *wire.Request) *wire.Response {
	var resp *wire.Response
	if ctx.Err() == nil {
		resp = c.cluster.Do(ctx, req)
	}
	if c.requests--; c.requests == 0 {
		c.cancel()
	}
	if ctx.Err() != nil {
		return &wire.Response{Code: wire.Unknown, Err: "canceled"}
	}
	return resp
}

func TestServersHoldNoSnapshotAfterwards(t *testing.T) {
	t.Parallel()
	abandonAt := func(request int) func(*testing.T, *cluster) {
		return func(t *testing.T, c *cluster) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			_, err := Save(ctx, &cancelling{c, request, cancel}, wire.Default, t.TempDir())
			require.ErrorContains(t, err, "canceled")
		}
	}
	for name, use := range map[string]func(*testing.T, *cluster){
		"a save":                      func(t *testing.T, c *cluster) { save(t, c, "") },
		"abandoned at the first page": abandonAt(1),
		"abandoned later":             abandonAt(3),
		"never downloaded": func(t *testing.T, c *cluster) {
			s, err := saveWhile(t.Context(), c, wire.Default, t.TempDir(), func() bool { return false })
			require.NoError(t, err)
			require.NoError(t, s.Close())
		},
		"a restore": func(t *testing.T, c *cluster) {
			_, err := restoreFrom(t.Context(), c, bytes.NewReader(save(t, newCluster(t), "")), "")
			require.NoError(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.fill(8, 150<<10)
			ids := map[string]bool{}
			c.fail = func(req *wire.Request) *wire.Response {
				if q := pageQuery(req); q != nil {
					ids[q.ID] = true
				}
				return nil
			}
			use(t, c)
			require.NotEmpty(t, ids)
			for id := range ids {
				_, _, err := c.m.Read(&catalog.SnapshotQuery{ID: id, Cursor: []byte{catalog.FirstKey}})
				require.ErrorIs(t, err, machine.ErrSnapshotGone)
			}
		})
	}
}
