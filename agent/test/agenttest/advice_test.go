package agenttest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
	"concord/internal/version"
)

// remedy is advice about quorum, identity or recovery. Its ways do what its text says.
type remedy struct {
	// finding is doctor's name for it; empty: it is part of an error, a log line or a file.
	finding string
	// text is all of doctor's remedy, without the program's name, or the advice in the message.
	text string
	ways []way
}

// way builds a state in which the remedy is printed, and follows one of its alternatives.
type way struct {
	name string
	in   []setting
	do   func(o *operator)
}

// The settings of a way. Only the loss of a quorum brings replacements.
var (
	unreplaced   = allSettings[:2]
	onlyReplaced = allSettings[2:]
	onlyOpen     = allSettings[:1]
	onlySecure   = allSettings[1:2]
	onlyCrashed  = []setting{{crashed: true}, {secure: true, crashed: true}}
)

var remedies = slices.Concat(quorumRemedies, peersRemedies, serverRemedies, salvageRemedies, identityRemedies,
	emptyRemedies, refusalRemedies, logEndRemedies, rollbackRemedies, foundingRemedies)

// otherTopics has doctor's findings that are not about quorum, identity or recovery.
var otherTopics = map[string]string{
	"the use of doctor": "agent-silent agent-runs no-server-data token-refused token-weak services-unchecked " +
		"tokens-unchecked peerings-unchecked",
	"hosts":    "disk-full growth-refused disk-slow data-unwritable files-few clock-skew log-grows",
	"gossip":   "views-differ udp-lost gossip-keys gossip-open member-unconfirmed address-lost",
	"services": "service-down service-unknown service-degraded service-flapping service-lost node-failing maintenance",
	"tokens and certificates": "token-stray token-local-manager agent-token-denied service-token-denied acl-open " +
		"certificate-ends root-ends renewal-fails gateway-certificate-ends handshake-fails",
	"backups":  "backup-none backup-overdue",
	"links":    "replication-fails datacenter-unreachable peering-fails export-incomplete peer-routes-ignored",
	"upgrades": "data-newer versions-mixed upgrade-unfinished server-too-old",
	"Consul": "servers-mixed federation-mixed agents-denied agents-unserved agents-unheard consul-agents rehearsal " +
		"listener-closed",
	"load": "writes-refused client-floods client-floods-unnamed client-limited clients-scattered requests-stopped " +
		"limit-idle idempotency-full",
	"damage, whose remedies verification_test.go follows": "data-damaged data-unverified",

	"keys, whose remedy keyring_absent_test.go follows": "wan-key-differs",

	"a saved keyring, whose remedy keyring_saved_test.go follows": "keyring-differs",

	"ACL rules": "acl-rule-ignored policies-unchecked border-permission",

	"DNS, whose remedy acl_hidden_test.go follows": "dns-token-denied",

	"the server port, whose remedy exposure_test.go follows": "server-exposed",

	"checks, whose remedy check_taken_test.go follows": "check-taken",

	"addresses, whose remedy discovery_test.go follows": "service-address-invalid",

	"disks, whose remedies stall_test.go follows": "commits-stalled",

	"-dev, whose remedies dev_test.go follows": "server-in-memory in-memory",

	"the mesh CA, whose remedies agent/mesh/authority/repair_test.go follows": "ca-cannot-sign ca-cannot-renew",

	"the proxies": "proxy-rejects",
	"the history": "history-short history-pattern history-off",
}

// Each finding of doctor and each kind of node.Blocker is carried out with its present text, or is about another topic.
func TestAllAdviceIsCarriedOut(t *testing.T) {
	t.Parallel()
	matches := func(files, pattern string) (all [][]string) {
		paths, err := filepath.Glob("../../../" + files)
		require.NoError(t, err)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			all = append(all, regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)...)
		}
		require.NotEmpty(t, all, files)
		return all
	}
	printed := map[string]string{} // doctor's own test keeps the page equal to its rules
	for _, row := range matches("docs/troubleshooting.md", "(?m)^\\| \\w+ `([a-z-]+)` \\| .* \\| (.*) \\|$") {
		printed[row[1]] = row[2]
	}
	for _, kind := range matches("agent/node/*.go", `BlockerKind = "(.*)"`) {
		carriedOut := slices.ContainsFunc(remedies, func(r remedy) bool { return r.finding == kind[1] })
		require.True(t, carriedOut, "add %s to remedies", kind[1])
	}
	for _, r := range remedies {
		require.NotEmpty(t, r.ways, r.text)
		if r.finding != "" {
			require.Equal(t, r.text, printed[r.finding],
				"make the ways follow the new text, and run them with -tags system,search -run TestAdvice/%s", r.finding)
			delete(printed, r.finding)
		}
	}
	for _, names := range otherTopics {
		for name := range strings.FieldsSeq(names) {
			require.Contains(t, printed, name)
			delete(printed, name)
		}
	}
	require.Empty(t, printed, "add these findings to remedies, or to otherTopics")
}

// firstTierAdvice is the only case that runs without a tag. Each case takes a second or two.
const firstTierAdvice = "other-cluster/switch/open"

// TestAdvice and TestAdviceInOtherCases follow the remedies that the product prints about quorum, identity or recovery.
// With -tags system,search they follow all remedies. The settings include surviving servers that have crashed, and
// servers whose gossip key or certificate is refused.
func TestAdvice(t *testing.T) {
	t.Parallel()
	require.Contains(t, followAdvice(t, func(name string) bool { return name == firstTierAdvice }), firstTierAdvice)
}

// followAdvice lets operators follow remedies. A case is one remedy in one of its ways and settings. It runs the chosen
// cases, and returns the names of all.
func followAdvice(t *testing.T, chosen func(name string) bool) (names []string) {
	for _, r := range remedies {
		for _, way := range r.ways {
			for _, in := range way.in {
				name := fmt.Sprintf("%s/%s/%v", cmp.Or(r.finding, "message"), way.name, in)
				if names = append(names, name); chosen(name) {
					t.Run(name, func(t *testing.T) { r.follow(t, way, in) })
				}
			}
		}
	}
	return names
}

func (r remedy) follow(t *testing.T, way way, in setting) {
	t.Parallel()
	Run(t, func(w *World) {
		o := &operator{site: newSite(w, in, 5), remedy: r}
		way.do(o)
		require.NotEmpty(w, o.advice, "the remedy was never printed")
		o.requireWhole(r.finding)
	})
}

// operator follows a remedy.
type operator struct {
	*site
	remedy
	// what and advice are what the product has printed last: doctor's diagnosis, and the whole remedy or message.
	what, advice string
}

// consult runs doctor at an agent until it reports the finding.
func (o *operator) consult(at *Agent, args ...string) {
	o.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Second) {
		found := at.examine(args...)
		if i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Name == o.finding }); i >= 0 {
			o.what = found[i].What
			o.read(found[i].Remedy)
			return
		}
		require.True(o, time.Now().Before(end), "doctor at %s does not report %s: %+v", at.Name, o.finding, found)
	}
}

// inspect is consult for the data directory of a stopped server.
func (o *operator) inspect(a *Agent) {
	o.Helper()
	o.consult(a, "-data-dir="+a.DataDir)
}

// read takes a message, which must have the remedy.
func (o *operator) read(message string) {
	o.Helper()
	o.advice = strings.ReplaceAll(message, version.Program()+" ", "")
	require.Contains(o, strings.Join(strings.Fields(o.advice), " "), o.text)
}

// logs waits until an agent has logged a node.Blocker with exactly this remedy. The way has to follow that, too.
func (o *operator) logs(a *Agent, remedy string) {
	o.Helper()
	ends := regexp.MustCompile(": " + regexp.QuoteMeta(remedy) + "(:|\n)")
	o.await(fmt.Sprintf("%q in the log of %s", remedy, a.Name), func() bool {
		time.Sleep(time.Second)
		return ends.MatchString(a.Log())
	})
}

// find returns the groups of a pattern in a text that the product has printed.
func (o *operator) find(text, pattern string) []string {
	o.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(o, found, "%s is not in: %s", pattern, text)
	return found[1:]
}

// command returns the command in quotes that the advice has, by its first word.
func (o *operator) command(verb string) string {
	o.Helper()
	return o.find(o.advice, "'("+verb+"[^']*)'")[0]
}

// named returns the server that doctor's diagnosis names, in the group of a pattern.
func (o *operator) named(pattern string) *Agent {
	o.Helper()
	name := o.find(o.what, pattern)[0]
	return o.agents[slices.IndexFunc(o.agents, func(a *Agent) bool { return a.Name == name })]
}

const inviteText = " With secure, an empty server needs a new join secret: run 'invite -server -data-dir=DIR' on a " +
	"running one."

// startEmpty moves the data of servers aside, and starts them. With secure, the advice must tell how they get in.
func (o *operator) startEmpty(servers ...*Agent) {
	o.Helper()
	o.moveAside(servers...)
	o.invite(o.command("invite"))
	o.bringBack(servers...)
}
