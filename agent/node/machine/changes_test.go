package machine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/level"
	"concord/raft"
	"concord/store"
)

// inCluster gives a machine the epoch that versions need.
func inCluster(t require.TestingT, m *Machine) *Machine {
	_, err := m.Apply([]raft.Entry{{Index: m.Index() + 1, Term: 1, Type: raft.EntryConfig,
		Config: &raft.Configuration{Cluster: "cluster"}}})
	require.NoError(t, err)
	return m
}

// agentCopy is a list as a client agent keeps it.
type agentCopy struct {
	client  *catalog.Client
	query   catalog.Query
	version catalog.ListVersion
	list    any
	index   uint64
}

// read brings the copy up to date. It returns the changes, or nil if it got the whole list.
func (c *agentCopy) read(t require.TestingT, m *Machine) *catalog.Changes {
	a, _, err := m.ReadChanges(c.client, time.Time{}, c.query, c.version)
	require.NoError(t, err)
	changes, partial := a.Value.(*catalog.Changes)
	if partial {
		a.Value, _ = catalog.Patch(c.query, c.list, changes)
	}
	c.version, c.list, c.index = a.Version, a.Value, a.Index
	return changes
}

func (c *agentCopy) verify(t require.TestingT, m *Machine) {
	want, _, err := m.Evaluate(c.query)
	require.NoError(t, err)
	require.Equal(t, want.Value, c.list, "%+v", c.query)
	require.Equal(t, want.Index, c.index, "%+v", c.query)
}

// rowCounter counts the lookups and the scanned rows of its snapshots.
type rowCounter struct {
	store.Store
	rows int
}

type countedRows struct {
	store.Snapshot
	of *rowCounter
}

func (s *rowCounter) NewSnapshot() (store.Snapshot, error) {
	snap, err := s.Store.NewSnapshot()
	return countedRows{snap, s}, err
}

func (s countedRows) Get(key []byte) ([]byte, bool, error) {
	s.of.rows++
	return s.Snapshot.Get(key)
}

func (s countedRows) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return s.Snapshot.Scan(lo, hi, func(key, value []byte) bool {
		s.of.rows++
		return fn(key, value)
	})
}

func setKey(name, value string) catalog.Command {
	return &catalog.KVWrite{Op: catalog.KVSet, Key: name, Value: []byte(value)}
}

func TestAChangeCostsTheSameInAListOfAnySize(t *testing.T) {
	t.Parallel()
	costs := func(size int) (rows []int) {
		g := newGuarded(t)
		m, counter := inCluster(t, g.Machine), &rowCounter{Store: g.st}
		m.setStore(counter)
		write := func(i int, status string) {
			r, id := checked("the only node", status), fmt.Sprint(i)
			r.Service.ID, r.Service.Connect.Native, r.Check.ServiceID, r.Check.CheckID = id, true, id, id
			g.apply(r)
			g.apply(setKey("k/"+id, status))
		}
		for i := range size {
			write(i, catalog.HealthPassing)
		}
		for i, c := range []agentCopy{{query: lookup}, {query: &catalog.HealthServiceQuery{Service: "web", Mesh: true}},
			{query: &catalog.KVListQuery{Prefix: "k/"}}, {query: &catalog.KVListQuery{}, client: &g.client},
			{query: &catalog.KVKeysQuery{Separator: "/"}, client: &g.client}} {
			require.Nil(t, c.read(t, m))
			require.Empty(t, c.read(t, m).Changed)
			write(i, catalog.HealthCritical)
			counter.rows = 0
			other := c
			changes := c.read(t, m)
			require.Len(t, changes.Changed, 1)
			require.Empty(t, c.read(t, m).Changed)
			rows = append(rows, counter.rows)
			require.Same(t, changes, other.read(t, m))
			require.Empty(t, other.read(t, m).Changed)
			require.Equal(t, rows[i], counter.rows, "a second agent reads nothing from the store")
		}
		return rows
	}
	few := costs(100)
	t.Log(few)
	require.Equal(t, few, costs(10_000))
}

func TestAQuietListResumes(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", catalog.MaxKeySize-10)
	for name, meanwhile := range map[string]func(*Machine, Stores) *Machine{
		"restart": func(m *Machine, stores Stores) *Machine {
			_, err := m.Flush()()
			require.NoError(t, err)
			return machineOn(t, stores)
		},
		"another server": func(m *Machine, _ Stores) *Machine {
			other := machineOn(t, newDisks())
			receive(t, other, chunks(t, m, "other"))
			return other
		},
		"forgotten tombstones": func(m *Machine, _ Stores) *Machine {
			for i := range 5000 {
				do(t, m, setKey(fmt.Sprint(i), ""))
				do(t, m, &catalog.KVWrite{Op: catalog.KVDelete, Key: fmt.Sprint(i)})
			}
			return m
		},
		"full journal": func(m *Machine, _ Stores) *Machine {
			busy := agentCopy{query: &catalog.KVKeysQuery{Prefix: "x"}}
			for i := range 3 * bookSize / 2 / len(long) {
				do(t, m, setKey(long, fmt.Sprint(i)))
				do(t, m, &catalog.Register{Node: "busy", Address: "192.0.2.1",
					Service: &catalog.NodeService{ID: long, Service: "busy", Port: i}})
				require.Equal(t, i > 0, busy.read(t, m) != nil)
			}
			for _, b := range []book{m.journal.keys, m.journal.records} {
				touches := 0
				for _, c := range b.chains {
					touches += len(c.touches)
				}
				require.LessOrEqual(t, touches*len(long), bookSize)
			}
			return m
		},
	} {
		stores := newDisks()
		m := inCluster(t, machineOn(t, stores))
		do(t, m, checked("n1", catalog.HealthPassing))
		do(t, m, setKey("k1", ""))
		copies := []*agentCopy{{query: lookup}, {query: &catalog.KVListQuery{Prefix: "k"}}}
		for _, c := range append(copies, copies...) {
			c.read(t, m)
		}
		m = meanwhile(m, stores)
		for _, c := range copies {
			early := *c
			require.NotNil(t, early.read(t, m), name)
			early.verify(t, m)
		}
		do(t, m, checked("n2", catalog.HealthPassing))
		do(t, m, setKey("k2", ""))
		for _, c := range copies {
			require.NotNil(t, c.read(t, m), name)
			c.verify(t, m)
		}
	}
}

func TestAVersionThatDoesNotFitGetsTheWholeList(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	m := inCluster(t, g.Machine)
	g.set("1")
	g.write("hidden", nil)
	c := agentCopy{query: &catalog.KVListQuery{View: "paged"}, client: &g.client}
	c.read(t, m)
	for name, alter := range map[string]func(*catalog.ListVersion){
		"future":  func(v *catalog.ListVersion) { v.Index++ },
		"cluster": func(v *catalog.ListVersion) { v.Epoch.Cluster++ },
		"restore": func(v *catalog.ListVersion) { v.Epoch.Restore++ },
		"rights":  func(v *catalog.ListVersion) { v.Rights = "" },
	} {
		other := c
		alter(&other.version)
		require.Nil(t, other.read(t, m), name)
		require.Equal(t, c, other, name)
	}
	c.version.Index = 1
	require.Equal(t, &catalog.Changes{Since: 1, Changed: c.list, Removed: []catalog.Removed{}}, c.read(t, m))
	_, _, err := m.ReadChanges(&catalog.Client{Token: "unknown"}, time.Time{}, c.query, c.version)
	require.ErrorIs(t, err, catalog.ErrNoToken)

	unrelated := catalog.Policy{ID: "2" + tokenID[1:], Name: "unrelated", Compiled: acl.NewRules()}
	require.Empty(t, do(t, m, &catalog.WritePolicy{Policy: unrelated, Create: true}).Err)
	require.NotNil(t, c.read(t, m))

	g.write("k1", make([]byte, m.chunkBytes))
	g.write("k2", nil)
	require.Nil(t, c.read(t, m), "the changes exceed a page")
	require.Zero(t, c.version)
}

// The journal has a command before the state does, and a restore empties it before the state is replaced.
func TestTheJournalShowsOnlyThePastOfAState(t *testing.T) {
	t.Parallel()
	m, topic := machineOn(t, memory{}), catalog.Topics(lookup)[0]
	for _, node := range []string{"a", "b", "c"} {
		do(t, m, checked(node, catalog.HealthPassing))
	}
	touches, _ := m.journal.upTo(2)(topic, 1)
	require.Len(t, touches, 1)
	m.journal.reset(do(t, m, setKey("k", "")).Index)
	do(t, m, checked("d", catalog.HealthPassing))
	_, known := m.journal.upTo(3)(topic, 3)
	require.False(t, known)
}

func drawGatewayEntry(t *rapid.T, kind, name string) catalog.Command {
	fields := fmt.Sprintf(`"Services":[{"Name":%q}]`, rapid.SampledFrom([]string{"*", "web", "db"}).Draw(t, "to"))
	if kind == catalog.KindIngressGateway {
		fields = `"Listeners":[{"Port":80,"Protocol":"http",` + fields + `}]`
	}
	return entryOf(kind, name, fields)
}

func entryOf(kind, name, fields string) catalog.Command {
	text := fmt.Sprintf(`{"Kind":%q,"Name":%q,%s}`, kind, name, fields)
	return &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: kind, Name: name, Text: text}}
}

// drawMeshChange lets proxies, gateways and plain instances replace each other.
func drawMeshChange(t *rapid.T) catalog.Command {
	one := func(of ...string) string { return rapid.SampledFrom(of).Draw(t, "one") }
	cmd := drawInstanceChange(t)
	if r, ok := cmd.(*catalog.Register); ok && r.Service != nil {
		s := r.Service
		s.Kind = one(catalog.KindTerminatingGateway, "", catalog.KindIngressGateway, catalog.KindProxy)
		s.Service, s.Connect.Native = one("edge", "web", "Gate", "Edge"), one("", "", "native") != ""
		s.Proxy = (&catalog.ProxyConfig{DestinationServiceName: one("web", "Web", "db")}).Proxy()
		return r
	}
	switch one("", "", "", "", "defaults", "gateway", "", "") {
	case "defaults":
		return entryOf("service-defaults", one("web", "db"),
			one(`"Protocol":"http"`, `"Protocol":"tcp"`, `"Destination":{"Addresses":["example.com"],"Port":80}`))
	case "gateway":
		return drawGatewayEntry(t, one(catalog.KindTerminatingGateway, catalog.KindIngressGateway), one("edge", "gate", "web"))
	}
	return cmd
}

func TestCopiesFollowTheGatewaysOfTheMesh(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := inCluster(t, machineOn(t, memory{}))
		format := rapid.SampledFrom([]uint8{level.Concord4, level.Concord5}).Draw(t, "format")
		_, err := m.Apply(command(m, wire.AppendLevels(nil, &wire.Levels{Allowed: format, Final: true})))
		require.NoError(t, err)
		require.Empty(t, do(t, m, entryOf("proxy-defaults", "global", `"Config":{"protocol":"http"}`)).Err)
		require.Empty(t, do(t, m, drawGatewayEntry(t, catalog.KindTerminatingGateway, "edge")).Err)
		do(t, m, drawGatewayEntry(t, rapid.SampledFrom([]string{catalog.KindIngressGateway,
			catalog.KindTerminatingGateway}).Draw(t, "kind"), "gate"))
		var copies []*agentCopy
		for _, q := range []catalog.HealthServiceQuery{{Mesh: true}, {Ingress: true}, {Mesh: true, PassingOnly: true}} {
			q.Service = "web"
			copies = append(copies, &agentCopy{query: &q})
		}
		for range 40 {
			do(t, m, drawMeshChange(t))
			c := copies[rapid.IntRange(0, len(copies)-1).Draw(t, "reader")]
			before := *c
			c.read(t, m)
			if c.verify(t, m); c.version == before.version {
				require.Equal(t, before.list, c.list)
			}
		}
	})
}
