package catalog

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/store"
)

// restoreAll puts the records of a state into a new one, in the order of their keys.
func restoreAll(t require.TestingT, from *machine) (to *machine, refusals []string) {
	to = newMachine()
	b, restorer := to.store.NewBatch(), new(Restorer)
	require.NoError(t, from.store.Scan([]byte{FirstKey}, []byte{LastKey}, func(k, v []byte) bool {
		r, err := Export(k, v)
		require.NoError(t, err)
		if r == nil {
			return true
		}
		refusal, err := restorer.Restore(b, r)
		require.NoError(t, err)
		if refusal != "" {
			refusals = append(refusals, refusal)
		}
		return true
	}))
	require.NoError(t, Settle(b))
	require.NoError(t, b.Commit(store.NoSync))
	return to, refusals
}

// The exported records of a state lead to the same state, row by row, apart from the order of changes.
func TestExportAndRestore(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m, o := newMachine(), newOracle()
		for i := range rapid.IntRange(1, 40).Draw(t, "commands") {
			m.apply(t, uint64(i+1), drawCommand(t, o, uint64(i+1)))
		}
		b := m.store.NewBatch()
		for _, time := range []byte{tableLockDelays, tableKeyTTLs} { // means nothing to another cluster
			require.NoError(t, b.DeleteRange([]byte{time}, []byte{time + 1}))
		}
		require.NoError(t, b.Commit(store.NoSync))
		to, refusals := restoreAll(t, m)
		require.Empty(t, refusals)
		require.Equal(t, m.dump(t, FirstKey, tableIndexes), to.dump(t, FirstKey, tableIndexes))
		require.Equal(t, m.dump(t, tableGraveStats+1, LastKey), to.dump(t, tableGraveStats+1, LastKey))
	})
}

// What belongs to nothing is refused.
func TestRestoreOfOrphans(t *testing.T) {
	t.Parallel()
	m := newMachine()
	for want, r := range map[string]Portable{
		`its node "n" is missing`:                  &Instance{Node: "n", NodeService: NodeService{Service: "s"}},
		`its node "o" is missing`:                  &HealthCheck{Node: "o", CheckID: "c"},
		`its node "p" is missing`:                  &Coordinate{Node: "p"},
		"Must provide node":                        &Node{Address: "x"},
		"Must provide key":                         &DirEntry{},
		"Bad node ID: uuid string is wrong length": &Node{Node: "n", Address: "x", ID: "x"},
	} {
		b := m.store.NewBatch()
		refusal, err := Restore(b, r)
		require.NoError(t, err)
		require.Equal(t, want, refusal)
		require.NoError(t, b.Commit(store.NoSync))
	}
	require.Empty(t, m.dump(t, FirstKey, LastKey))
}

// drawRecord returns a function that makes a node, an instance or a check. They often collide, or belong to nothing.
func drawRecord(t *rapid.T) func() Portable {
	one := func(of ...string) string { return rapid.SampledFrom(of).Draw(t, "field") }
	node, id, service := one("n", "n", "N", "m"), one("", "a", "a", "A", "b"), one("web", "web", "db")
	switch tag := one("x", "y"); one("node", "instance", "check", "check") {
	case "node":
		nodeID := one("", "11111111-1111-1111-1111-111111111111")
		return func() Portable { return &Node{ID: nodeID, Node: node, Address: tag} }
	case "instance":
		return func() Portable {
			return &Instance{Node: node, NodeService: NodeService{ID: id, Service: service, Tags: []string{tag}}}
		}
	}
	check := HealthCheck{Node: node, CheckID: one("", "c", "d"), ServiceID: id, ServiceName: service, Status: one("", "passing")}
	return func() Portable { c := check; return &c }
}

// What a Restorer keeps changes neither the state nor a refusal.
func TestRestorerEqualsRegistrations(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		quick, plain, restorer := newMachine(), newMachine(), new(Restorer)
		to, want := quick.store.NewBatch(), plain.store.NewBatch()
		for range 100 {
			record := drawRecord(t)
			refusal, err := restorer.Restore(to, record())
			require.NoError(t, err)
			a := applier{reader: reader{view: want}, txn: want, index: 1, unwatched: true}
			require.Equal(t, record().restore(&a), refusal)
		}
		require.NoError(t, errors.Join(to.Commit(store.NoSync), want.Commit(store.NoSync)))
		require.Equal(t, plain.dump(t, FirstKey, LastKey), quick.dump(t, FirstKey, LastKey))
	})
}

// tableReads counts the reads of single rows, by table.
type tableReads struct {
	Txn
	of map[byte]int
}

func (r tableReads) Get(k []byte) ([]byte, bool, error) {
	r.of[k[0]]++
	return r.Txn.Get(k)
}

func TestRestorerReadsAnInstanceOnceForItsChecks(t *testing.T) {
	t.Parallel()
	txn, restorer := tableReads{newMachine().store.NewBatch(), map[byte]int{}}, new(Restorer)
	restore := func(p Portable) {
		refusal, err := restorer.Restore(txn, p)
		require.NoError(t, err)
		require.Empty(t, refusal)
	}
	restore(&Node{Node: "n"})
	clear(txn.of)
	restore(&Instance{Node: "n", NodeService: NodeService{ID: "a", Service: "web"}})
	require.Equal(t, 1, txn.of[tableNodes])
	clear(txn.of)
	for _, id := range []string{"c", "d", "e"} {
		restore(&Node{Node: "n"}) // as in an archive of Consul
		restore(&HealthCheck{Node: "n", CheckID: id, ServiceID: "a", ServiceName: "web", Status: HealthPassing})
	}
	require.Equal(t, map[byte]int{tableServices: 1, tableChecks: 3, tableNodeChecks: 3}, txn.of)
}

func TestUpdateReadsNoIndex(t *testing.T) {
	t.Parallel()
	txn := tableReads{newMachine().store.NewBatch(), map[byte]int{}}
	for i, status := range []string{HealthPassing, HealthWarning} {
		clear(txn.of)
		r, _, err := Apply(txn, uint64(1+i), &Register{Node: "n", Address: "a", Service: &NodeService{Service: "web"},
			Check: &HealthCheck{CheckID: "c", ServiceID: "web", Status: status}}, nil)
		require.NoError(t, err)
		require.True(t, r.OK, r.Err)
	}
	require.Equal(t, 1, txn.of[tableChecks])
	require.Zero(t, txn.of[tableNodeServices]+txn.of[tableNodeChecks])
}
