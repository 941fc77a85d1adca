package catalog

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/raft/autopilot"
	"concord/store"
	"concord/store/memstore"
	"concord/swim/coordinate"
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
		known: &m.known}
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

// Small alphabets, so that names often meet.
var (
	someNodes    = []string{"n1", "n2", "N2", "n", "n\x00"}
	someIDs      = []string{"", "", "11111111-aaaa-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"}
	someServices = []string{"web", "Web", "db", "w\x00"}
	someTags     = [][]string{nil, {"a"}, {"b", "a", "b"}, {""}}
	someChecks   = []string{"c1", "c2", "serfHealth"}
	someStates   = []string{"passing", "warning", "critical", "", "odd"}
	someSessions = []string{"33333333-3333-3333-3333-333333333333", "44444444-4444-4444-4444-444444444444",
		"55555555-5555-5555-5555-555555555555"}
	someSessionNames = []string{"", "s", "s", "S"}
	someQueryIDs     = []string{"66666666-6666-6666-6666-66666666666a", "77777777-7777-7777-7777-777777777777",
		"88888888-8888-8888-8888-888888888888"}
	someQueryNames = []string{"", "a", "A", "ab", "abc", "b", "a\x00", "77777777-7777-7777-7777-777777777777"}
	someMetas      = []map[string]string{nil, nil, {"os": "a"}, {"os": "b", "x": ""}}
	someKeys       = []string{"a", "a/", "a/b", "a/b/c", "a/c", "ab", "b", "\x00", "a\xff", "a\xff\xff", "\xff"}
	somePrefixes   = append([]string{"", "a/b/", "zz"}, someKeys...)
)

func pick[T any](t *rapid.T, from []T, what string) T { return rapid.SampledFrom(from).Draw(t, what) }

func drawCommand(t *rapid.T, o *oracle, index uint64) Command {
	switch rapid.IntRange(0, 32).Draw(t, "command") {
	case 28, 29, 30, 31:
		return drawPrepared(t)
	case 32:
		return &DeleteQuery{pick(t, someQueryIDs, "id")}
	case 19, 20, 21:
		return drawSession(t)
	case 23, 24:
		c := &EndLockDelays{}
		for _, k := range sortedKeys(o.delays, strings.Compare) {
			began := o.delays[k].CreateIndex - uint64(rapid.IntRange(0, 1).Draw(t, "late"))
			c.Delays = append(c.Delays, LockDelay{Key: k, RaftIndex: RaftIndex{CreateIndex: began}})
		}
		return c
	case 25:
		op := pick(t, []KVOp{KVSet, KVCAS}, "op")
		return &WriteWithTTL{*drawKV(t, index, op), pick(t, []time.Duration{MinKeyTTL, time.Hour}, "ttl")}
	case 26, 27:
		c := &EndKeys{}
		for _, k := range sortedKeys(o.ttls, strings.Compare) {
			began := o.ttls[k].CreateIndex - uint64(rapid.IntRange(0, 1).Draw(t, "late"))
			c.Keys = append(c.Keys, KeyTTL{Key: k, RaftIndex: RaftIndex{CreateIndex: began}})
		}
		return c
	case 22:
		return &DestroySession{pick(t, someSessions, "session")}
	case 14, 15, 16, 17, 18:
		return &TxnWrite{drawTxn(t, o, index, append(writeVerbs, readVerbs...))}
	case 12, 13:
		u := &UpdateCoordinates{}
		for range rapid.IntRange(1, 3).Draw(t, "updates") {
			c := Coordinate{Node: pick(t, someNodes, "node"), Coord: coordinate.New()}
			c.Segment = pick(t, []string{"", "", "alpha"}, "segment")
			c.Coord.Vec[0] = float64(rapid.IntRange(-2, 2).Draw(t, "at")) / 100
			u.Updates = append(u.Updates, c)
		}
		return u
	case 0, 1, 2, 3:
		return drawRegister(t)
	case 4, 5:
		d := &Deregister{Node: pick(t, someNodes, "node"), NodeID: pick(t, someIDs, "of")}
		switch rapid.IntRange(0, 4).Draw(t, "what") {
		case 0, 1:
			d.ServiceID = pick(t, someServices, "service")
		case 2, 3:
			d.CheckID = pick(t, someChecks, "check")
		}
		return d
	case 6:
		if rapid.Bool().Draw(t, "authority") {
			return drawAuthority(t, index)
		}
		return &SetAutopilot{
			Config: AutopilotConfig{Config: autopilot.Config{MinQuorum: uint(rapid.IntRange(0, 2).Draw(t, "quorum"))}, RaftIndex: RaftIndex{ModifyIndex: rapid.Uint64Range(0, index).Draw(t, "cas")}},
			CAS:    rapid.Bool().Draw(t, "isCAS"),
		}
	case 7, 8, 9:
		return drawKV(t, index, pick(t, []KVOp{KVSet, KVSet, KVDelete, KVDeleteTree}, "op"))
	default:
		return drawKV(t, index, KVOp(rapid.IntRange(int(KVSet), int(KVUnlock)).Draw(t, "op")))
	}
}

func drawKV(t *rapid.T, index uint64, op KVOp) *KVWrite {
	return &KVWrite{
		Op:      op,
		Key:     pick(t, someKeys, "key"),
		Value:   pick(t, [][]byte{nil, []byte("x"), []byte("yy")}, "value"),
		Flags:   uint64(rapid.IntRange(0, 1).Draw(t, "flags")),
		Index:   rapid.Uint64Range(0, index).Draw(t, "index"),
		Session: pick(t, someSessions, "session"),
	}
}

func drawPrepared(t *rapid.T) Command {
	return &WriteQuery{Update: rapid.Bool().Draw(t, "update"), Query: PreparedQuery{
		ID:       pick(t, someQueryIDs, "id"),
		Name:     pick(t, someQueryNames, "name"),
		Session:  pick(t, append([]string{"", "", ""}, someSessions...), "session"),
		Template: QueryTemplateOptions{Type: pick(t, []string{"", TemplatePrefix}, "template")},
		Service:  ServiceQuery{Service: "web", Tags: pick(t, someTags, "tags")},
	}}
}

func drawSession(t *rapid.T) Command {
	return &CreateSession{Session{
		ID:         pick(t, someSessions, "session"),
		Name:       pick(t, someSessionNames, "name"),
		Node:       pick(t, someNodes, "node"),
		Behavior:   pick(t, []string{BehaviorRelease, BehaviorDelete}, "behavior"),
		LockDelay:  pick(t, []time.Duration{0, 0, time.Second, time.Hour}, "delay"),
		NodeChecks: pick(t, [][]string{nil, nil, {"c1"}, {"c1", "c2"}}, "checks"),
	}}
}

func drawRegister(t *rapid.T) Command {
	r := &Register{
		ID:             pick(t, someIDs, "id"),
		Node:           pick(t, someNodes, "node"),
		Address:        pick(t, []string{"10.0.0.1", "10.0.0.2"}, "address"),
		NodeMeta:       pick(t, someMetas, "meta"),
		SkipNodeUpdate: rapid.Bool().Draw(t, "skip"),
	}
	if r.SkipNodeUpdate && rapid.Bool().Draw(t, "own") {
		r.NodeID = pick(t, someIDs, "nodeID")
	}
	if rapid.Bool().Draw(t, "withService") {
		r.Service = &NodeService{
			ID:      pick(t, append([]string{""}, someServices...), "serviceID"),
			Service: pick(t, someServices, "service"),
			Tags:    pick(t, someTags, "tags"),
			Port:    rapid.IntRange(0, 1).Draw(t, "port"),
			Address: pick(t, []string{"", "", "10.0.0.2", "10.0.0.3"}, "at"),
			Mesh:    Mesh{Connect: Connect{Native: pick(t, []bool{false, false, true}, "native")}},
		}
		if to := pick(t, append([]string{"", ""}, someServices...), "proxyOf"); to != "" {
			r.Service.Kind, r.Service.Proxy = KindProxy, Proxy(fmt.Sprintf(`{"DestinationServiceName":%q}`, strings.Trim(to, "\x00")))
		}
	}
	for range rapid.IntRange(0, 2).Draw(t, "checks") {
		r.Checks = append(r.Checks, followSome(t, &HealthCheck{
			Name:      pick(t, someChecks, "check"),
			Status:    pick(t, someStates, "state"),
			ServiceID: pick(t, append([]string{"", ""}, someServices...), "of"),
			Output:    pick(t, []string{"", "ok"}, "output"),
		}))
	}
	return r
}

// followSome lets some checks follow sessions.
func followSome(t *rapid.T, c *HealthCheck) *HealthCheck {
	if c.Type = pick(t, []string{"", "", typeSession}, "type"); c.Type != "" {
		c.Definition.Probe = &Probe{SessionName: pick(t, someSessionNames[1:], "follows"), HTTP: "x"}
	}
	return c
}

// watchedQueries are queries of each kind with topics, for each possible subject.
func watchedQueries() []Query {
	all := []Query{&AutopilotQuery{}, &AuthorityQuery{}, &AuthorityConfigQuery{}, &RootsQuery{},
		&CoordinatesQuery{}, &SessionsQuery{}, &LocksQuery{}, &LockDelaysQuery{}, &KeyTTLsQuery{},
		&OverviewQuery{}, &UsageQuery{}}
	for _, id := range someSessions {
		all = append(all, &SessionsQuery{ID: id})
	}
	for _, n := range append([]string{"none"}, someNodes...) {
		all = append(all, &OverviewQuery{Node: n}, &CoordinateQuery{n}, &SessionsQuery{Node: n})
	}
	for _, id := range append([]string{""}, someQueryIDs...) {
		all = append(all, &PreparedQueries{id}, &FindQuery{Name: id})
	}
	for _, name := range append([]string{"abcd", "ac", "none"}, someQueryNames...) {
		all = append(all, &FindQuery{Name: name, Explain: true})
	}
	for _, meta := range someMetas[1:] {
		all = append(all, &NodesQuery{meta}, &ServicesQuery{meta}, &InstancesQuery{meta})
		for _, s := range append([]string{"passing", "odd"}, "any", "critical") {
			all = append(all, &StateChecksQuery{s, meta, false}, &StateChecksQuery{s, meta, true})
		}
		for _, s := range append([]string{"WEB", ""}, someServices...) {
			all = append(all, &ServiceChecksQuery{s, meta}, &ServiceNodesQuery{Service: s, Tags: []string{"A"},
				NodeMeta: meta}, &ServiceNodesQuery{Service: s, NodeMeta: meta, Mesh: true},
				&HealthServiceQuery{Service: s, NodeMeta: meta}, &HealthServiceQuery{Service: s, NodeMeta: meta, PassingOnly: true},
				&HealthServiceQuery{Service: s, Mesh: true}, &HealthServiceQuery{Service: s, PassingOnly: true, Mesh: true})
		}
	}
	for _, n := range append([]string{"none"}, someNodes...) {
		all = append(all, &NodeChecksQuery{n}, &NodeServicesQuery{Node: n})
	}
	for _, id := range someIDs[2:] {
		all = append(all, &NodeServicesQuery{Node: id})
	}
	for _, k := range somePrefixes {
		all = append(all, &KVGetQuery{k}, &KVListQuery{Prefix: k})
		all = append(all, &KVKeysQuery{Prefix: k}, &KVKeysQuery{Prefix: k, Separator: "/"},
			&KVKeysQuery{Prefix: k, Separator: "b/"})
	}
	return all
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

var (
	everything = subject{drawCommand, drawQueries, watchedQueries()}
	acls       = subject{drawACL, func(*rapid.T, *oracle, uint64) []Query { return nil }, aclQueries()}
)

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
			checkRefresh(t, m, w, topics, isWoken)
			checkWatch(t, w, m.run(t, w.query), o.run(w.query), index, isWoken, graves == maxGraves, cmd)
		}
		checkGraves(t, m)
	}
	checkEmptied(t, m, index)
}

// drawQueries draws queries without topics for all their changes.
func drawQueries(t *rapid.T, o *oracle, index uint64) []Query {
	list := []Query{&TxnQuery{Ops: drawTxn(t, o, index, readVerbs)}, &UsageQuery{Keys: true},
		&UsageQuery{Keys: true, Bare: true}}
	for _, id := range someSessions {
		list = append(list, &LocksQuery{id})
	}
	for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "none"} {
		list = append(list, &AddressQuery{address})
	}
	from := pick(t, append([]string{"none"}, someNodes...), "from")
	for _, q := range []Query{&NodesQuery{}, &ServiceNodesQuery{Service: "web"}, &HealthServiceQuery{Service: "web"},
		&ServiceChecksQuery{Service: "web"}, &StateChecksQuery{State: HealthAny}} {
		list = append(list, &NearQuery{Node: from, Query: q})
	}
	return append(list, &SinceQuery{Query: &NodesQuery{}, Since: index})
}

// checkRefresh checks that the answer before a command, and the nodes that it touched, give the answer after it.
func checkRefresh(t *rapid.T, m *machine, w *watching, topics []Topic, woken bool) {
	if !woken || !Refreshable(w.query) {
		return
	}
	var nodes []string
	for _, topic := range topics {
		if node := topic.Node(); node != "" {
			nodes = append(nodes, node)
		}
	}
	got, err := Refresh(m.store, w.query, w.answer.Value.([]*CheckServiceNode), nodes)
	require.NoError(t, err)
	require.Equal(t, m.run(t, w.query), got, "%#v", w.query)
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
	for _, n := range someNodes {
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
	for _, id := range someQueryIDs {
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
	require.Empty(t, m.dump(t, tableConfig+1, LastKey))
	r := reader{view: m.store}
	r.scan([]byte{tableIndexes}, func(k, v []byte) bool {
		got, err := decodeIndex(v)
		require.NoError(t, err)
		if kind := TopicKind(k[1]); kind != TopicChecks && len(k) > 2 {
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
		if v == nil || v.endedAt(startTime) {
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
	return fmt.Sprintf("%#v %v\n", c, *s.Weights)
}

func TestCatalogAgreesWithOracle(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { checkAgainstOracle(t, maxGraves, graveBatch, everything) })
}

func TestACLsAgreeWithOracle(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { checkAgainstOracle(t, maxGraves, graveBatch, acls) })
}

func TestCatalogAgreesWithOracleWhenGravesAreForgotten(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		checkAgainstOracle(t, uint64(rapid.IntRange(0, 3).Draw(t, "graves")), uint64(rapid.IntRange(1, 3).Draw(t, "batch")), everything)
	})
}
