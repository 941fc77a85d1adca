package machine_test

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/catalogtest"
	"concord/catalog/entry"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/internal/test/tier"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
)

// oneStore is the only store of a machine that receives no snapshot.
type oneStore struct {
	machine.Stores
	st store.Store
}

func (s oneStore) Open() (store.Store, error) { return s.st, nil }

// randomRun applies commands of every kind to a machine, and follows queries of every kind.
type randomRun struct {
	*testing.T
	st      store.Store
	m       *machine.Machine
	g       *catalogtest.Generator
	format  uint8
	queries []catalog.Query
	last    []catalog.Answer // of each query
	watches catalog.Watches
	// changed has the kinds of commands and config entries that have changed the state, and those of the queries whose
	// results have changed.
	changed map[string]bool
}

func newRandomRun(t *testing.T, seed uint64, format uint8) *randomRun {
	r := &randomRun{T: t, st: memstore.Open(memstore.NewDisk()), changed: map[string]bool{}}
	r.m = r.open()
	r.g = catalogtest.New(prng.New(seed).IntN, func(q catalog.Query) catalog.Answer { return r.must(r.m.Evaluate(q)) })
	r.apply(wire.AppendCommand(nil, &catalog.TendHistory{Found: true}))
	r.finish(format)
	return r
}

// open returns a machine that has the state, and nothing in its caches.
func (r *randomRun) open() *machine.Machine {
	m, err := machine.Open(oneStore{st: r.st})
	require.NoError(r, err)
	return m
}

func (r *randomRun) must(a catalog.Answer, _ uint64, err error) catalog.Answer {
	if err != nil {
		r.Fatal(err)
	}
	return a
}

func (r *randomRun) index() uint64 { return r.m.Index() + r.m.Applied().Offset }

func (r *randomRun) apply(data []byte) machine.Outcome {
	index := r.m.Index() + 1
	if !wire.IsLevels(data) {
		data = wire.WithOrigin(&catalog.Origin{Time: time.Unix(int64(index), 0), Agent: "a", Checks: true}, data)
	}
	out, err := r.m.Apply([]raft.Entry{{Index: index, Term: 1, Type: raft.EntryCommand, Data: data}})
	require.NoError(r, err)
	return out
}

// finish does what `upgrade finish` does.
func (r *randomRun) finish(format uint8) {
	r.format, r.g.Format = format, format
	r.apply(wire.AppendLevels(nil, &wire.Levels{Allowed: format, Final: true}))
}

// rows is a hash of all that is stored, except for the first key, which has the applied index.
func (r *randomRun) rows() uint32 {
	all := crc32.NewIEEE()
	require.NoError(r, r.st.Scan([]byte{1}, nil, func(k, v []byte) bool {
		all.Write(k)
		all.Write(v)
		return true
	}))
	return all.Sum32()
}

// step applies a command, and checks that it has changed nothing if it was refused.
func (r *randomRun) step() {
	cmd, before := r.g.Command(r.index()+1), r.rows()
	out := r.apply(wire.AppendCommand(nil, cmd))
	result, inner := &out.Results[0], catalogtest.Unguarded(cmd)
	r.g.Learn(result)
	require.Equal(r, r.format, out.Applied.Newest)
	if before == r.rows() {
		require.Empty(r, out.Topics, "%s has changed nothing", described{cmd})
		return
	}
	require.True(r, result.OK && result.Err == "", "%s is refused, and applied: %+v", described{cmd}, result)
	r.changed[catalogtest.Kind(cmd)], r.changed[catalogtest.Kind(inner)] = true, true
	if write, ok := inner.(*catalog.WriteConfigEntry); ok {
		r.changed[write.Entry.Kind] = true
	}
	r.compare(&out, cmd)
}

func (r *randomRun) steps(n int) {
	for range n {
		r.step()
	}
}

// follow begins to follow the first query of each kind and number of topics, and every nth of the others.
func (r *randomRun) follow(nth int) {
	kinds := map[string]bool{}
	for i, q := range r.g.Queries(r.index()) {
		if kind := fmt.Sprint(catalogtest.Kind(q), len(catalog.Topics(q))); !kinds[kind] || i%nth == 0 {
			r.watches.Add(uint64(len(r.queries)), catalog.Topics(q))
			r.queries, r.last, kinds[kind] = append(r.queries, q), append(r.last, r.read(r.m, q)), true
		}
	}
}

// until applies commands until nothing is missing.
func (r *randomRun) until(missing func() []string) {
	for names := missing(); len(names) > 0; names = missing() {
		require.Less(r, r.m.Index(), uint64(10_000), "no change has involved %v: add to package catalogtest", names)
		r.steps(20)
	}
}

func (r *randomRun) missingKinds() []string {
	missing := append(catalogtest.Missing(catalog.Commands(), r.changed), catalogtest.Missing(r.queries, r.changed)...)
	return slices.DeleteFunc(missing, func(kind string) bool {
		return r.format < catalog.SinceLedger && (kind == "NoteBackup" || kind == "BackupsQuery")
	})
}

func (r *randomRun) missingEntries() (names []string) {
	for _, k := range entry.Kinds {
		if writable := k.System == "" && k.Name != "sameness-group"; writable && !r.changed[k.Name] {
			names = append(names, k.Name)
		}
	}
	return names
}

// read returns what a client knows after a read. One that asks for changes gets the index of the state, and a whole list
// only from a server without a journal. The catalog's tests check that the changes add up to that list.
func (r *randomRun) read(m *machine.Machine, q catalog.Query) catalog.Answer {
	a, applied, err := m.Read(q)
	if since, ok := q.(*catalog.SinceQuery); ok {
		a.Index, a.Value = applied, r.read(m, since.Query).Value
	}
	return r.must(a, applied, err)
}

// compare checks each query after a change of the state.
func (r *randomRun) compare(out *machine.Outcome, cause any) {
	woken, restarted := r.watches.Touched(out.Topics), r.open()
	for i, q := range r.queries {
		was, now, fresh := r.last[i], r.read(r.m, q), r.read(restarted, q)
		changed := !reflect.DeepEqual(was.Value, fresh.Value)
		news, fault := changed && isWatched(q), ""
		switch {
		case now.Index != fresh.Index || !reflect.DeepEqual(now.Value, fresh.Value):
			fault = "the cached result differs from a fresh one"
		case now.Index < was.Index && !isGone(now.Value):
			fault = "the index goes back"
		case news && !out.Restored && !slices.Contains(woken, uint64(i)):
			fault = "a change wakes no watcher"
		case news && now.Index == was.Index && r.format >= level.Concord5:
			fault = "a change does not raise the index"
		}
		if fault != "" {
			r.Fatalf("%s: %s\nafter %s at %d\nbefore: %s\ncached: %s\nfresh: %s", fault, described{q}, described{cause},
				r.index(), described{was}, described{now}, described{fresh})
		}
		if r.last[i] = now; changed && !out.Restored {
			r.changed[catalogtest.Kind(q)] = true
		}
	}
}

// isWatched tells whether each change of a query's result is news for its watchers.
func isWatched(q catalog.Query) bool {
	switch q.(type) {
	case *catalog.NearQuery: // coordinates move all the time, and only change the order
		return false
	case *catalog.HistoryQuery: // its watchers wait for new records, and not for old ones to expire
		return false
	}
	return len(catalog.Topics(q)) > 0
}

// isGone tells whether a result says that the history lacks a moment. Clients get that as an error.
func isGone(value any) bool {
	switch v := value.(type) {
	case *catalog.PastKeys:
		return v.Error != nil
	case *catalog.Reverted:
		return v.Error != nil
	}
	return false
}

// described prints a value with all that it points to, but only if a check fails.
type described struct{ value any }

func (d described) String() string {
	text, err := json.Marshal(d.value)
	if err != nil {
		return fmt.Sprintf("%#v", d.value)
	}
	return fmt.Sprintf("%T %.2000s", d.value, text)
}

// atBothFormats runs a test before and after the upgrade is finished.
func atBothFormats(t *testing.T, seeds uint64, test func(*randomRun)) {
	for seed := range seeds {
		for _, format := range []uint8{level.Concord4, level.Newest} {
			t.Run(fmt.Sprintf("%s/%d", level.Name(format), seed), func(t *testing.T) {
				t.Parallel()
				test(newRandomRun(t, seed, format))
			})
		}
	}
}

func TestARefusedCommandIsNotApplied(t *testing.T) {
	t.Parallel()
	atBothFormats(t, tier.Size[uint64](1, 10), func(r *randomRun) {
		r.until(r.missingKinds)
		r.until(r.missingEntries)
	})
}

func TestACachedResultEqualsAFreshOne(t *testing.T) {
	t.Parallel()
	atBothFormats(t, tier.Size[uint64](1, 5), func(r *randomRun) {
		r.follow(tier.Size(29, 1))
		r.steps(300)
		saved, err := machinetest.Save(r.m)
		require.NoError(r, err)
		r.steps(100)
		for _, step := range saved.Commands("restore") {
			out := r.apply(step)
			require.Empty(r, out.Results[0].Err)
			r.compare(&out, "a step of a restore")
		}
		r.until(r.missingKinds)
		r.finish(level.Newest)
		r.steps(50)
	})
}
