package catalog

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/internal/some"
	"concord/catalog/level"
	"concord/store"
	"concord/store/memstore"
)

// machine is a catalog in a store.
type machine struct {
	store                 *memstore.Store
	maxGraves, graveBatch uint64
	known                 CommandCache
}

func newMachine() *machine {
	return &machine{store: memstore.Open(memstore.NewDisk()), maxGraves: maxGraves, graveBatch: graveBatch}
}

func (m *machine) apply(t require.TestingT, index uint64, cmd Command) (Result, []Topic) {
	b := m.store.NewBatch()
	a := applier{reader: reader{view: b}, txn: b, index: index, maxGraves: m.maxGraves, graveBatch: m.graveBatch,
		known: &m.known, format: level.Newest}
	result, topics, err := a.apply(cmd)
	require.NoError(t, err)
	require.NoError(t, b.Commit(store.NoSync))
	return result, topics
}

func (m *machine) run(t require.TestingT, q Query) Answer {
	answer, err := Run(m.store, q)
	require.NoError(t, err)
	require.Contains(t, answers.byType, reflect.TypeOf(answer.Value), "the answer to %T has no number", q)
	return answer
}

// dump returns all keys and values of tables from lo to hi.
func (m *machine) dump(t require.TestingT, lo, hi byte) []string {
	var all []string
	require.NoError(t, m.store.Scan([]byte{lo}, []byte{hi}, func(k, v []byte) bool {
		all = append(all, fmt.Sprintf("%q=%q", k, v))
		return true
	}))
	return all
}

func pick[T any](t *rapid.T, from []T, what string) T { return rapid.SampledFrom(from).Draw(t, what) }

// Generator has the methods of catalogtest.Generator that these tests use.
type Generator interface {
	Command(index uint64) Command
	Core(index uint64) Command
	ACL() Command
	Login() Command
	Routing(services ...string) Command
	PlainQueries(index uint64) []Query
}

// Package catalogtest imports this one, so generator_test.go sets these from outside.
var (
	NewGenerator            func(intn func(int) int, read func(Query) Answer) Generator
	CoreQueries, ACLQueries func() []Query
)

// generator lets rapid make the choices, so that it can shrink a failure.
func generator(t *rapid.T, read func(Query) Answer) Generator {
	return NewGenerator(func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "choice") }, read)
}

func (m *machine) generator(t *rapid.T) Generator {
	return generator(t, func(q Query) Answer { return m.run(t, q) })
}

func (o *oracle) generator(t *rapid.T) Generator {
	return generator(t, func(q Query) Answer { return Answer{Value: o.run(q)} })
}

func drawCommand(t *rapid.T, o *oracle, index uint64) Command { return o.generator(t).Core(index) }

func drawQueries(t *rapid.T, o *oracle, index uint64) []Query {
	return o.generator(t).PlainQueries(index)
}

func drawACL(t *rapid.T, o *oracle, _ uint64) Command {
	cmd := o.generator(t).ACL()
	if bootstrap, ok := cmd.(*BootstrapACL); ok {
		bootstrap.Reset = o.acls.started
	}
	return cmd
}

// watching is a query with its last answer.
type watching struct {
	query   Query
	answer  Answer
	printed string
}

// subject is what a test is about: commands, and queries that are asked after each.
type subject struct {
	command func(*rapid.T, *oracle, uint64) Command
	queries func(*rapid.T, *oracle, uint64) []Query
	watched []Query
}

func everything() subject { return subject{drawCommand, drawQueries, CoreQueries()} }

func acls() subject {
	return subject{drawACL, func(*rapid.T, *oracle, uint64) []Query { return nil }, ACLQueries()}
}

// checkAgainstOracle applies commands to a catalog and to the oracle. After each it compares everything that a client
// could see.
func checkAgainstOracle(t *rapid.T, graves, batch uint64, of subject) {
	m, twin, o := newMachine(), newMachine(), newOracle()
	m.maxGraves, m.graveBatch = graves, batch
	twin.maxGraves, twin.graveBatch = graves, batch
	var watches Watches
	var watched []watching
	for i, q := range of.watched {
		watches.Add(uint64(i), Topics(q))
		a := m.run(t, q)
		require.Equal(t, uint64(1), a.Index, "of nothing: %#v", q)
		watched = append(watched, watching{q, a, show(a.Value)})
	}
	index := uint64(10)
	for range rapid.IntRange(1, 40).Draw(t, "steps") {
		index += uint64(rapid.IntRange(1, 2).Draw(t, "gap"))
		cmd := of.command(t, o, index)
		before := m.dump(t, 0, 0xff)
		result, topics := m.apply(t, index, cmd)
		again, _ := twin.apply(t, index, cmd)
		require.Equal(t, result, again)
		after := m.dump(t, 0, 0xff)
		require.Equal(t, after, twin.dump(t, 0, 0xff), "not deterministic")
		ok, refused := o.apply(index, cmd)
		require.Equal(t, ok, result.OK, "%#v: %v", cmd, result.Err)
		require.Equal(t, refused, result.Err != "", "%#v: %v", cmd, result.Err)
		if len(topics) == 0 || result.Err != "" || !result.OK {
			require.Empty(t, topics)
			require.Equal(t, before, after, "changed something and touched nothing: %#v", cmd)
		}
		if w, ok := cmd.(*KVWrite); ok && w.Op == KVLock && result.OK {
			require.Equal(t, o.kv[w.Key].LockIndex, result.LockIndex)
		}
		if result.Txn != nil {
			require.Equal(t, show(o.answer), show(result.Txn), "%v", result.Txn.Errors)
		}
		for _, q := range of.queries(t, o, index) {
			require.Equal(t, show(o.run(q)), show(m.run(t, q).Value), "%#v", q)
		}
		woken := watches.Touched(topics)
		require.True(t, slices.IsSorted(woken))
		for i := range watched {
			w := &watched[i]
			_, isWoken := slices.BinarySearch(woken, uint64(i))
			checkWatch(t, w, m.run(t, w.query), o.run(w.query), index, isWoken, graves == maxGraves, cmd)
		}
		checkGraves(t, m)
	}
	checkEmptied(t, m, index)
}

func checkWatch(t *rapid.T, w *watching, got Answer, want any, index uint64, woken, precise bool, cmd Command) {
	printed := show(got.Value)
	require.Equal(t, show(want), printed, "%#v after %#v", w.query, cmd)
	require.GreaterOrEqual(t, got.Index, w.answer.Index, "index went backwards: %#v after %#v", w.query, cmd)
	if printed != w.printed {
		require.True(t, woken, "missed wake-up: %#v after %#v", w.query, cmd)
		require.Equal(t, index, got.Index, "answer changed but not its index: %#v after %#v", w.query, cmd)
	}
	if !woken && precise {
		require.Equal(t, w.answer.Index, got.Index, "index changed but nobody was woken: %#v after %#v", w.query, cmd)
	}
	if woken {
		require.Equal(t, index, got.Index, "woken for nothing: %#v after %#v", w.query, cmd)
	}
	w.answer, w.printed = got, printed
}

// checkGraves checks the number of the graves, their bound, and that all belong to dead topics.
func checkGraves(t *rapid.T, m *machine) {
	r := reader{view: m.store}
	counts, graves := map[TopicKind]uint64{}, 0
	r.scan([]byte{tableGraves}, func(k, _ []byte) bool {
		graves++
		counts[TopicKind(k[1])]++
		record, ok := r.get(append([]byte{tableIndexes}, k[10:]...))
		require.True(t, ok, "grave of nothing: %q", k)
		got, err := decodeIndex(record)
		require.NoError(t, err)
		require.True(t, got.dead)
		require.Equal(t, graveKey(Topic{Kind: TopicKind(k[10]), Name: string(k[11:])}, got.index), k)
		return true
	})
	r.scan([]byte{tableGraveStats}, func(k, v []byte) bool {
		stats, err := decodeGraveStats(v)
		require.NoError(t, err)
		require.Equal(t, counts[TopicKind(k[1])], stats.count, "class %d", k[1])
		delete(counts, TopicKind(k[1]))
		return true
	})
	require.Empty(t, slices.Collect(maps.Keys(counts)), "classes whose graves nobody counts")
	dead := 0
	r.scan([]byte{tableIndexes}, func(_, v []byte) bool {
		if i, _ := decodeIndex(v); i.dead {
			dead++
		}
		return true
	})
	require.NoError(t, r.err)
	require.Equal(t, graves, dead)
}

// checkEmptied deletes everything and checks that only indexes remain.
func checkEmptied(t *rapid.T, m *machine, index uint64) {
	for _, n := range some.Nodes {
		index++
		m.apply(t, index, &Deregister{Node: n})
	}
	m.apply(t, index+1, &KVWrite{Op: KVDeleteTree})
	delays := &EndLockDelays{}
	for _, d := range m.run(t, &LockDelaysQuery{}).Value.([]*LockDelay) {
		delays.Delays = append(delays.Delays, *d)
	}
	m.apply(t, index+2, delays)
	ttls := &EndKeys{}
	for _, ttl := range m.run(t, &KeyTTLsQuery{}).Value.([]*KeyTTL) {
		ttls.Keys = append(ttls.Keys, *ttl)
	}
	m.apply(t, index+3, ttls)
	for _, id := range some.QueryIDs {
		m.apply(t, index+4, &DeleteQuery{id})
	}
	m.apply(t, index+5, &CopyACL{Tokens: true})
	for _, token := range m.run(t, &TokensQuery{}).Value.([]*Token) { // the local ones
		m.apply(t, index+6, &DeleteToken{token.AccessorID})
	}
	if a := m.run(t, &AuthorityQuery{}).Value.(*Authority); a != nil {
		a.Config, a.Roots = &AuthorityConfig{}, nil
		m.apply(t, index+7, &WriteAuthority{*a})
	}
	require.Empty(t, m.dump(t, tableNodes, tableIndexes))
	require.Empty(t, m.dump(t, tableConfig+1, tableGatewayNames)) // those are remembered for good
	r := reader{view: m.store}
	r.scan([]byte{tableIndexes}, func(k, v []byte) bool {
		got, err := decodeIndex(v)
		require.NoError(t, err)
		// The topics of all records of a sort are few, and stay.
		if of := (Topic{Kind: TopicKind(k[1]), Name: string(k[2:])}); of.Kind != TopicChecks && of.Name != "" &&
			!slices.Contains([]Topic{anyGateway, meshMembers, meshPlaces}, of) {
			require.True(t, got.dead, "outlives what it is about: %q", k)
		}
		return true
	})
	require.NoError(t, r.err)
}

// show prints a value, with everything behind its pointers, and with sorted maps.
func show(v any) string {
	var b strings.Builder
	switch v := v.(type) {
	case *Changes:
		return show(v.Changed)
	case []*Node:
		for _, n := range v {
			fmt.Fprintf(&b, "%#v\n", *n)
		}
	case map[string][]string:
		fmt.Fprintf(&b, "%#v", v)
	case []*ServiceNode:
		for _, s := range v {
			fmt.Fprintf(&b, "%#v\n", *s)
		}
	case *NodeServices:
		if v != nil {
			fmt.Fprintf(&b, "%#v\n", *v.Node)
			for _, id := range sortedKeys(v.Services, strings.Compare) {
				b.WriteString(showService(v.Services[id]))
			}
		}
	case []*HealthCheck:
		for _, c := range v {
			fmt.Fprintf(&b, "%#v\n", *c)
		}
	case []*CheckServiceNode:
		for _, c := range v {
			fmt.Fprintf(&b, "%#v\n%s%s", *c.Node, showService(c.Service), show(c.Checks))
		}
	case []*NodeOverview:
		for _, o := range v {
			fmt.Fprintf(&b, "%#v\n%s", *o.Node, show(o.Checks))
			for _, s := range o.Services {
				b.WriteString(showService(s))
			}
		}
	case *Usage:
		fmt.Fprintf(&b, "%#v", *v)
	case []*Coordinate:
		for _, c := range v {
			fmt.Fprintf(&b, "%#v\n", *c)
		}
	case []*LockDelay:
		for _, d := range v {
			fmt.Fprintf(&b, "%#v\n", *d)
		}
	case []*KeyTTL:
		for _, t := range v {
			fmt.Fprintf(&b, "%#v\n", *t)
		}
	case []*PreparedQuery:
		for _, q := range v {
			fmt.Fprintf(&b, "%#v\n", *q)
		}
	case string:
		b.WriteString(v)
	case *Rights:
		if v == nil || v.endedAt(some.Time) {
			return decisions(nil)
		}
		b.WriteString(decisions(v.may))
	case []*Policy:
		for _, p := range v {
			fmt.Fprintln(&b, p.ID, p.Name, p.Description, p.Rules, p.Compiled, p.Datacenters, p.RaftIndex)
		}
	case []*Role:
		for _, r := range v {
			fmt.Fprintln(&b, r.ID, r.Name, r.Description, r.Grants, r.RaftIndex)
		}
	case []*Token:
		for _, t := range v {
			fmt.Fprintln(&b, t.AccessorID, t.SecretID, t.Description, t.Roles, t.Grants, t.Local, t.ExpirationTime, t.CreateTime, t.RaftIndex)
		}
	case *ACLChanges:
		fmt.Fprintln(&b, v.There)
		for i := range v.Policies {
			b.WriteString(show([]*Policy{&v.Policies[i]}))
		}
		for i := range v.Roles {
			b.WriteString(show([]*Role{&v.Roles[i]}))
		}
		for i := range v.Tokens {
			b.WriteString(show([]*Token{&v.Tokens[i]}))
		}
	case []*Session:
		for _, s := range v {
			fmt.Fprintf(&b, "%#v\n", *s)
		}
	case *DirEntry:
		if v != nil {
			fmt.Fprintf(&b, "%#v", *v)
		}
	case []*DirEntry:
		for _, e := range v {
			fmt.Fprintf(&b, "%#v\n", *e)
		}
	case []string:
		fmt.Fprintf(&b, "%#v", v)
	case *AutopilotConfig:
		if v != nil {
			fmt.Fprintf(&b, "%#v", *v)
		}
	case *Authority:
		if v != nil {
			fmt.Fprintf(&b, "%#v %s", v.RaftIndex, show(v.Config))
			b.WriteString(show(v.Roots))
		}
	case *AuthorityConfig:
		if v != nil {
			fmt.Fprintf(&b, "%#v", *v)
		}
	case []*Root:
		for _, r := range v {
			fmt.Fprintf(&b, "%#v\n", *r)
		}
	case *TxnAnswer:
		for _, e := range v.Errors { // their texts are Consul's, and not the oracle's matter
			fmt.Fprintf(&b, "operation %d failed\n", e.OpIndex)
		}
		b.WriteString(showTxn(v.Results))
	default:
		panic(fmt.Sprintf("%T", v))
	}
	return b.String()
}

func showService(s *NodeService) string {
	c := *s
	c.Weights = nil
	return fmt.Sprintf("%#v %v\n", c, s.Weights)
}

func TestCatalogAgreesWithOracle(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { checkAgainstOracle(t, maxGraves, graveBatch, everything()) })
}

func TestACLsAgreeWithOracle(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { checkAgainstOracle(t, maxGraves, graveBatch, acls()) })
}

func TestCatalogAgreesWithOracleWhenGravesAreForgotten(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		checkAgainstOracle(t, uint64(rapid.IntRange(0, 3).Draw(t, "graves")), uint64(rapid.IntRange(1, 3).Draw(t, "batch")), everything())
	})
}
