package daemon

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/prng"
	"concord/internal/test/tier"
	"concord/store"
	"concord/store/memstore"
)

var allOwners = []string{theNode, "web", "pay", "web-sidecar-proxy", "pay-sidecar-proxy", "consul"}

// holder is a client whose token may write some owners. The model decides by that list, and not by package acl.
type holder struct {
	token  string
	writes []string
}

// holders have no rights, all rights, one name, a service identity, or all names but one. The last is for the agent.
func holders() (all []holder) {
	lists := [][]string{nil, allOwners, {"web", "web-sidecar-proxy"}, {"pay", "pay-sidecar-proxy"}}
	for i, name := range slices.Backward(allOwners) {
		lists = append(lists, slices.Delete(slices.Clone(allOwners), i, i+1), []string{name})
	}
	for i, names := range lists {
		all = append(all, holder{catalog.Fingerprint(numbered(2, i)), names})
	}
	return all
}

func numbered(kind, i int) string { return fmt.Sprintf("%08d-0000-4000-8000-%012d", kind, i) }

// syncedAgent is the local state of a server, with the real catalog behind it.
type syncedAgent struct {
	*testing.T
	state *local.State
	db    *memstore.Store
	index uint64
	now   time.Duration
}

func newSyncedAgent(t *testing.T, clients []holder) *syncedAgent {
	a := &syncedAgent{T: t, db: memstore.Open(memstore.NewDisk())}
	for i, h := range clients {
		rules := writerOf(h.writes...)
		rules.AddPrefix(acl.Service, "", acl.Rule{Policy: acl.MayRead})
		policy := catalog.Policy{ID: numbered(0, i+100), Name: fmt.Sprint("p", i), Compiled: rules}
		require.Empty(t, a.apply(&catalog.WritePolicy{Create: true, Policy: policy}).Err)
		require.Empty(t, a.apply(&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: numbered(1, i),
			SecretID: numbered(2, i), Grants: catalog.Grants{Policies: []catalog.Link{{ID: policy.ID}}}}}).Err)
	}
	cfg := local.Config{Node: "n", NodeID: numbered(3, 0), Address: "192.0.2.1", Datacenter: "dc1", Server: true,
		SidecarMinPort: 21000, SidecarMaxPort: 21255, CheckUpdateInterval: -1, // no output is left for a later request
		Tokens: local.Tokens{Agent: clients[len(clients)-1].token, Configured: clients[1].token, Default: clients[0].token}}
	require.Empty(t, a.apply(&catalog.Register{Node: cfg.Node, ID: cfg.NodeID, Address: cfg.Address, Datacenter: "dc1",
		Service: &catalog.NodeService{ID: "consul", Service: "consul"},
		Checks: []*catalog.HealthCheck{{CheckID: catalog.SerfCheckID, Status: catalog.HealthPassing},
			{CheckID: "raft", ServiceID: "consul"}}}).Err)
	a.state = local.New(cfg.WithDefaults(), prng.New(1), 0)
	a.sync()
	return a
}

func (a *syncedAgent) apply(cmd catalog.Command) catalog.Result {
	a.index++
	b := a.db.NewBatch()
	r, _, err := catalog.Apply(b, a.index, cmd, nil)
	require.NoError(a, err)
	require.NoError(a, b.Commit(store.NoSync))
	return r
}

func (a *syncedAgent) read(q catalog.Query) catalog.Answer {
	snap, err := a.db.NewSnapshot()
	require.NoError(a, err)
	defer snap.Close()
	answer, err := catalog.Run(snap, q)
	require.NoError(a, err)
	return answer
}

func (a *syncedAgent) serve() {
	for ops, rounds := a.state.Output().Requests, 0; len(ops) > 0; ops = a.state.Output().Requests {
		rounds++
		require.Less(a, rounds, 200, "the syncs do not end")
		for _, op := range ops {
			if op.After != 0 {
				continue
			}
			var r local.Reply
			if op.Command != nil {
				r.Result = a.apply(&catalog.Guarded{Client: catalog.Client{Token: op.Token, Datacenter: "dc1"},
					Command: op.Command})
			}
			for _, q := range op.Queries {
				r.Answers = append(r.Answers, a.read(q))
			}
			a.state.Replied(a.now, op.ID, r)
		}
	}
}

// sync serves the agent's changes, and then a full sync.
func (a *syncedAgent) sync() {
	a.serve()
	a.now += 3 * time.Minute
	a.state.Tick(a.now)
	a.serve()
}

func (a *syncedAgent) change(h holder, f endpoint.AgentChange) error {
	rights := a.read(&catalog.RightsQuery{Client: catalog.Client{Token: h.token, Datacenter: "dc1"}}).Value.(*catalog.Rights)
	a.state.Note("")
	a.state.Caller(h.token)
	defer a.state.Await(func() {})
	return f(authorizedChange{now: a.now, state: a.state, by: rights, node: "n", token: []byte(h.token)})
}

// modelRow is a service or check, at the agent or in the catalog.
type modelRow struct {
	owner       string
	destination string // of a proxy
	service     string // the ID of the service itself, or of a check's
	parent      string // of a sidecar
	standby     bool
	definition  string
	result      string
}

func serviceRow(s *catalog.NodeService) modelRow {
	return modelRow{owner: s.Service, service: s.ID, destination: s.Proxy.Config().DestinationServiceName,
		definition: fmt.Sprint(s.Port)}
}

func checkRow(c *catalog.HealthCheck) modelRow {
	r := modelRow{owner: c.ServiceName, service: c.ServiceID, definition: c.Name + c.Notes}
	if c.ServiceID == "" {
		r.owner = theNode
	}
	if c.Type != local.KindAlias { // an alias follows other checks
		r.result = c.Status + c.Output
	}
	return r
}

func shortly(token []byte) string { return fmt.Sprintf(" by %.4x", token) }

func (a *syncedAgent) localRows() map[string]modelRow {
	rows := map[string]modelRow{}
	for _, s := range a.state.Services() {
		r := serviceRow(&s.Service)
		r.parent, r.standby, r.definition = s.Definition.SidecarOf, s.Standby, r.definition+shortly(s.Definition.Token)
		rows["service "+s.Service.ID] = r
	}
	for _, c := range a.state.Checks() {
		r := checkRow(&c.Check)
		r.standby, r.definition = c.Standby, r.definition+shortly(c.Definition.Token)
		rows["check "+c.Check.CheckID] = r
	}
	return rows
}

func (a *syncedAgent) catalogRows() map[string]modelRow {
	rows := map[string]modelRow{}
	for _, s := range a.read(&catalog.NodeServicesQuery{Node: "n"}).Value.(*catalog.NodeServices).Services {
		rows["service "+s.ID] = serviceRow(s)
	}
	for _, c := range a.read(&catalog.NodeChecksQuery{Node: "n"}).Value.([]*catalog.HealthCheck) {
		rows["check "+c.CheckID] = checkRow(c)
	}
	return rows
}

// cascades names the rows of the agent that change without a permission of their own, with the reason.
func cascades(before, after map[string]modelRow) map[string]string {
	excused := map[string]string{}
	for id, old := range before {
		now, stays := after[id]
		parent := "service " + before["service "+old.service].parent
		_, had := before[parent]
		_, has := after[parent]
		switch {
		case !stays && had && !has:
			excused[id] = "a sidecar and its checks go with their parent"
		case stays && old.standby && !now.standby && old.owner == now.owner && old.definition == now.definition:
			excused[id] = "what stood by takes a free ID"
		case stays && now.standby && !old.standby && beginsMaintenance(id, before, after):
			excused[id] = "a maintenance mode takes its ID from a check in another case"
		}
	}
	return excused
}

// beginsMaintenance tells whether the check of a maintenance mode is new, and has this ID in another case.
func beginsMaintenance(id string, before, after map[string]modelRow) bool {
	for other := range after {
		if _, had := before[other]; !had && strings.EqualFold(id, other) &&
			(other == "check _node_maintenance" || strings.HasPrefix(other, "check _service_maintenance:")) {
			return true
		}
	}
	return false
}

// unpermitted lists the changes of rows that a client may not make.
func (h holder) unpermitted(before, after map[string]modelRow, excused map[string]string) (all []string) {
	for _, id := range slices.Concat(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after))) {
		old, now := before[id], after[id]
		if old == now || excused[id] != "" {
			continue
		}
		needs := []string{old.owner, now.owner}
		if now.definition != old.definition || now.destination != old.destination {
			needs = append(needs, now.destination)
		}
		if old.owner == "" { // these IDs are taken, although the agent may have no such row
			needs = append(needs, map[string]string{"check serfhealth": theNode, "check _node_maintenance": theNode,
				"service consul": "consul"}[strings.ToLower(id)])
		}
		if slices.ContainsFunc(needs, func(o string) bool { return o != "" && !slices.Contains(h.writes, o) }) {
			all = append(all, fmt.Sprintf("%s: %+v became %+v", id, old, now))
		}
	}
	return all
}

// changeDrawer draws names, IDs and references independently of each other.
type changeDrawer struct{ *rand.Rand }

func (d changeDrawer) of(all ...string) string { return all[d.IntN(len(all))] }

func (d changeDrawer) serviceID() string {
	return d.of("web", "web", "pay", "pay", "WEB", "Pay", "edge", "edge", "edge-sidecar-proxy", "Edge-Sidecar-Proxy",
		"web-sidecar-proxy", "web:1", "Consul")
}

func (d changeDrawer) checkID() string {
	if d.IntN(5) == 0 {
		return d.of("serfHealth", "serfhealth", "_node_maintenance", "_NODE_maintenance", "_service_maintenance:pay",
			"_Service_Maintenance:pay", "Raft")
	}
	return d.of("health", "health", "Health", "disk", "service:web", "SERVICE:pay", "service:web:1",
		"service:edge-sidecar-proxy:1")
}

func (d changeDrawer) check() local.CheckDefinition {
	return local.CheckDefinition{ID: d.checkID(), Name: d.of("a", "b"), TTL: 1000 * time.Hour,
		Status: d.of(catalog.HealthPassing, catalog.HealthCritical)}
}

func (d changeDrawer) checks() (all []local.CheckDefinition) {
	for range d.IntN(3) {
		c := d.check()
		c.ID, c.ServiceID = d.of("", c.ID), d.of("", "pay")
		all = append(all, c)
	}
	return all
}

func (d changeDrawer) service() local.ServiceDefinition {
	def := local.ServiceDefinition{ID: d.serviceID(), Name: d.of("web", "pay"), Port: 1 + d.IntN(2), Checks: d.checks()}
	proxy := catalog.ProxyConfig{DestinationServiceName: d.of("web", "pay")}
	switch d.IntN(6) {
	case 0:
		def.Kind, def.Name, def.Proxy = catalog.KindProxy, d.of("web", "web-sidecar-proxy", "pay-sidecar-proxy"), proxy.Proxy()
	case 1, 2:
		def.Sidecar = &local.ServiceDefinition{}
	case 3:
		def.Sidecar = &local.ServiceDefinition{Name: d.of("", "", "pay-sidecar-proxy"), Checks: d.checks(),
			Proxy: proxy.Proxy()}
	}
	return def
}

func (d changeDrawer) request() (kind string, f endpoint.AgentChange) {
	service, check, serviceID, checkID, on := d.service(), d.check(), d.serviceID(), d.checkID(), d.IntN(3) > 0
	switch d.IntN(11) {
	case 0, 1, 2:
		return "register a service", func(a endpoint.AgentState) error { return a.AddService(service) }
	case 3:
		return "register a service, replacing checks",
			func(a endpoint.AgentState) error { return a.AddServiceReplacingChecks(service) }
	case 4, 5:
		check.ServiceID = d.of("", "web", "pay", serviceID, "absent")
		return "register a check", func(a endpoint.AgentState) error { return a.AddCheck(check) }
	case 6:
		return "update a check", func(a endpoint.AgentState) error { return a.SetTTL(checkID, check.Status, check.Name) }
	case 7:
		serviceID = d.of("", serviceID, serviceID)
		return "maintenance", func(a endpoint.AgentState) error { return a.Maintenance(serviceID, on, "") }
	case 8:
		return "deregister a check", func(a endpoint.AgentState) error { return a.RemoveCheck(checkID) }
	}
	return "deregister a service", func(a endpoint.AgentState) error { return a.RemoveService(serviceID) }
}

// Whatever a client asks of an agent, each service or check that changes is one that its token may write, under both
// its old and its new owner. That holds at the agent, and in the catalog once the agent has lent its own tokens. The
// test lists the cascades that it excuses, and prints its counts with -v.
func TestAgentChangesOnlyWhatTheTokenMayWrite(t *testing.T) {
	t.Parallel()
	counts, clients := map[string]int{}, holders()
	for seed := range tier.Size[uint64](60, 3000) {
		a, d := newSyncedAgent(t, clients), changeDrawer{rand.New(rand.NewPCG(seed, 0))}
		for step := range 60 {
			h := clients[[]int{1, 2, 3, d.IntN(len(clients)), d.IntN(len(clients))}[d.IntN(5)]]
			kind, f := d.request()
			if faults := a.judge(h, kind, f, counts); len(faults) > 0 {
				counts[kind+": unpermitted"]++
				t.Errorf("seed %d, step %d: %s with a token for %q: %s", seed, step, kind, h.writes, faults[0])
				break
			}
		}
	}
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		t.Log(what, counts[what])
		if kind, ok := strings.CutSuffix(what, ": requests"); ok {
			require.Positive(t, counts[kind+": denied"], kind)
			require.Positive(t, counts[kind+": changed something"], kind)
		}
	}
}

// judge makes a request, and returns what it has changed without the permission, or what could not be synced.
func (a *syncedAgent) judge(h holder, kind string, f endpoint.AgentChange, counts map[string]int) []string {
	before, stored := a.localRows(), a.catalogRows()
	err := a.change(h, f)
	counts[kind+": requests"]++
	if denied := new(catalog.Denied); errors.As(err, &denied) {
		require.NotEqual(a, allOwners, h.writes, "%s is denied a token for everything: %v", kind, err)
		counts[kind+": denied"]++
	}
	if err != nil {
		require.Equal(a, before, a.localRows(), "%s is refused", kind)
		return nil
	}
	a.sync()
	after := a.localRows()
	synced := a.catalogRows()
	if !maps.Equal(before, after) {
		counts[kind+": changed something"]++
	}
	excused := cascades(before, after)
	for id, why := range excused {
		if !slices.Contains(h.writes, before[id].owner) {
			counts["excused: "+why]++
		}
	}
	faults := h.unpermitted(before, after, excused)
	for id, old := range before {
		// A row that stood by is new only to the catalog. The agent's rows have shown who may change it.
		if _, taken := stored[id]; old.standby && !taken {
			excused[id] = "what stood by enters the catalog"
		}
	}
	faults = append(faults, h.unpermitted(stored, synced, excused)...)
	for _, id := range slices.Sorted(maps.Keys(after)) {
		if r := after[id]; !r.standby && synced[id].owner != r.owner {
			faults = append(faults, fmt.Sprintf("%s: %+v stays out of the catalog", id, r))
		}
	}
	return faults
}
