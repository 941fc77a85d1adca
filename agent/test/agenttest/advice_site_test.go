package agenttest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
	"concord/agent/daemon/admission"
)

// setting is a variant of a site.
type setting struct {
	secure   bool
	replaced bool       // an empty server with a new name starts for each one that is lost
	crashed  bool       // the survivors of a lost quorum have lost power too
	refused  credential // of the server that shutOut is given
}

func (s setting) String() string {
	return map[bool]string{false: "open", true: "secure"}[s.secure] + map[bool]string{true: ", replaced"}[s.replaced] +
		map[bool]string{true: ", crashed"}[s.crashed] + strings.TrimSuffix(", "+string(s.refused), ", ")
}

var allSettings = []setting{{}, {secure: true}, {replaced: true}, {secure: true, replaced: true}}

// site is a datacenter in which operators follow advice. It has two client agents with a service each. All agents find
// the servers by one name, as in an autoscaling group.
type site struct {
	*World
	setting
	servers, clients []*Agent // that have to be one cluster in the end
	token            string   // of the operator
	keys             []string // that the cluster must have in the end
	added            int      // servers
}

const siteName = "site.example"

// newSite adds the hosts. Three empty servers are enough for bootstrap_expect, so replacements could form a cluster.
func newSite(w *World, in setting, servers int) *site {
	s := &site{World: w, setting: in}
	for range servers {
		s.addServer()
	}
	s.clients = []*Agent{s.newAgent("c1"), s.newAgent("c2")}
	require.NoError(w, os.WriteFile(s.secretFile(), []byte(s.clients[0].run("keygen")), 0o600))
	return s
}

// secretFile has the join secret of all agents of a secure site.
func (s *site) secretFile() string { return filepath.Join(s.dir, "join.secret") }

// newAgent adds an agent. The first piece of its Config is retry_join.
func (s *site) newAgent(name string, config ...string) *Agent {
	a := s.NewAgent(name, append([]string{retryJoin(siteName)}, config...)...)
	if a.Token = s.token; s.secure {
		a.Config = append(a.Config, fmt.Sprintf("secure = true, join_secret_file = %q", s.secretFile()))
	} else if s.refused != "" {
		a.Config = append(a.Config, withFirstKey, s.certify(a, serverName))
	}
	return a
}

func (s *site) addServer() *Agent {
	s.added++
	a := s.newAgent(fmt.Sprint("s", s.added), "server = true, bootstrap_expect = 3")
	s.setServers(append(s.servers, a)...)
	return a
}

// setServers says which servers the site has, also in DNS.
func (s *site) setServers(servers ...*Agent) {
	s.servers = slices.Clone(servers)
	var all []netip.Addr
	for _, a := range servers {
		all = append(all, a.IP)
	}
	s.Net.SetName(siteName, all...)
}

func (s *site) all() []*Agent { return slices.Concat(s.servers, s.clients) }

func without(agents []*Agent, others ...*Agent) []*Agent {
	return slices.DeleteFunc(slices.Clone(agents), func(a *Agent) bool { return slices.Contains(others, a) })
}

// start starts those of the agents that do not run. With secure, each may wait for the others.
func (s *site) start(agents ...*Agent) {
	s.Helper()
	var all sync.WaitGroup
	errs := make([]error, len(agents))
	for i, a := range agents {
		if !a.Running() {
			all.Go(func() { errs[i] = a.TryStart() })
		}
	}
	all.Wait()
	require.NoError(s, errors.Join(errs...))
}

// form starts the site, and gives it data. With secure it ends the first invitation, as an hour would.
func (s *site) form() {
	s.Helper()
	s.start(s.all()...)
	s.logIn()
	s.register()
	s.write(s.clients[0], "first")
	s.awaitCluster()
	if s.secure {
		each(s.servers, func(a *Agent) { a.run("invite", "-data-dir="+a.DataDir, "-for=0s") })
	}
	time.Sleep(5 * time.Second) // until gossip has spread the cluster's ID; no endpoint shows that tag
}

// register gives each client agent a service, with the operator's token.
func (s *site) register() {
	for _, a := range s.clients {
		s.await("a service at "+a.Name, func() bool {
			return a.Try("PUT", "/v1/agent/service/register", `{"Name": "web"}`).OK()
		})
	}
}

// logIn takes the token of a new secure cluster.
func (s *site) logIn() {
	if !s.secure {
		return
	}
	first := s.servers[0]
	s.await("the operator's token", func() bool {
		_, err := os.Stat(admission.In(first.DataDir).OperatorToken())
		return err == nil
	})
	s.token = strings.TrimSpace(first.file("secure", "operator-token"))
	each(s.agents, func(a *Agent) { a.Token = s.token })
}

// write stores a key that must not get lost.
func (s *site) write(at *Agent, key string) {
	s.Helper()
	s.await("a write at "+at.Name, func() bool { return at.Try("PUT", "/v1/kv/"+key, "x").OK() })
	s.keys = append(s.keys, key)
}

// backUp saves a snapshot, and returns its file.
func (s *site) backUp(at *Agent, flags ...string) string {
	s.Helper()
	file := filepath.Join(s.dir, at.Name+".snap")
	at.run(slices.Concat([]string{"snapshot", "save"}, flags, []string{file})...)
	return file
}

func (s *site) leader() *Agent { return (&Cluster{Servers: s.servers, w: s.World}).Leader() }

func (s *site) followers() []*Agent { return without(s.servers, s.leader()) }

// drop takes servers off the site. They keep their disks.
func (s *site) drop(servers ...*Agent) {
	each(servers, (*Agent).Crash)
	s.setServers(without(s.servers, servers...)...)
}

// lose drops a quorum, and replaces it if the setting says so. It waits until no survivor leads, because a leader would
// still send its log to a replacement.
func (s *site) lose(servers ...*Agent) {
	s.Helper()
	s.drop(servers...)
	for _, a := range s.servers {
		s.await("no leader at "+a.Name, func() bool {
			leader, _ := tryGet[string](a, "/v1/status/leader")
			return leader == ""
		})
	}
	if s.replaced {
		s.grow(len(servers))
	}
	time.Sleep(30 * time.Second) // until gossip has found the failures, and the replacements have met the pool
}

// loseQuorum leaves some survivors. Only the last of them has the last write.
func (s *site) loseQuorum(surviving int) (survivors, lost []*Agent) {
	s.Helper()
	leader := s.leader()
	survivors = s.followers()[:surviving]
	lost = without(s.servers, survivors...)
	var heals []func()
	for _, behind := range survivors[:surviving-1] {
		heals = append(heals, s.Net.Cut(behind.Host, nil))
	}
	s.write(leader, "last")
	survivors[surviving-1].awaitBody("/v1/kv/last?raw&stale", "x")
	each(lost, (*Agent).Crash)
	for _, heal := range heals {
		heal()
	}
	s.lose(lost...)
	if s.crashed {
		each(survivors, s.losePower)
		s.start(survivors...)
		time.Sleep(30 * time.Second) // until they have found each other
	}
	for _, behind := range survivors[:surviving-1] {
		require.Equal(s, 404, behind.Try("GET", "/v1/kv/last?stale", "").Status, "%s must be behind", behind.Name)
	}
	return survivors, lost
}

// losePower crashes a server that is too young to have flushed its state. Agent.Crash alone would flush it.
func (s *site) losePower(a *Agent) {
	a.Crash()
	require.NoError(s, os.RemoveAll(filepath.Join(a.DataDir, "server", "state")))
}

// grow starts further servers.
func (s *site) grow(n int) (added []*Agent) {
	s.Helper()
	for range n {
		added = append(added, s.addServer())
	}
	s.invite("invite -server -data-dir=DIR")
	s.start(added...)
	return added
}

// bringBack starts dropped servers.
func (s *site) bringBack(servers ...*Agent) {
	s.Helper()
	s.setServers(slices.Concat(without(s.servers, servers...), servers)...)
	s.start(servers...)
}

// invite runs a command at a running server of a secure site, and gives the agents the secret that it prints. Without
// such a server, they keep their secret for a new cluster.
func (s *site) invite(command string) {
	s.Helper()
	if i := slices.IndexFunc(s.servers, (*Agent).Running); s.secure && i >= 0 {
		secret := s.servers[i].run(words(command, "DIR", s.servers[i].DataDir)...)
		require.NoError(s, os.WriteFile(s.secretFile(), []byte(secret), 0o600))
	}
}

// moveAside stops servers, and leaves them without a data directory.
func (s *site) moveAside(servers ...*Agent) {
	for _, a := range servers {
		a.Stop()
		require.NoError(s, os.Rename(a.DataDir, a.DataDir+".old"))
	}
}

// words splits a command, after it has filled in pairs of a placeholder and its value.
func words(command string, values ...string) []string {
	return strings.Fields(strings.NewReplacer(values...).Replace(command))
}

// examine runs the doctor.
func (a *Agent) examine(args ...string) (found []doctor.Finding) {
	a.w.Helper()
	out, _ := a.CLI(append([]string{"doctor", "-json", "-token=" + a.Token}, args...)...)
	require.NoError(a.w, json.Unmarshal([]byte(out), &found), out)
	return found
}

func (a *Agent) clusterID() string {
	self, _ := tryGet[struct{ Stats map[string]map[string]string }](a, "/v1/agent/self")
	return self.Stats["consul"]["cluster_id"]
}

// awaitCluster waits until the servers are all the voters of one cluster, which has the client agents' services.
func (s *site) awaitCluster() {
	s.Helper()
	for _, a := range s.servers {
		s.await("the vote of "+a.Name, func() bool {
			all := voters(a.raftServers())
			return len(all) == len(s.servers) && all[a.Process().ID()] != ""
		})
	}
	for _, a := range s.all() {
		s.await(a.Name+" in the cluster", func() bool {
			return a.clusterID() != "" && a.clusterID() == s.servers[0].clusterID()
		})
	}
	for _, a := range s.clients {
		s.await("the service of "+a.Name, shows(s.servers[0], "/v1/health/service/web?passing", `"Node":"`+a.Name+`"`))
	}
}

// requireWhole is what all advice has to lead to: one cluster with all agents and keys, in which doctor finds no
// problem, and none of some other findings.
func (s *site) requireWhole(gone ...string) {
	s.Helper()
	s.awaitCluster()
	each(s.clients, func(a *Agent) { s.write(a, "by-"+a.Name) })
	for _, a := range s.all() {
		a.awaitBody("/v1/kv/"+s.keys[len(s.keys)-1]+"?raw&stale", "x")
		require.Subset(s, get[[]string](a, "/v1/kv/?keys&stale"), s.keys, "the keys at %s", a.Name)
	}
	for _, a := range []*Agent{s.servers[0], s.clients[0]} {
		for end := time.Now().Add(patience); ; time.Sleep(20 * time.Second) { // some findings last for two minutes
			wrong := slices.DeleteFunc(a.examine(), func(f doctor.Finding) bool {
				return f.Severity != doctor.Problem && !slices.Contains(gone, f.Name) || f.Name == "disk-full" // the host's
			})
			if len(wrong) == 0 {
				break
			}
			require.True(s, time.Now().Before(end), "doctor at %s: %+v", a.Name, wrong)
		}
	}
}
