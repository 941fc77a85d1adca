package local

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/internal/text/escape"
)

// State has the true state of a node's own services and checks, and keeps the catalog in step with it
// (https://developer.hashicorp.com/consul/docs/architecture/anti-entropy).
//
// It is a pure state machine: every input has the time as an argument, and Output returns the effects. After New the
// driver calls LoadConfigServices and Restore before it first acts on an Output. Otherwise the agent would remove its
// own services from the catalog. Of IDs that differ only in case, the catalog has one, and the others stand by.
type State struct {
	cfg    Config
	rng    *prng.Rand
	now    time.Duration
	tokens Tokens

	services   map[key]*service
	checks     map[key]*check
	members    map[key][]key     // service -> its checks, ascending
	nodeChecks map[key]struct{}  // the checks that belong to no service
	sharing    map[key]struct{}  // the live checks with SharesHeartbeats
	aliases    []key             // the local alias checks, ascending
	orphans    []CheckDefinition // checks of the configuration that wait for their service
	configured []CheckDefinition // checks of the configuration outside its services
	held       []CheckDefinition // saved checks that wait for a skipped or unrestored service
	timers     *schedule

	skipped      map[key]bool         // services of the configuration that are refused
	unrestored   map[key]bool         // saved services that are unreadable or refused
	beforeReload map[key]*predecessor // only during a reload

	standbyServices []standbyService // the oldest first
	standbyChecks   []standbyCheck

	aliasesStale bool // a check changed that an alias may follow
	reviving     bool // checks that are added now were registered earlier, and start as critical
	restoring    bool // it is still open which of the IDs that differ only in case stand by
	sync         syncer
	address      address

	exposing    map[key]exposing // by the proxies that do it
	told        map[key]struct{} // the proxies for which a configuration entry says it
	exposed     map[key]exposure // by the checks that run through proxies
	reserved    map[key]int      // the ports of checks that did so before the start, and do not yet again
	portless    []string         // the sidecars for which the configuration names no port, in its order
	overridable []string         // the IDs of the configuration's services with EnableTagOverride
	tagsChanged bool             // the tags of their definitions may differ from those on the disk
	ports       AssignedPorts    // as on disk

	running      map[key]CheckDefinition // what the driver runs
	runnersDirty map[key]struct{}
	persistDirty []persistKey          // in order, each once
	persistSet   map[persistKey]uint64 // with the last change of a client (Note) that has touched each
	out          Output

	claims        claims
	claimsChanged bool // the denied claims may differ from those on the disk
}

// key is the ID of a service or check without regard to case, as in the catalog.
type key string

func keyOf(id string) key { return key(strings.ToLower(id)) }

// DiscardOutput says whether to keep none of the output of checks, from their next results on.
func (l *State) DiscardOutput(discard bool) { l.cfg.DiscardOutput = discard }

// service is the entry of a service. It outlives the service until the catalog has forgotten that.
type service struct {
	record     catalog.NodeService
	def        ServiceDefinition // without its checks
	fromConfig bool
	deleted    bool
	inSync     bool
	plain      bool // the catalog gets it without the code of its proxy, which the token may not bring
	published  bool // the catalog has accepted this definition
	absent     bool // since the last full sync it was withdrawn, or the catalog has said that it lacks it
	stranded   bool // it fails or is deleted, and no token is left to tell the catalog
	contested  bool // another service has had its ID in another case
	retagged   bool // its definition has new tags, which replace those in the catalog in spite of EnableTagOverride

	attempts          // to register it
	removal  attempts // to deregister or withdraw it
}

// check is the entry of a check. It outlives the check until the catalog has forgotten that.
type check struct {
	record     catalog.HealthCheck
	def        CheckDefinition
	fromConfig bool
	bundled    bool // registered with its service, and kept on disk as a part of it
	deleted    bool
	inSync     bool
	deferred   bool   // only its output is not in sync
	news       bool   // its output must not be deferred, and no write has carried it yet
	doubted    bool   // the catalog may have lost it since it was stored
	contested  bool   // another check has had its ID in another case
	flight     uint64 // the Op that carries it, or 0
	stored     string // its status in the catalog; empty: not known, or the catalog has another definition

	attempts // to register it or, once it is deleted, to deregister it
	progress
	move
}

// group is what one sync covers: the node, a service with its checks, or a check of the node.
type group struct {
	kind groupKind
	id   key
}

type groupKind uint8

const (
	groupNode groupKind = iota + 1
	groupService
	groupCheck
)

func (g group) compare(o group) int {
	return cmp.Or(cmp.Compare(g.kind, o.kind), cmp.Compare(g.id, o.id))
}

func (c *check) key() key { return keyOf(c.record.CheckID) }

func (c *check) group() group {
	if c.record.ServiceID != "" {
		return group{groupService, keyOf(c.record.ServiceID)}
	}
	return group{groupCheck, c.key()}
}

// New returns a Local without services, due for a full sync. The configuration must be valid.
func New(cfg Config, rng *prng.Rand, now time.Duration) *State {
	return &State{
		cfg: cfg, rng: rng, now: now, tokens: cfg.Tokens,
		services: map[key]*service{}, checks: map[key]*check{}, members: map[key][]key{},
		nodeChecks: map[key]struct{}{}, sharing: map[key]struct{}{}, timers: newSchedule(), sync: newSyncer(),
		exposing: map[key]exposing{}, running: map[key]CheckDefinition{}, runnersDirty: map[key]struct{}{},
		persistSet: map[persistKey]uint64{}, unrestored: map[key]bool{}, claims: claims{},
		address: newAddress(cfg.SavedAddress),
	}
}

// Tick does everything that is due at now. Call it when NextDeadline has passed.
func (l *State) Tick(now time.Duration) {
	l.now = now
	for {
		t, ok := l.timers.pop(now)
		if !ok {
			break
		}
		l.fired(t)
	}
	l.settle()
}

func (l *State) fired(t timerKey) {
	switch t.kind {
	case timerFullSync:
		l.sync.wantFull = true
	case timerRetry: // settle dispatches
	case timerGroup:
		l.enqueue(t.group)
	case timerTTL:
		l.ttlExpired(l.checks[t.group.id])
	case timerOutput:
		l.outputDue(l.checks[t.group.id])
	case timerAlias:
		l.pollAlias(l.checks[t.group.id])
	case timerReap:
		l.reap()
	case timerFirstResult:
		l.firstResultDue(l.checks[t.group.id])
	case timerAddress:
		l.loseAddress()
	}
}

// NextDeadline returns when Tick has something to do, or tick.Never.
func (l *State) NextDeadline() time.Duration { return l.timers.next() }

// settle ends every input: it brings aliases up to date, and sends requests that may leave now.
func (l *State) settle() {
	l.promote()
	l.settleAddress()
	if l.aliasesStale {
		l.expose()
	}
	if l.out.ServicesChanged || l.claimsChanged || l.tagsChanged || !l.activeRivals().equal(l.ports.Active) {
		l.savePorts()
	}
	l.refreshAliases()
	l.dispatch()
	l.checkInvariants()
}

func (l *State) checkInvariants() {
	invariant.Check(len(l.sync.flights) <= l.cfg.MaxInFlight,
		"agent: %d requests are in flight, at most %d may be", len(l.sync.flights), l.cfg.MaxInFlight)
	invariant.Check(!l.sync.reading || len(l.sync.flights) == 1,
		"agent: changes are in flight during a full sync")
	invariant.Check(len(l.sync.busy) <= len(l.sync.flights), "agent: groups are busy without a request")
	if !invariant.Expensive {
		return
	}
	for _, id := range sortedKeys(l.checks) {
		c := l.checks[id]
		s := l.services[keyOf(c.record.ServiceID)]
		invariant.Check(c.deleted || c.record.ServiceID == "" || s != nil && !s.deleted,
			"agent: check %q belongs to service %q, which does not exist", id, c.record.ServiceID)
		invariant.Check(c.inSync && !c.deleted || l.sync.pending(c.group(), c.flight, l.timers),
			"agent: check %q is out of sync and nothing is about to change that", id)
	}
	for _, id := range sortedKeys(l.services) {
		s := l.services[id]
		invariant.Check(s.inSync && !s.deleted || l.sync.pending(group{groupService, id}, 0, l.timers),
			"agent: service %q is out of sync and nothing is about to change that", id)
	}
}

// Services returns the services in the order of their IDs, and then those that stand by.
func (l *State) Services() []Service {
	all := []Service{}
	for _, id := range sortedKeys(l.services) {
		if s, ok := l.ActiveService(string(id)); ok {
			all = append(all, s)
		}
	}
	for i := range l.standbyServices {
		all = append(all, l.standbyServices[i].shown())
	}
	return all
}

// Proxies returns the active proxies and gateways, in the order of their IDs.
func (l *State) Proxies() (all []Service) {
	for id := range l.services {
		if s, ok := l.ActiveService(string(id)); ok && s.Service.Kind != "" {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b Service) int { return strings.Compare(a.Service.ID, b.Service.ID) })
	return all
}

// Service returns a service. Its maps and slices must not be changed.
func (l *State) Service(id string) (Service, bool) {
	if s := l.standbyService(id); s != nil {
		return s.shown(), true
	}
	return l.ActiveService(id)
}

// ActiveService returns the service that has an ID in the catalog, in whatever case. A registration displaces it.
func (l *State) ActiveService(id string) (Service, bool) {
	s := l.service(keyOf(id))
	if s == nil {
		return Service{}, false
	}
	return Service{Service: s.record, Definition: s.def, FromConfig: s.fromConfig, InSync: s.inSync}, true
}

// Checks returns the checks in the order of their IDs, and then those that stand by.
func (l *State) Checks() []Check {
	all := []Check{}
	for _, id := range sortedKeys(l.checks) {
		if c, ok := l.ActiveCheck(string(id)); ok {
			all = append(all, c)
		}
	}
	for i := range l.standbyChecks {
		all = append(all, l.showStandby(&l.standbyChecks[i]))
	}
	return all
}

// ChecksOf returns the checks of the service with exactly this ID, in the order of Checks. Those of "" are the node's.
func (l *State) ChecksOf(serviceID string) (found []Check) {
	ids := l.members[keyOf(serviceID)]
	if serviceID == "" {
		ids = sortedKeys(l.nodeChecks)
	}
	for _, id := range ids {
		if c, ok := l.ActiveCheck(string(id)); ok {
			found = append(found, c)
		}
	}
	for i := range l.standbyChecks {
		found = append(found, l.showStandby(&l.standbyChecks[i]))
	}
	return slices.DeleteFunc(found, func(c Check) bool { return c.Check.ServiceID != serviceID })
}

// Check returns a check. Its maps and slices must not be changed.
func (l *State) Check(id string) (Check, bool) {
	if c := l.standbyCheck(id); c != nil {
		return l.showStandby(c), true
	}
	return l.ActiveCheck(id)
}

// ActiveCheck is ActiveService for a check.
func (l *State) ActiveCheck(id string) (Check, bool) {
	c := l.check(keyOf(id))
	if c == nil {
		return Check{}, false
	}
	return Check{Check: c.record, Definition: c.def, FromConfig: c.fromConfig, InSync: c.inSync}, true
}

// service returns the entry of a live service, or nil.
func (l *State) service(id key) *service {
	if s := l.services[id]; s != nil && !s.deleted {
		return s
	}
	return nil
}

// check returns the entry of a live check, or nil.
func (l *State) check(id key) *check {
	if c := l.checks[id]; c != nil && !c.deleted {
		return c
	}
	return nil
}

// maxLogged bounds a value in the log in bytes, because clients choose many.
const maxLogged = 512

// log adds one line, even if a value in it has line breaks. The arguments are names and values.
func (l *State) log(level Level, message string, args ...any) {
	for i := 1; i < len(args); i += 2 {
		args[i] = escape.Controls(cut(fmt.Sprint(args[i]), maxLogged), "")
	}
	l.out.Logs = append(l.out.Logs, Log{level, message, args})
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
