//go:build system && linux

package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/agent/test/routecalls"
	"concord/agent/test/testcluster"
)

// prompt makes agents elect and leave quickly.
var prompt = map[string]any{"raft_multiplier": 1, "leave_drain_time": "1ms"}

// guarded is a configuration with a gossip key and with tokens. Requests without one may do everything.
func guarded() map[string]any {
	return map[string]any{
		"encrypt":     routecalls.GossipKey,
		"performance": prompt,
		"acl": map[string]any{"enabled": true, "default_policy": "deny", "tokens": map[string]any{
			"initial_management": managementToken, "default": managementToken, "agent": managementToken}},
	}
}

// content returns the requests in testdata/content.txt.
func content(t *testing.T) (requests []string) {
	t.Helper()
	text, err := os.ReadFile("testdata/content.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			requests = append(requests, strings.TrimSpace(line))
		}
	}
	return requests
}

// store makes these requests.
func store(t *testing.T, p *testcluster.Agent) {
	t.Helper()
	for _, request := range content(t) {
		p.Must(routecalls.Split(request))
	}
}

// indexes differ after a client agent has registered itself again, and so do its release and the times of its
// checks. The days that a root has left pass, too.
var indexes = regexp.MustCompile(`"(Create|Modify)Index":\s*\d+,?|"DaysRemaining":\s*\d+|"consul-version":\s*"[^"]*"|` +
	`,\s*"StatusSince":\s*"[^"]*"`)

var lastUses = regexp.MustCompile(`"LastUsedTime":\s*"[^"]*",\s*`)

// withoutUses removes the LastUsedTime of tokens, which servers write when they choose.
func withoutUses(text string) string { return lastUses.ReplaceAllString(text, "") }

// storedPaths are the reads that tell what store and the calls wrote.
var storedPaths = []string{"kv/app?recurse", "kv/%2F?recurse", "kv/names?recurse", "kv/with?recurse", "kv/in?recurse",
	"catalog/nodes", "catalog/services", "catalog/service/lp", "catalog/node/printer", "catalog/node/in-node",
	"health/node/printer", "health/node/in-node", "health/service/web", "health/connect/web", "health/state/warning",
	"session/list", "query", "acl/tokens", "acl/policies", "acl/roles", "acl/auth-methods", "acl/binding-rules",
	"connect/intentions", "connect/ca/roots", "connect/ca/configuration", "discovery-chain/api",
	"config/proxy-defaults", "config/mesh", "config/service-defaults", "config/service-resolver",
	"config/service-splitter", "config/service-router", "config/jwt-provider", "config/service-intentions",
	"config/ingress-gateway", "config/terminating-gateway", "config/api-gateway", "config/http-route",
	"config/tcp-route", "config/inline-certificate", "config/file-system-certificate", "config/exported-services",
	"catalog/gateway-services/edge"}

func storedAt(p *testcluster.Agent, path string) string {
	_, _, out, err := p.Try("GET", "/v1/"+path, nil)
	if strings.HasPrefix(path, "kv/") {
		out = keyTTLs.ReplaceAll(out, nil)
	}
	return indexes.ReplaceAllString(withoutUses(fmt.Sprintf("%s%v", busy.Without(out), err)), "")
}

// keyTTLs are those of keys, which the last release does not show.
var keyTTLs = regexp.MustCompile(`,\s*"TTL":\s*"\w+"`)

// stored are the answers to all of storedPaths.
func stored(p *testcluster.Agent) map[string]string {
	all := map[string]string{}
	for _, path := range storedPaths {
		all[path] = storedAt(p, path)
	}
	return all
}

// unsettled returns an answer that will still change without a request, or "".
func unsettled(answers map[string]string, agents int) string {
	for _, path := range []string{"health/service/web", "health/connect/web"} {
		if health := answers[path]; strings.Contains(health, "critical") || !strings.Contains(health, `"disk"`) ||
			!strings.Contains(health, "serfHealth") {
			return health
		}
	}
	// The leader registers a member without its metadata. That follows with the member's first anti-entropy sync.
	if nodes := answers["catalog/nodes"]; strings.Count(nodes, "consul-network-segment") != agents {
		return nodes
	}
	for _, path := range []string{"config/api-gateway", "config/http-route"} {
		if !strings.Contains(answers[path], "LastTransitionTime") {
			return answers[path]
		}
	}
	return ""
}

// unsynced returns a service that an agent has and the catalog still lacks, or "". Agents sync them one by one.
func unsynced(agents []*testcluster.Agent) string {
	for _, p := range agents {
		node := testcluster.Get[struct{ Services map[string]any }](p, "/v1/catalog/node/"+p.Name)
		for id := range testcluster.Get[map[string]any](p, "/v1/agent/services") {
			if node.Services[id] == nil {
				return id + " of " + p.Name
			}
		}
	}
	return ""
}

// settled waits until the agents and the leader have written their part, and returns what is stored then.
func settled(t *testing.T, p *testcluster.Agent, agents []*testcluster.Agent) (answers map[string]string) {
	t.Helper()
	testcluster.Eventually(t, "agents and the leader have written their part", func() string {
		if service := unsynced(agents); service != "" {
			return service
		}
		answers = stored(p)
		return unsettled(answers, len(agents))
	})
	return answers
}

// awaitStored waits until each agent gives the same answers as before, to the reads that are in was.
func awaitStored(t *testing.T, was map[string]string, agents ...*testcluster.Agent) {
	t.Helper()
	for _, p := range agents {
		testcluster.Eventually(t, "all is there at "+p.Name, func() string {
			for _, path := range storedPaths {
				if is := storedAt(p, path); was[path] != "" && is != was[path] {
					same := 0
					for same < min(len(is), len(was[path])) && is[same] == was[path][same] {
						same++
					}
					from := max(0, same-200)
					return fmt.Sprintf("%s has\n%.600s\nand had\n%.600s", path, is[from:], was[path][from:])
				}
			}
			return ""
		}, p.Process)
	}
}

// another is in answers that differ in another cluster: they show its agents, or when its leader judged a gateway.
var another = regexp.MustCompile(`client-1|server-1|LastTransitionTime`)

var modifyTimes = regexp.MustCompile(`"ModifyTime":\s*"[^"]*"`)

// withoutTimes removes the times that the history adds to keys, because archives lack them.
func withoutTimes(text string) string { return modifyTimes.ReplaceAllString(text, "") }

// moves restores an archive into a server of another release. What belongs to no agent is the same there.
func moves(t *testing.T, archive []byte, program string, was map[string]string) {
	t.Helper()
	config := guarded()
	config["server"], config["bootstrap"] = true, true
	p := testcluster.NewAgent(t, "other", config)
	p.Binary = program
	p.Start()
	p.WaitForLeader()
	testcluster.Eventually(t, "the archive is restored", func() string {
		status, _, out, err := p.Try("PUT", "/v1/snapshot", archive)
		if status != 200 {
			return fmt.Sprint(string(out), err)
		}
		return ""
	})
	for path, is := range stored(p) {
		if !another.MatchString(was[path]) && path != "catalog/services" {
			require.Equal(t, withoutTimes(was[path]), withoutTimes(is), path)
		}
	}
}
