package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/agent/cli/doctor"
	"concord/agent/node"
	"concord/agent/node/archive"
	"concord/internal/text/escape"
)

// rule is something that the check can find.
type rule struct {
	name     string
	severity doctor.Severity
	find     func(*datacenter) string // empty: it is not there
	remedy   string
}

var rules = []rule{
	{"enterprise", doctor.Problem, enterprise,
		"Concord has no namespaces, partitions, segments, redundancy zones or read replicas. Go on only if you use none."},
	{"vault-login", doctor.Problem, refusedLogin,
		"Set token_dirs, or write the auth_method into connect.ca_config, on each server. Check again with -agent-arg."},
	{"federation", doctor.Problem, federation,
		"Concord does not federate with Consul. Between datacenters that run different programs, requests and " +
			"replication fail: a deleted token or a new intention does not reach the others. Migrate all in one window."},
	{"tokens-unreplicated", doctor.Problem, unreplicated,
		"Set acl.enable_token_replication on its servers first. Otherwise global tokens stop working here while the " +
			"primary runs the other program."},
	{"single-voter", doctor.Problem, singleVoter,
		"Start a temporary second server with another node name, an empty data directory, retry_join, and neither " +
			"bootstrap nor bootstrap_expect. Or stop all writers before the last snapshot."},
	{"server-leaves", doctor.Problem, leavingServers,
		"A server that leaves shrinks the quorum, so the rest keep accepting writes. Remove leave_on_terminate and " +
			"skip_leave_on_interrupt, and restart the servers one by one."},
	{"settings-differ", doctor.Problem, differingSettings,
		"Change them as each line says, on all agents that have them."},
	// This is a note, because a snapshot does not show which calls are made, and programs go on at the exit code 0.
	{"traffic-may-stop", doctor.Note, func(d *datacenter) string { return list("may stop traffic", d.traffic) },
		"Concord treats them differently than Consul. Decide about each line before you migrate, although the exit " +
			"code does not depend on them."},
	{"cached-keys", doctor.Note, cachingAgents,
		`Set http_config.block_endpoints = ["` + leafPath + `"] at Consul's agents, and restart them. Envoy does not need ` +
			"that endpoint. Native services and the built-in proxy do, so switch their hosts to Concord's agent first."},
	{"server-exposed", doctor.Note, exposedServers,
		"Concord starts them with initial.snap. But it bootstraps no empty cluster, and refuses 'operator upgrade finish', " +
			"until you " + node.ExposedRemedy + ". Consul does not know that key."},
	{"settings-unchecked", doctor.Note, unreadSettings,
		"Give each argument of 'consul agent' with -agent-arg, as in -agent-arg=-config-dir=/etc/consul.d."},
	{"servers-unchecked", doctor.Note, uncheckedServers,
		"Give their HTTP addresses as arguments, or run this check on each of them."},
	{"unbound-audiences", doctor.Note,
		func(d *datacenter) string { return list("may refuse logins", d.survey.Unbound) },
		"Add the aud claim of your JWTs to BoundAudiences in Consul, before you migrate. Without it, Consul also admits " +
			"JWTs that were issued for other applications."},
	{"acl-rule-ignored", doctor.Note,
		func(d *datacenter) string { return list("have rules without an effect", d.survey.Misspelt) },
		"They are restored as they are, but Concord refuses such rules in a new policy, and when the rules of a " +
			"policy change. Correct them in Consul, and in the tools that write them."},
	{"vault-role", doctor.Note, sharedRole,
		"Before you restore the snapshot anywhere, check that the policy allows update on roles/concord-leaf and on " +
			"issuer/+/sign/concord-leaf below IntermediatePKIPath. The policies in Consul's manual do."},
	{"check-fields", doctor.Note,
		func(d *datacenter) string { return list("would lose fields", d.survey.Trimmed) },
		"The checks keep their status. No server uses these fields: make sure that no program of yours reads them."},
	{"auto-config", doctor.Note, introduced,
		"They keep their credentials if Concord uses the same data directory. A rollback needs new intro tokens."},
	{"added-fields", doctor.Note,
		func(*datacenter) string { return "Concord adds fields to some responses, such as ModifyTime to keys." },
		"If a client refuses unknown fields, as Jackson does by default, set http_config.strict_responses = true " +
			"on its agent."},
	{"pause", doctor.Note, pause,
		"Add the time to copy the snapshot and to run the commands. Holders of locks may give up after 7 seconds. " +
			"performance.raft_multiplier = 1 on the servers shortens the pause."},
}

func list(fate string, faults archive.Faults) string {
	if len(faults) == 0 {
		return ""
	}
	text := "These records " + fate + ":"
	for _, f := range faults {
		text += "\n" + f.String()
	}
	return strings.ReplaceAll(text, "\n", "\n      ") + "\n   "
}

// maxNames bounds a list of nodes.
const maxNames = 20

// named completes a sentence with a list of nodes; empty: there are none.
func named(format string, nodes []string) string {
	slices.Sort(nodes)
	switch nodes = slices.Compact(nodes); {
	case len(nodes) == 0:
		return ""
	case len(nodes) > maxNames:
		nodes = append(nodes[:maxNames], fmt.Sprint("and ", len(nodes)-maxNames, " more"))
	}
	return escape.Controls(fmt.Sprintf(format, strings.Join(nodes, ", ")), "")
}

// asked names those of the asked agents that have a property.
func (d *datacenter) asked(has func(*agent) bool) (nodes []string) {
	for _, a := range d.agents {
		if has(&a) {
			nodes = append(nodes, a.Config.NodeName)
		}
	}
	return nodes
}

func enterprise(d *datacenter) string {
	return named("These agents run Consul Enterprise: %s.", d.asked(func(a *agent) bool {
		return strings.Contains(a.Config.Version+"+"+a.DebugConfig.VersionMetadata, "+ent")
	}))
}

// best is the agent that knows most: a server, if one was asked.
func (d *datacenter) best() *agent {
	return &d.agents[max(0, slices.IndexFunc(d.agents, func(a agent) bool { return a.Config.Server }))]
}

func (d *datacenter) primary() string {
	return cmp.Or(d.best().DebugConfig.PrimaryDatacenter, d.name())
}

func federation(d *datacenter) string {
	primary := d.primary()
	others := slices.DeleteFunc(append(slices.Clone(d.all), d.name()), func(name string) bool { return name == primary })
	text := named("The datacenter is federated. Migrate the primary, "+primary+", first, and then %s.", others)
	if text != "" && !d.best().Config.Server {
		text += " Only a server knows the primary for sure."
	}
	return text
}

func unreplicated(d *datacenter) string {
	primary := d.primary()
	return named("These servers of a secondary datacenter do not replicate tokens: %s.", d.asked(func(a *agent) bool {
		return a.Config.Server && primary != d.name() && a.DebugConfig.ACLsEnabled && !a.DebugConfig.ACLTokenReplication
	}))
}

func singleVoter(d *datacenter) string {
	if len(slices.DeleteFunc(slices.Clone(d.raft.Servers), func(s server) bool { return !s.Voter })) > 1 {
		return ""
	}
	return "There is only one voter. It cannot be fenced, so writes after the last snapshot would be lost."
}

func leavingServers(d *datacenter) string {
	return named("These servers leave the cluster when they are stopped: %s.", d.asked(func(a *agent) bool {
		return a.Config.Server && (a.DebugConfig.LeaveOnTerm || !a.DebugConfig.SkipLeaveOnInt)
	}))
}

func exposedServers(d *datacenter) string {
	return named("At %s, "+node.ExposedCause+".", d.asked(func(a *agent) bool {
		return a.Config.Server && a.DebugConfig.Exposed(a.Stats)
	}))
}

// leafPath is where Consul's agent serves a certificate and its key from its cache, without a look at the token.
const leafPath = "/v1/agent/connect/ca/leaf"

func cachingAgents(d *datacenter) string {
	if !d.best().DebugConfig.ACLsEnabled {
		return ""
	}
	safe := d.asked(func(a *agent) bool {
		return slices.ContainsFunc(a.DebugConfig.HTTPBlockEndpoints, func(blocked string) bool {
			return strings.HasPrefix(leafPath+"/", blocked)
		})
	})
	for _, s := range d.raft.Servers { // they run Concord first
		safe = append(safe, s.Node)
	}
	return named("Until they are replaced, Consul's agents may give the private keys of their services to callers "+
		"without a token: %s.", slices.DeleteFunc(slices.Clone(d.inMesh), func(node string) bool {
		return slices.Contains(safe, node)
	}))
}

func uncheckedServers(d *datacenter) string {
	checked := d.asked(func(a *agent) bool { return a.Config.Server })
	var others []string
	for _, s := range d.raft.Servers {
		if !slices.Contains(checked, s.Node) {
			others = append(others, s.Node)
		}
	}
	return named("The settings of these servers were not checked: %s.", others)
}

func introduced(d *datacenter) string { return named("These hosts use auto_config: %s.", d.introduced) }

// pause has Consul's leader step down, and Concord's servers start and elect one. Both take longer with a higher
// performance.raft_multiplier, which only servers tell. The load counts twice: servers read the file, and then write
// the state through Raft.
func pause(d *datacenter) string {
	const stepDown, start = 500 * time.Millisecond, time.Second
	multiplier := node.DefaultRaftMultiplier
	if timeout, _ := time.ParseDuration(d.best().DebugConfig.ConsulRaftElectionTimeout); d.best().Config.Server {
		multiplier = max(1, int(timeout/time.Second))
	}
	fixed := time.Duration(multiplier)*stepDown + start + 2*node.RaftTiming(multiplier).ElectionTimeout
	const exact = 10 * time.Millisecond
	return fmt.Sprintf("Expect no writes for about %s. The snapshot has %d KiB, and took %s to save and %s to load here.",
		(fixed + d.save + 2*d.load).Round(time.Second), d.bytes>>10+1, d.save.Round(exact), d.load.Round(exact))
}
