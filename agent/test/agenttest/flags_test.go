package agenttest

import (
	"flag"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/agent/cli"
	"concord/agent/cli/client"
	"concord/agent/cli/command"
)

// flagCase adds one flag at a time to a command, and compares the result with that of the command without it.
// TestEachFlagCounts runs the cases. Each run begins with the records of newFlagStage, whose IDs are the $variables.
type flagCase struct {
	verb, base, args string // The flag stands between base and args, and so overrides one in base.
	before           string // These commands come first, separated by ";". $index is then that of the key k.
	shows            string // This path reads the records. If it is empty, they are the new files.

	changes string // With each of these flags the records differ.
	refused string // With these the command fails, and changes nothing.
	warned  string // With these the records are the same, and a warning names the flag.
}

const (
	grantFlags = `-policy-id=$p2 -policy-name=p2 -service-identity=web:dc2 -node-identity=n2:dc1
		-templated-policy=builtin/dns -templated-policy-file=templates.hcl `
	templateUpdateFlags = `-append-templated-policy=builtin/dns -append-templated-policy-file=templates.hcl
		-replace-templated-policy=builtin/dns -replace-templated-policy-file=templates.hcl `
	methodFlags = `-description=new -display-name=new -max-token-ttl=2h -token-locality=global -token-name-format=new
		-config=@other-jwt.json `
	kubernetesFlags = `-kubernetes-host=https://192.0.2.2 -kubernetes-ca-cert=@other-agent-ca.pem
		-kubernetes-service-account-jwt=` + unsignedJWT + "BBBB"
	ruleFlags     = "-bind-name=new -bind-type=role -description=new -selector=value.team==new "
	instanceFlags = "-address=192.0.2.1 -id=new -meta=a=b -port=1 -socket=/s -tag=a -tagged-address=lan=192.0.2.1:1 "
	withTemplate  = " -templated-policy=builtin/service -var=name:a"
	unsignedJWT   = "eyJhbGciOiJSUzI1NiJ9.e30."
	spareID       = "5ba4e000-0000-4000-8000-000000000001"
	spareKey      = "3lg9DxVfKNzI8O+IQ5Ek+Q=="
)

var flagCases = []flagCase{
	{verb: "acl policy create", base: "-name=a", shows: "acl/policy/name/a",
		changes: `-name=b -description=new -rules=acl="read" -valid-datacenter=dc2`},
	{verb: "acl policy update", base: "-id=$p1", shows: "acl/policy/$p1",
		changes: `-name=b -description=new -description= -rules=acl="read" -rules= -valid-datacenter=dc2 -no-merge`},
	{verb: "acl policy update", base: "-description=new", shows: "acl/policies", changes: "-id=$p1 -name=p1"},
	{verb: "acl policy delete", shows: "acl/policies", changes: "-id=$p1 -name=p1"},
	{verb: "acl policy delete", base: "-id=$p1", shows: "acl/policies", warned: "-name=p2"},

	{verb: "acl role create", base: "-name=a -policy-name=p1", shows: "acl/roles",
		changes: grantFlags + "-name=b -description=new", warned: "-var=name:b"},
	{verb: "acl role create", base: "-name=a" + withTemplate, shows: "acl/roles", changes: "-var=name:b"},
	{verb: "acl role update", base: "-id=$r1", shows: "acl/roles",
		changes: grantFlags + templateUpdateFlags + "-name=b -description=new -no-merge", warned: "-var=name:b"},
	{verb: "acl role update", base: "-id=$r1" + withTemplate, shows: "acl/roles",
		changes: "-id=$r2 -var=name:b -append-templated-policy=builtin/node"},
	{verb: "acl role delete", shows: "acl/roles", changes: "-id=$r1 -name=r1"},

	{verb: "acl token create", base: "-policy-name=p1", shows: "acl/tokens", warned: "-var=name:b",
		changes: grantFlags + "-role-id=$r2 -role-name=r2 -name=b -description=new -expires-ttl=1h -local -accessor=" +
			spareID + " -secret=" + spareID},
	{verb: "acl token create", base: withTemplate, shows: "acl/tokens", changes: "-var=name:b"},
	{verb: "acl token create", base: "-policy-name=p1", before: "acl role delete -name=r2", shows: "acl/tokens",
		refused: "-role-id="},
	{verb: "acl token update", base: "-accessor-id=$token", shows: "acl/tokens",
		changes: grantFlags + templateUpdateFlags + `-role-id=$r2 -role-name=r2 -name=b -description=new
			-append-policy-id=$p2 -append-policy-name=p2 -append-role-id=$r2 -append-role-name=r2
			-append-service-identity=db:dc2 -append-node-identity=n2:dc1`,
		warned: `-var=name:b -merge-policies -merge-roles -merge-service-identities -merge-node-identities -id=anonymous
			-append-service-identity=web:dc2`},
	{verb: "acl token update", base: "-accessor-id=$token -role-name=r2 " + grantFlags + withTemplate, shows: "acl/tokens",
		changes: "-var=name:b -merge-policies -merge-roles -merge-service-identities -merge-node-identities"},
	{verb: "acl token update", base: "-description=new", shows: "acl/tokens", changes: "-accessor-id=$token -id=$token"},
	{verb: "acl token clone", shows: "acl/tokens", changes: "-accessor-id=$token -id=$token"},
	{verb: "acl token clone", base: "-accessor-id=$token", shows: "acl/tokens", changes: "-description=new",
		warned: "-description="},
	{verb: "acl token delete", shows: "acl/tokens", changes: "-accessor-id=$token -id=$token"},

	{verb: "acl auth-method create", base: "-name=a -type=jwt -config=@jwt.json", shows: "acl/auth-method/a",
		changes: methodFlags + "-name=b", refused: kubernetesFlags},
	{verb: "acl auth-method create", base: "-name=a -config=@jwt.json", shows: "acl/auth-method/a", changes: "-type=jwt"},
	{verb: "acl auth-method create", base: "-name=a -type=kubernetes -config=@kubernetes.json",
		shows: "acl/auth-method/a", changes: kubernetesFlags},
	{verb: "acl auth-method update", base: "-name=jwt", shows: "acl/auth-method/jwt", changes: methodFlags,
		refused: kubernetesFlags, warned: "-max-token-ttl=0"},
	{verb: "acl auth-method update", base: "-name=jwt -config=@jwt.json", shows: "acl/auth-method/jwt",
		changes: "-no-merge"},
	{verb: "acl auth-method update", base: "-name=kubernetes -description=new", shows: "acl/auth-method/kubernetes",
		changes: kubernetesFlags + " -name=jwt"},
	{verb: "acl auth-method delete", shows: "acl/auth-methods", changes: "-name=jwt"},

	{verb: "acl binding-rule create", base: "-method=jwt -bind-name=a", shows: "acl/binding-rules",
		changes: ruleFlags + "-method=kubernetes", refused: "-bind-vars=name=b"},
	{verb: "acl binding-rule create", base: "-method=jwt -bind-type=templated-policy -bind-name=builtin/service",
		shows: "acl/binding-rules", changes: "-bind-vars=name=b"},
	{verb: "acl binding-rule update", base: "-id=$rule", shows: "acl/binding-rules", changes: ruleFlags + "-selector=",
		refused: "-bind-vars=name=b -no-merge"},
	{verb: "acl binding-rule update", base: "-id=$rule -bind-type=templated-policy -bind-name=builtin/service " +
		"-bind-vars=name=a", shows: "acl/binding-rules", changes: "-bind-vars=name=b -no-merge"},
	{verb: "acl binding-rule update", base: "-description=new", shows: "acl/binding-rules", changes: "-id=$rule"},
	{verb: "acl binding-rule delete", shows: "acl/binding-rules", changes: "-id=$rule"},

	{verb: "login", base: "-method=jwt -bearer-token-file=jwt -token-sink-file=sink", shows: "acl/tokens",
		changes: "-meta=a=b", refused: "-token-sink-file=.", warned: "-oidc-callback-listen-addr=localhost:1"},
	{verb: "login", base: "-method=jwt -bearer-token-file=jwt", shows: "acl/tokens", changes: "-token-sink-file=new/sink"},
	{verb: "login", base: "-method=jwt -token-sink-file=sink", shows: "acl/tokens", changes: "-bearer-token-file=jwt"},
	{verb: "login", base: "-bearer-token-file=jwt -token-sink-file=sink", shows: "acl/tokens", changes: "-method=jwt"},

	{verb: "config write", args: "web.json", shows: "config/service-defaults", refused: "-cas -modify-index=1"},
	{verb: "config delete", base: "-kind=service-defaults -name=web", shows: "config/service-defaults",
		changes: "-kind=service-router -name=other", refused: "-cas -modify-index=1", warned: "-modify-index=0"},
	{verb: "config delete", shows: "config/service-defaults", changes: "-filename=web.json"},
	{verb: "intention create", args: "a b", shows: "connect/intentions", changes: "-deny -meta=a=b"},
	{verb: "intention create", args: "a b", before: "intention create -deny a b", shows: "connect/intentions",
		changes: "-replace"},
	{verb: "intention create", args: "intention.json", shows: "connect/intentions", changes: "-file"},
	{verb: "intention create", base: "-file", args: "intention.json", shows: "connect/intentions",
		refused: "-deny", warned: "-meta=a=b"},
	{verb: "intention create", base: "-file", args: "denial.json", shows: "connect/intentions", refused: "-allow"},
	{verb: "connect expose", base: "-service=web -ingress-gateway=edge -port=1 -protocol=http",
		shows: "config/ingress-gateway", changes: "-service=* -ingress-gateway=other -port=2 -host=a.example"},
	{verb: "connect expose", base: "-service=web -ingress-gateway=edge -port=1", shows: "config/ingress-gateway",
		changes: "-protocol=http"},
	{verb: "connect ca set-config", shows: "connect/ca/configuration", changes: "-config-file=ca.json"},
	{verb: "connect ca set-config", base: "-config-file=ca.json", shows: "connect/ca/configuration",
		changes: "-force-without-cross-signing"},
	{verb: "services export", base: "-name=web -consumer-peers=east", shows: "config/exported-services",
		changes: "-name=db -consumer-peers=west -consumer-partitions=a"},
	{verb: "peering generate-token", base: "-name=east", shows: "peerings", changes: "-name=west -meta=a=b"},
	{verb: "peering delete", before: "peering generate-token -name=east", shows: "peerings", changes: "-name=east"},

	{verb: "kv put", args: "k bmV3", shows: "kv/?recurse", changes: "-base64 -flags=1 -ttl=1h",
		refused: "-cas -acquire -release -modify-index=1 -session=$session"},
	{verb: "kv put", base: "-cas", args: "k new", shows: "kv/?recurse", changes: "-modify-index=$index"},
	{verb: "kv put", base: "-acquire", args: "k", shows: "kv/?recurse", changes: "-session=$session"},
	{verb: "kv put", base: "-session=$session -acquire=false", args: "k", shows: "kv/?recurse", changes: "-acquire"},
	{verb: "kv put", base: "-session=$session -release=false", args: "k", before: "kv put -acquire -session=$session k",
		shows: "kv/?recurse", changes: "-release"},
	{verb: "kv delete", args: "k", shows: "kv/?recurse", changes: "-recurse", refused: "-cas -modify-index=1",
		warned: "-modify-index=0"},
	{verb: "kv delete", base: "-cas", args: "k", shows: "kv/?recurse", changes: "-modify-index=$index"},
	{verb: "kv import", args: `[{"key":"a"}]`, shows: "kv/?recurse", changes: "-prefix=new/"},
	{verb: "kv revert", args: "k", before: "kv put k new; kv put k2 new", shows: "kv/?recurse",
		changes: "-to=$index -undo=$index"},
	{verb: "kv revert", base: "-to=$index", args: "k", before: "kv put k new; kv put k2 new", shows: "kv/?recurse",
		changes: "-dry-run -exact", refused: "-unchanged-since=$index"},
	{verb: "history undo", args: "$entry", before: "config write web.json", shows: "config/service-defaults",
		changes: "-dry-run"},
	{verb: "history purge", args: "k", before: "kv put k new; kv put k2 new; kv put k2 newer", shows: "kv/k2?at=$index",
		changes: "-recurse"},
	{verb: "history purge", args: "k2", before: "kv put k new; kv put k2 new; kv put k2 newer", shows: "kv/k2?at=$index",
		changes: "-kind=entry"},
	{verb: "session create", shows: "session/list", changes: "-behavior=delete -lock-delay=1s -name=a -node=far -ttl=1h"},

	{verb: "services register", base: "-name=a", shows: "agent/services", changes: instanceFlags + "-name=b"},
	{verb: "services register", base: "-name=a -port=1", shows: "agent/services", changes: "-kind=mesh-gateway"},
	{verb: "services register", args: "service.json", shows: "agent/services",
		refused: instanceFlags + "-name=b -kind=mesh-gateway"},
	{verb: "services deregister", before: "services register -name=a", shows: "agent/services", changes: "-id=a"},
	{verb: "maint", shows: "agent/checks", changes: "-enable", refused: "-reason=a -service=a"},
	{verb: "maint", before: "maint -enable", shows: "agent/checks", changes: "-disable"},
	{verb: "maint", base: "-enable", before: "services register -name=a", shows: "agent/checks",
		changes: "-reason=a -service=a"},
	{verb: "keyring", shows: "operator/keyring", changes: "-install=" + spareKey},
	{verb: "keyring", before: "keyring -install=" + spareKey, shows: "operator/keyring",
		changes: "-use=" + spareKey + " -remove=" + spareKey},
	{verb: "keyring", base: "-install=" + spareKey, shows: "operator/keyring", refused: "-list -list-primary -local-only"},
	{verb: "operator autopilot set-config", shows: "operator/autopilot/configuration",
		changes: `-cleanup-dead-servers -last-contact-threshold=1s -max-trailing-logs=9 -min-quorum=3
			-server-stabilization-time=1s -disable-upgrade-migration -redundancy-zone-tag=a -upgrade-version-tag=a`},

	{verb: "tls ca create", base: "-domain=a", refused: "-additional-name-constraint=b",
		changes: "-domain=b -common-name=b -days=1 -name-constraint -cluster-id=" + spareID},
	{verb: "tls ca create", base: "-domain=a -name-constraint", changes: "-additional-name-constraint=b"},
	{verb: "tls cert create", changes: "-server -client -cli"},
	{verb: "tls cert create", base: "-server", refused: "-ca=other-agent-ca.pem -key=other-agent-ca-key.pem",
		changes: "-additional-dnsname=a -additional-ipaddress=192.0.2.1 -days=1 -dc=dc2 -domain=other -node=a"},
}

// excusedFlags have no case. Verbs are separated by commas.
var excusedFlags = []struct{ verbs, flags, reason string }{
	{`acl bootstrap, acl policy create, acl policy update, acl role create, acl role update, acl token create,
		acl token update, acl token clone, acl auth-method create, acl auth-method update, acl binding-rule create,
		acl binding-rule update`, "-format -meta", "They shape only the output."},
	{"peering generate-token, kv revert, history undo", "-format", "It shapes only the output."},
	{"peering generate-token", "-server-external-addresses", "They go into the printed token."},
	{"login", "-type", "It chooses the browser, which needs a real socket."},
	{"kv revert", "-force", "It matters only for more data than the history holds."},
	{"snapshot restore", "-strict", "It matters only for a snapshot with records that cannot be restored."},
	{"snapshot restore, snapshot undo", "-allow-no-copy -dry-run -format -revive-tokens", ownCases},
	{"snapshot restore", "-overwrite", ownCases},
	{"snapshot copies", "-delete -format", ownCases},
	{"snapshot status", "-expect -format", ownCases},
	{"migrate cutover", `-accept -agent-arg -copy-snapshot -dir -mask-consul -start-concord -start-consul -stop-consul
		-timeout`, "It runs programs, and needs Consul."},
	{"keyring", "-relay-factor", "It changes only how the responses travel."},
	{"event", "-name -node -service -tag", "An event is delivered, and not stored."},
	{"exec", "-node -prefix -service -shell -tag -verbose -wait -wait-repl", "It runs programs, and leaves no record."},
	{"lock", "-child-exit-code -monitor-retry -n -name -pass-stdin -shell -timeout -try -verbose",
		"It runs a program, and its session ends with that."},
	{"peering establish", "-name -meta -peering-token", "It changes a second cluster, which no restore here undoes."},
	{"join", "-wan -switch-cluster", changesMembers},
	{"force-leave", "-wan -prune", changesMembers},
	{"operator raft remove-peer", "-id -address", changesMembers},
	{"operator raft transfer-leader", "-id", "It starts an election, and stores nothing."},
	{"operator raft recover", "-data-dir -dry-run -peer", "It edits the data directory of a stopped server."},
	{"invite", "-data-dir -for -server", "They go into the printed secret."},
	{"gossip event", "-coalesce", gossipOnly},
	{"gossip force-leave", "-prune", gossipOnly},
	{"gossip join", "-replay", gossipOnly},
	{"gossip keys", "-install -list -remove -use", gossipOnly},
	{"gossip query", "-format -no-ack -node -relay-factor -tag -timeout", gossipOnly},
	{"gossip tags", "-set -delete", gossipOnly},
	{"connect redirect-traffic", `-consul-dns-ip -consul-dns-port -dry-run -exclude-inbound-port -exclude-outbound-cidr
		-exclude-outbound-port -exclude-uid -ipv6 -netns -node-name -proxy-id -proxy-inbound-port -proxy-outbound-port
		-proxy-uid`, "It changes the host's firewall."},
	{"connect envoy", `-address -admin-access-log-path -admin-bind -bind-address -bootstrap -deregister-after-critical
		-enable-config-gen-logging -envoy-binary -envoy-ready-bind-address -envoy-ready-bind-port -envoy-version
		-expose-servers -gateway -grpc-addr -grpc-ca-file -grpc-ca-path -ignore-envoy-compatibility -mesh-gateway
		-no-central-config -node-name -omit-deprecated-tags -prometheus-backend-port -prometheus-ca-file
		-prometheus-ca-path -prometheus-cert-file -prometheus-key-file -prometheus-scrape-path -proxy-id -register
		-service -sidecar-for -wan-address`, runsOn},
	{"connect proxy", `-drain-time -expose-servers -gateway -listen -log-json -log-level -metrics-addr -pprof-addr
		-proxy-id -register -register-id -service -service-addr -sidecar-for -upstream -wan-address`, runsOn},
	{"connect grpc", "-directory -grpc-addr -grpc-ca-file -grpc-ca-path -once -service", runsOn},
	{"snapshot agent", `-config-dir -config-file -deregister-after -interval -local-path -lock-key -log-json -log-level
		-max-failures -retain -service`, runsOn},
	{`acl set-agent-token, gossip leave, intention delete, leave, logout, operator upgrade finish, query delete,
		query write, reload, session destroy, session renew`, "", "They have no flags of their own."},
}

const (
	ownCases       = "They change what no restore undoes. The tests of restores and backups have their cases."
	changesMembers = "It changes the members, which no restore undoes."
	gossipOnly     = "It talks to a gossip-only agent, which needs a real socket."
	runsOn         = "They configure a process that runs until a signal, which virtual time cannot host."
)

// readingVerbs change nothing. Some save what they have read to a file.
const readingVerbs = `acl auth-method list, acl auth-method read, acl binding-rule list, acl binding-rule read,
	acl policy list, acl policy read, acl role list, acl role read, acl templated-policy list,
	acl templated-policy preview, acl templated-policy read, acl token list, acl token read, catalog datacenters,
	catalog nodes, catalog services, config list, config read, connect ca get-config, connect explain, debug, doctor, explain,
	gossip info, gossip keygen, gossip members, gossip monitor, gossip reachability, gossip rtt, history, history show,
	history status, info, intention check, intention get, intention list, intention match, keygen, kv export, kv get,
	kv history, members, migrate check, monitor, operator autopilot get-config, operator autopilot state,
	operator raft list-peers, operator top, operator upgrade status, operator usage instances, operator utilization,
	peering exported-services, peering list, peering read, probe, query execute, query list, query read, rtt,
	services exported-services, services imported-services, session list, snapshot decode, snapshot inspect,
	snapshot salvage, snapshot save, troubleshoot ports, troubleshoot proxy, troubleshoot upstreams, version, watch`

func splitVerbs(list string) []string {
	return strings.Split(strings.Join(strings.Fields(list), " "), ", ")
}

func flagName(arg string) string {
	name, _, _ := strings.Cut(arg, "=")
	return name
}

// flagsOfVerbs has the flags of each verb, without those that only find the agent.
func flagsOfVerbs() map[string][]*flag.Flag {
	common := flag.NewFlagSet("", flag.ContinueOnError)
	new(client.Options).Flags(common)
	all := map[string][]*flag.Flag{}
	for verb, c := range command.Commands(cli.Streams{}) {
		if c, ok := c.(interface{ Completes() (*flag.FlagSet, bool) }); ok {
			fs, _ := c.Completes()
			all[verb] = nil
			fs.VisitAll(func(f *flag.Flag) {
				if common.Lookup(f.Name) == nil && f.Name != "rpc-addr" && f.Name != "rpc-auth" {
					all[verb] = append(all[verb], f)
				}
			})
		}
	}
	return all
}

// TestEachFlagHasACase fails for a flag or a command that has neither a case nor a reason in this file. With -v it
// prints the counts. A flag with several cases counts once, and counts as having an effect if any case shows an effect.
func TestEachFlagHasACase(t *testing.T) {
	t.Parallel()
	const excused, refused, effective = 1, 2, 3
	listed := map[string]map[string]int{}
	note := func(verb, flags string, outcome int) {
		if listed[verb] == nil {
			listed[verb] = map[string]int{}
		}
		for _, f := range strings.Fields(flags) {
			listed[verb][flagName(f)] = max(listed[verb][flagName(f)], outcome)
		}
	}
	for _, c := range flagCases {
		note(c.verb, c.changes, effective)
		note(c.verb, c.refused+" "+c.warned, refused)
	}
	for _, e := range excusedFlags {
		assert.NotEmpty(t, e.reason, e.verbs)
		for _, verb := range splitVerbs(e.verbs) {
			note(verb, e.flags, excused)
		}
	}
	all, counts := flagsOfVerbs(), map[int]int{}
	assert.ElementsMatch(t, slices.Collect(maps.Keys(all)), slices.AppendSeq(splitVerbs(readingVerbs), maps.Keys(listed)),
		"each verb belongs into flagCases, excusedFlags or readingVerbs")
	for verb, outcomes := range listed {
		var names []string
		for _, f := range all[verb] {
			names = append(names, "-"+f.Name)
			counts[outcomes["-"+f.Name]]++
		}
		assert.ElementsMatch(t, names, slices.Collect(maps.Keys(outcomes)),
			"each flag of %q belongs into flagCases or excusedFlags", verb)
	}
	t.Logf("flags of %d commands: %d with an effect, %d refused or warned of, %d excused", len(listed), counts[effective],
		counts[refused], counts[excused])
}
