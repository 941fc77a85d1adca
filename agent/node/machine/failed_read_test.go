package machine_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/catalog"
	"concord/catalog/catalogtest"
	"concord/catalog/level"
	"concord/internal/test/tier"
	"concord/store"
)

// flakyReader fails once, when a countdown reaches 0. Each call counts, and each record of a scan.
type flakyReader struct {
	store.Snapshot
	countdown *int
}

func (r flakyReader) fails() bool {
	*r.countdown--
	return *r.countdown == 0
}

func (r flakyReader) Get(key []byte) ([]byte, bool, error) {
	if r.fails() {
		return nil, false, store.ErrDamaged
	}
	return r.Snapshot.Get(key)
}

func (r flakyReader) Last(lo, hi []byte) ([]byte, []byte, bool, error) {
	if r.fails() {
		return nil, nil, false, store.ErrDamaged
	}
	return r.Snapshot.Last(lo, hi)
}

func (r flakyReader) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	failed := false
	err := r.Snapshot.Scan(lo, hi, func(key, value []byte) bool {
		failed = r.fails()
		return !failed && fn(key, value)
	})
	if failed || r.fails() {
		return store.ErrDamaged
	}
	return err
}

// flakyStore reads with its flakyReader, which is embedded less deeply than the store.
type flakyStore struct {
	flakyReader
	deeper
}

type deeper struct{ store.Store }

func (s flakyStore) Close() error { return s.Store.Close() }

func (s flakyStore) NewSnapshot() (store.Snapshot, error) {
	snap, err := s.Store.NewSnapshot()
	return flakyReader{snap, s.countdown}, err
}

// A damaged store goes on serving. Whichever read of a query or of its token fails, the client gets that error or the
// right result, and so does the next one.
func TestAFailedReadIsNeverAnAnswer(t *testing.T) {
	t.Parallel()
	for seed := range uint64(tier.Size(1, 4)) {
		r := newRandomRun(t, seed, level.Concord5)
		r.steps(400)
		kinds := map[string]int{}
		for _, q := range r.g.Queries(r.index()) {
			if kinds[catalogtest.Kind(q)]++; kinds[catalogtest.Kind(q)] > tier.Size(4, 1000) {
				continue
			}
			r.failEachRead(q, func(m *machine.Machine) (catalog.Answer, uint64, error) { return m.Read(q) })
			r.failEachRead(q, func(m *machine.Machine) (catalog.Answer, uint64, error) {
				return m.ReadFor(catalog.Client{Open: true}, time.Time{}, q)
			})
		}
	}
}

func (r *randomRun) failEachRead(q catalog.Query, read func(*machine.Machine) (catalog.Answer, uint64, error)) {
	want, _, refusal := read(r.open())
	isRight := func(got catalog.Answer, err error) bool {
		return reflect.DeepEqual(refusal, err) && want.Index == got.Index && reflect.DeepEqual(want.Value, got.Value)
	}
	for nth := 1; ; nth += 1 + nth/20 {
		countdown := 0
		m, err := machine.Open(oneStore{st: flakyStore{flakyReader{r.st, &countdown}, deeper{r.st}}})
		require.NoError(r, err)
		countdown = nth
		if got, _, err := read(m); !isRight(got, err) {
			require.ErrorIs(r, err, store.ErrDamaged, "read %d of %s", nth, described{q})
		}
		if countdown > 0 {
			return
		}
		got, _, err := read(m)
		require.True(r, isRight(got, err), "after read %d of %s has failed", nth, described{q})
	}
}
