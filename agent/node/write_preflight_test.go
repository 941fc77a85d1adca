package node

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/transport"
)

// badRows makes the rows unreadable that contain a text. If a command reads one, host.Apply fails the test.
type badRows struct {
	text  string
	found error
}

func (b *badRows) check(value []byte) error {
	if !bytes.Contains(value, []byte(b.text)) {
		return nil
	}
	b.found = store.ErrDamaged
	return b.found
}

type badReader struct {
	store.Reader
	*badRows
}

func (r badReader) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := r.Reader.Get(key)
	return value, ok, cmp.Or(err, r.check(value))
}

func (r badReader) Last(lo, hi []byte) ([]byte, []byte, bool, error) {
	key, value, ok, err := r.Reader.Last(lo, hi)
	return key, value, ok, cmp.Or(err, r.check(value))
}

func (r badReader) Scan(lo, hi []byte, fn func(key, value []byte) bool) (damage error) {
	err := r.Reader.Scan(lo, hi, func(key, value []byte) bool {
		damage = r.check(value)
		return damage == nil && fn(key, value)
	})
	return cmp.Or(err, damage)
}

// These let the methods of a badReader win, because it is embedded less deeply.
type (
	innerStore    struct{ store.Store }
	innerBatch    struct{ store.Batch }
	innerSnapshot struct{ store.Snapshot }
)

type badStore struct {
	badReader
	innerStore
}

func (s badStore) Damage() error { return s.found }

func (s badStore) NewBatch() store.Batch {
	b := s.Store.NewBatch()
	return struct {
		badReader
		innerBatch
	}{badReader{b, s.badRows}, innerBatch{b}}
}

func (s badStore) NewSnapshot() (store.Snapshot, error) {
	snap, err := s.Store.NewSnapshot()
	return struct {
		badReader
		innerSnapshot
	}{badReader{snap, s.badRows}, innerSnapshot{snap}}, err
}

// restartWithBadRows gives each server its text. Their verification has found that at once, or has not ended yet.
func (c *cluster) restartWithBadRows(verified bool, texts ...string) {
	c.pass(time.Second)
	for _, h := range c.hosts {
		_, err := h.machine.Flush()()
		require.NoError(c.t, err)
		h.crash()
	}
	for c.event() { // none of this life may reach the next
	}
	c.intercept = isSnapshot // a damaged state cannot be read to its end
	for i, h := range c.hosts {
		if h.state.bad = (&badRows{text: texts[i]}); verified {
			h.state.bad.found = store.ErrDamaged
		}
		h.cfg.Verification = func() *wire.Verification { return &wire.Verification{Completed: verified} }
		h.restart()
	}
	c.pass(10 * time.Second)
}

func isSnapshot(_, _ *host, e transport.Envelope) bool {
	return e.Class == transport.Raft && wire.RaftType(e.Payload) == raft.MsgSnapshot
}

func (h *host) setHistory(settings string) {
	cmd := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "history", Name: "global",
		Text: `{"Kind":"history",` + settings + `}`}}
	require.NoError(h.c.t, catalog.Prepare(cmd))
	h.writes(cmd)
}

// withOldValues returns a cluster that has the text "cold" only in the older records of its history.
func withOldValues(t *testing.T, servers int) *cluster {
	c := newClusterOf(t, servers, 0, func(cfg *Config) { cfg.HistoryByDefault = true })
	c.boss().setHistory(`"Enabled":true,"MaxAge":"1m","MaxBytes":65536`)
	for i, value := range strings.Fields(strings.Repeat("cold ", 20) + "warm new") {
		require.Equal(t, wire.OK, c.boss().ask(setKey("k", fmt.Sprintf("%s%400d", value, i))).Code)
	}
	return c
}

// overfillHistory writes more than the history has room for, all at once, and returns the last refusal.
func (h *host) overfillHistory() (refusal *wire.Response) {
	var calls []uint64
	for i := range 60 {
		calls = append(calls, h.begin(setKey("k", fmt.Sprintf("%1000d", i))))
	}
	for _, call := range calls {
		h.c.until("it has a response", func() bool { return h.answers[call] != nil })
		if resp := h.answers[call]; resp.Code != wire.OK {
			refusal = resp
		}
	}
	return refusal
}

func TestExpiryByAgeStopsNoDamagedServer(t *testing.T) {
	t.Parallel()
	for _, verified := range []bool{false, true} {
		for _, texts := range [][]string{{"cold"}, {"elsewhere", "cold", "cold"}, {"cold", "cold", "elsewhere"}} {
			t.Run(fmt.Sprint(verified, texts), func(t *testing.T) {
				t.Parallel()
				c := withOldValues(t, len(texts))
				c.restartWithBadRows(verified, texts...)
				require.Equal(t, wire.OK, c.boss().put("newer").Code)
				c.pass(time.Minute)
				require.Equal(t, wire.OK, c.boss().put("afterwards").Code)
			})
		}
	}
}

func TestExpiryFindsDamageThatIsNewerThanTheVerification(t *testing.T) {
	t.Parallel()
	c := withOldValues(t, 1)
	c.restartWithBadRows(true, "cold")
	only := c.boss()
	require.Equal(t, wire.OK, only.put("newer").Code)
	only.state.bad.found = nil
	c.pass(time.Minute)
	require.Error(t, only.machine.Damage())
	require.Equal(t, wire.OK, only.put("afterwards").Code)
}

func TestStateOpensWithoutItsOldestRecord(t *testing.T) {
	t.Parallel()
	c := withOldValues(t, 1)
	for _, key := range []string{"k", "other"} { // deletions have a queue of their own
		c.boss().ask(setKey(key, "deleted "+key))
		c.boss().writes(&catalog.KVWrite{Op: catalog.KVDelete, Key: key})
	}
	c.restartWithBadRows(false, "deleted k")
	require.Equal(t, wire.OK, c.boss().put("afterwards").Code)
}

func TestExpiryBySizeWaitsForAQuorumOfWholeStates(t *testing.T) {
	t.Parallel()
	c := withOldValues(t, 3)
	c.restartWithBadRows(true, "cold", "cold", "cold")
	require.Nil(t, c.boss().overfillHistory())
	for _, h := range c.hosts {
		*h.state.bad = badRows{text: "the read error has passed"}
	}
	c.pass(2 * checkupInterval)
	require.Equal(t, wire.OK, c.boss().put("afterwards").Code)
	status, _, err := c.boss().machine.Read(&catalog.HistoryStatusQuery{})
	require.NoError(t, err)
	keys := status.Value.(*catalog.HistoryStatus).Budgets[0]
	require.LessOrEqual(t, keys.Bytes, keys.MaxBytes)
}

func TestCommandThatNeedsABadBlockStaysOutOfTheLog(t *testing.T) {
	t.Parallel()
	c := withOldValues(t, 3)
	c.boss().writes(&catalog.WriteWithTTL{TTL: 20 * time.Second,
		Write: catalog.KVWrite{Op: catalog.KVSet, Key: "a/b", Value: []byte("unreadable")}})
	c.restartWithBadRows(true, "unreadable", "unreadable", "unreadable")
	for _, write := range []*catalog.KVWrite{{Op: catalog.KVSet, Key: "a/b"}, {Op: catalog.KVDelete, Key: "a/b"},
		{Op: catalog.KVDeleteTree, Key: "a/"}} {
		resp := c.follower().give(write)
		require.Equal(t, wire.ReasonDamaged, resp.Why(), resp.Err)
	}
	c.pass(30 * time.Second) // the leader tries to delete the expired key
	require.Equal(t, wire.OK, c.follower().put("a/c").Code)
}
