package lists

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
)

func readOf(prefix, token string) *wire.Request {
	return &wire.Request{Token: token, Read: &wire.Read{Query: &catalog.KVListQuery{Prefix: prefix}}}
}

// keysBetween has a part of a list that gains one key with each index.
func keysBetween(after, last uint64, rights string) []*catalog.DirEntry {
	list := []*catalog.DirEntry{}
	for i := after + 1; i <= last; i++ {
		list = append(list, &catalog.DirEntry{Key: fmt.Sprintf("%s%06d", rights, i), Value: make([]byte, 1000)})
	}
	return list
}

// serve responds as a server does that has that list at an index.
func serve(req *wire.Request, index uint64, rights string) *wire.Response {
	a := &catalog.Answer{Index: index, Version: catalog.ListVersion{Index: index, Rights: rights},
		Value: keysBetween(0, index, rights)}
	if has := req.Read.Copy; has.Index != 0 && has.Index <= index && has.Rights == rights {
		a.Value = &catalog.Changes{Since: has.Index, Changed: keysBetween(has.Index, index, rights)}
	}
	return &wire.Response{Answer: a}
}

// fetch makes a whole read, and returns the index of the copy that it has named.
func (c *Copies) fetch(req *wire.Request, index uint64, rights string) uint64 {
	sent := c.Ask(0, 1, req)
	c.Complete(0, 1, serve(sent, index, rights))
	return sent.Read.Copy.Index
}

func TestOverlappingReadsGetWholeListsWithinTheBound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit, name := rapid.IntRange(0, 50_000).Draw(t, "limit"), rapid.SampledFrom([]string{"a", "b"})
		c, sent, now := New(limit), map[uint64]*wire.Request{}, time.Duration(0)
		for caller := range uint64(100) {
			sent[caller] = c.Ask(now, caller, readOf(name.Draw(t, "prefix"), name.Draw(t, "token")))
			for len(sent) > rapid.IntRange(0, 4).Draw(t, "waiting") {
				ends := rapid.SampledFrom(slices.Sorted(maps.Keys(sent))).Draw(t, "ends")
				if index, rights := rapid.Uint64Range(0, 9).Draw(t, "index"), name.Draw(t, "rights"); index == 0 {
					c.Cancel(now, ends)
				} else {
					got := c.Complete(now, ends, serve(sent[ends], index, rights))
					require.Equal(t, &catalog.Answer{Index: index, Value: keysBetween(0, index, rights)}, got.Answer)
				}
				delete(sent, ends)
				require.LessOrEqual(t, c.used, limit)
			}
			now += idleTimeout / 8
			c.Tick(now)
		}
		for caller := range sent {
			c.Complete(now, caller, &wire.Response{Code: wire.NoLeader})
		}
		c.Tick(now + idleTimeout)
		require.Zero(t, c.used)
		require.Zero(t, len(c.readers)+len(c.shared)+len(c.reads))
		require.Equal(t, tick.Never, c.NextDeadline())
	})
}

func TestTokensWithEqualRightsShareACopy(t *testing.T) {
	c := New(MaxBytes)
	c.fetch(readOf("", "first"), 100, "")
	one := c.used
	require.Zero(t, c.fetch(readOf("", "second"), 101, ""), "no server has named its rights yet")
	require.InEpsilon(t, one, c.used, 0.05)
	c.fetch(readOf("", "narrow"), 102, "other rights")
	require.EqualValues(t, 101, c.fetch(readOf("", "first"), 103, ""))
}

func TestAWatchedListKeepsItsRoom(t *testing.T) {
	c := New(250_000)
	c.fetch(readOf("watched", ""), 100, "")
	c.Ask(0, 2, readOf("watched", ""))
	c.fetch(readOf("idle", ""), 100, "")
	c.fetch(readOf("too long", ""), 300, "")
	require.NotZero(t, c.fetch(readOf("idle", ""), 100, ""))
	c.fetch(readOf("new", ""), 100, "")
	require.NotZero(t, c.fetch(readOf("watched", ""), 100, ""))
	require.Zero(t, c.fetch(readOf("idle", ""), 100, ""))
}

func TestALongListStaysInPages(t *testing.T) {
	c, paged := New(MaxBytes), &wire.Request{Read: &wire.Read{Query: &catalog.KVListQuery{View: "a moment"}}}
	c.fetch(paged, 10, "")
	require.NotZero(t, c.fetch(paged, 10, ""))
	require.NotZero(t, c.fetch(readOf("", ""), 5000, ""))
	require.Zero(t, c.Ask(0, 1, paged).Read.Copy.Index)
}

func TestChangesOfAnotherCopyAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*catalog.Answer){
		"index":  func(a *catalog.Answer) { a.Value.(*catalog.Changes).Since-- },
		"type":   func(a *catalog.Answer) { a.Value.(*catalog.Changes).Changed = []string{} },
		"rights": func(a *catalog.Answer) { a.Version.Rights = "other" },
	} {
		c := New(MaxBytes)
		c.fetch(readOf("", ""), 5, "")
		resp := serve(c.Ask(0, 1, readOf("", "")), 6, "")
		spoil(resp.Answer)
		require.Equal(t, wire.Failed, c.Complete(0, 1, resp).Code, name)
	}
}

// The bound rests on an estimate, so this compares that with the heap.
func TestSizeIsNearTheRealMemory(t *testing.T) {
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	bare := &catalog.CheckServiceNode{Node: &catalog.Node{Node: "n"}, Service: &catalog.NodeService{ID: "web"}}
	tags, meta := []string{"blue", "v2"}, map[string]string{"rack": "7"}
	check := &catalog.HealthCheck{Output: string(make([]byte, 500)), ServiceTags: tags}
	rich := &catalog.CheckServiceNode{Node: &catalog.Node{Meta: meta, TaggedAddresses: meta},
		Service: &catalog.NodeService{Tags: tags, Meta: meta}, Checks: []*catalog.HealthCheck{check, check}}
	for i, list := range []any{keysBetween(0, 5000, ""), slices.Repeat([]string{"a/folder/and/a/key"}, 50_000),
		slices.Repeat([]*catalog.CheckServiceNode{bare}, 5000), slices.Repeat([]*catalog.CheckServiceNode{rich}, 5000)} {
		before := heap()
		resp, err := wire.DecodeResponse(wire.AppendResponse(nil, &wire.Response{Answer: &catalog.Answer{Value: list}}))
		require.NoError(t, err)
		detach(resp.Answer.Value)
		taken := heap() - before
		require.InEpsilon(t, taken, sizeOf(resp.Answer.Value), 0.3, "list %d", i)
		runtime.KeepAlive(list)
	}
}
