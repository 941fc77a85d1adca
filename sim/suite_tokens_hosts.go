package sim

import (
	"strconv"
	"time"

	"concord/agent/node/local"
	"concord/catalog"
)

// The roles of the tokens at a host. The last three are those of a service, of a check of another, and of the node's.
const (
	agentRole     = string(local.RoleAgent)
	defaultRole   = string(local.RoleDefault)
	filesRole     = string(local.RoleConfigured)
	serviceRole   = string(local.RoleService)
	checkRole     = string(local.RoleCheck)
	nodeCheckRole = "node check"
)

var tokenRoles = []string{agentRole, defaultRole, filesRole, serviceRole, checkRole, nodeCheckRole}

// The services of a tokenHost: one with a token and a sidecar, one without a token, and one of the configuration.
const (
	ownApp     = appPrefix + "own"
	defaultApp = appPrefix + "default"
	filesApp   = appPrefix + "files"
)

// tokenHost runs services at one agent, with a token in each role. They fail, recover, change and leave. It also does
// what clients with a revoked token can while the agent has that in its cache.
type tokenHost struct {
	loop
	host    *Host
	tokens  map[string]*syncToken // by role
	known   map[string]*syncToken // all that ever were, by fingerprint
	changes int
	removed map[string]removedApp    // by ID, until they are registered again
	banned  map[string]bool          // versions of services that were registered with a dead token
	debts   map[string]time.Duration // since when

	// These are as of the last time that the agent's requests may have failed.
	troubled  time.Duration
	life      int
	elections uint64
}

// removedApp is a deregistration.
type removedApp struct {
	life  int // an agent forgets it when it restarts
	token string
}

var tokenHosts = workload{"tokens", makeTokenHosts}

func makeTokenHosts(w *World) (all []actor) {
	if !w.Options.Tokens || !w.Options.ACLs || w != w.worlds[0] {
		return nil
	}
	hosts := stateOf[[]*tokenHost](w)
	for _, h := range w.hosts[w.Options.Servers-1:] { // one server, and all client agents
		x := &tokenHost{host: h, tokens: map[string]*syncToken{}, known: map[string]*syncToken{},
			removed: map[string]removedApp{}, banned: map[string]bool{}}
		x.loop = w.newLoop("token host", "token-host-"+strconv.Itoa(h.index), second, 6*second, x.next)
		*hosts, all = append(*hosts, x), append(all, x)
	}
	return all
}

func (x *tokenHost) start() {
	for _, role := range tokenRoles {
		x.replace(role)
	}
	x.later()
	x.observe()
}

// at changes the agent, if it runs and all roles have had a token.
func (x *tokenHost) at(change func(now time.Duration, a *local.State)) {
	if h := x.host; len(x.tokens) == len(tokenRoles) {
		h.input(func() { h.node.WithAgent(change) })
	}
}

// install gives a role another token.
func (x *tokenHost) install(role string, t *syncToken) {
	if x.tokens[role] = t; len(x.tokens) < len(tokenRoles) {
		return
	}
	x.host.tokens = local.Tokens{Agent: x.tokens[agentRole].fingerprint(), Default: x.tokens[defaultRole].fingerprint(),
		Configured: x.tokens[filesRole].fingerprint(), Replication: x.host.tokens.Replication}
	x.host.configured = []local.ServiceDefinition{{Name: filesApp, Checks: []local.CheckDefinition{ttlCheck(filesApp)}}}
	x.at(x.deploy)
}

// deploy registers what the agent lacks, or has with an earlier token.
func (x *tokenHost) deploy(now time.Duration, a *local.State) {
	a.SetTokens(now, x.host.tokens)
	if _, there := a.Service(filesApp); !there {
		x.w.checks.verify("agent", a.LoadConfigServices(now, x.host.configured, nil))
	}
	for _, id := range []string{ownApp, defaultApp} {
		s, there := a.Service(id)
		if _, removed := x.removed[id]; !there && !removed ||
			there && id == ownApp && string(s.Definition.Token) != x.tokens[serviceRole].fingerprint() {
			x.register(now, a, id)
		}
	}
	for _, def := range []local.CheckDefinition{ttlCheck(checkRole), ttlCheck(nodeCheckRole)} {
		if def.Token = []byte(x.tokens[def.ID].fingerprint()); def.ID == checkRole {
			def.ServiceID = filesApp
		}
		if c, _ := a.Check(def.ID); string(c.Definition.Token) != string(def.Token) {
			x.w.checks.verify("agent", a.AddCheck(now, def))
		}
	}
}

func (x *tokenHost) register(now time.Duration, a *local.State, id string) {
	x.changes++
	version := strconv.Itoa(x.changes)
	def := local.ServiceDefinition{Name: id, Port: 80, Meta: map[string]string{"value": version},
		Checks: []local.CheckDefinition{ttlCheck(id)}}
	if t := x.tokens[serviceRole]; id == ownApp {
		def.Token, x.banned[version] = []byte(t.fingerprint()), t.dead
		def.Sidecar = &local.ServiceDefinition{Port: 21000, Checks: []local.CheckDefinition{{AliasService: id}}}
	}
	delete(x.removed, id)
	x.w.checks.verify("agent", a.AddService(now, def))
}

func (x *tokenHost) next() {
	kind, pick, bad := x.rng.IntN(10), x.rng.IntN(4), x.rng.Chance(1, 2)
	app, status := []string{ownApp, defaultApp}[pick%2], catalog.HealthPassing
	if bad {
		status = catalog.HealthCritical
	}
	x.at(func(now time.Duration, a *local.State) {
		x.deploy(now, a)
		s, there := a.Service(app)
		var err error
		switch {
		case kind == 0 && there:
			x.removed[app], err = removedApp{x.host.epoch, x.tokenOf(&s)}, a.RemoveService(now, app)
		case kind <= 2 || !there:
			x.register(now, a, app)
		case kind == 3:
			err = a.Maintenance(now, app, bad, "", s.Definition.Token)
		case kind == 4 && pick == 0:
			err = a.Maintenance(now, "", bad, "", []byte(x.tokens[nodeCheckRole].fingerprint()))
		case kind == 4:
			err = a.SetTTL(now, nodeCheckRole, status, "")
		default:
			err = a.SetTTL(now, []string{app, app, filesApp, checkRole}[pick], status, "")
		}
		x.w.checks.verify("agent", err)
	})
	if !x.w.nemesis.over {
		x.later()
	}
}

func (x *tokenHost) missed() string {
	for _, role := range tokenRoles {
		if t := x.tokens[role]; t == nil || t.doomed {
			return x.host.name + " has no valid " + role + " token"
		}
	}
	return x.oldestDebt()
}
