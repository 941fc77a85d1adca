package agenttest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// patience bounds the waits of tests that promise no time. It is longer than the WAN pool needs to find a failure.
const patience = 5 * time.Minute

func (w *World) await(what string, holds func() bool) {
	w.Helper()
	w.Within(patience, what, holds)
}

// get decodes the body of a GET that has to succeed.
func get[T any](a *Agent, path string) (v T) {
	a.w.Helper()
	a.JSON(path, &v)
	return v
}

// tryGet is get that returns the zero value if the request fails.
func tryGet[T any](a *Agent, path string) (v T, ok bool) {
	r := a.Try("GET", path, "")
	ok = r.OK() && json.Unmarshal([]byte(r.Body), &v) == nil
	return v, ok
}

// awaitLen waits until a list has n elements.
func (a *Agent) awaitLen(path string, n int) {
	a.w.Helper()
	a.w.await(fmt.Sprintf("%d elements in %s at %s", n, path, a.Name), func() bool {
		list, ok := tryGet[[]any](a, path)
		return ok && len(list) == n
	})
}

// awaitBody waits until a GET returns a body.
func (a *Agent) awaitBody(path, want string) {
	a.w.Helper()
	a.w.await(fmt.Sprintf("%q in %s at %s", want, path, a.Name), func() bool {
		r := a.Try("GET", path, "")
		return r.OK() && r.Body == want
	})
}

func (a *Agent) awaitLog(text string) {
	a.w.Helper()
	a.w.await(fmt.Sprintf("%q in the log of %s", text, a.Name), func() bool { return strings.Contains(a.Log(), text) })
}

func (a *Agent) awaitLeader() {
	a.w.Helper()
	a.w.await("a leader at "+a.Name, func() bool {
		leader, _ := tryGet[string](a, "/v1/status/leader")
		return leader != ""
	})
}

// run runs a command that has to succeed, and returns its output.
func (a *Agent) run(args ...string) string {
	a.w.Helper()
	out, code := a.CLI(args...)
	require.Zero(a.w, code, "%v: %s", args, out)
	return out
}

// refuses runs a command that has to fail, and returns its output.
func (a *Agent) refuses(args ...string) string {
	a.w.Helper()
	out, code := a.CLI(args...)
	require.Equal(a.w, 1, code, "%v: %s", args, out)
	return out
}

// leave runs the command, and waits for the agent's end.
func (a *Agent) leave() {
	a.w.Helper()
	a.run("leave")
	a.w.await("the end of "+a.Name, func() bool { return !a.Running() })
}

func (a *Agent) lookup(name string, kind uint16) *dns.Msg {
	a.w.Helper()
	answer, err := a.DNS("udp", name, kind)
	require.NoError(a.w, err, name)
	return answer
}

func (a *Agent) lanAddr() string { return a.IP.String() + ":8301" }
func (a *Agent) rpcAddr() string { return a.IP.String() + ":8300" }

// The paths of the two pools, and the states of their members.
const (
	lanPool, wanPool = "/v1/agent/members", "/v1/agent/members?wan=1"

	memberAlive, memberLeft, memberFailed = 1, 3, 4
)

type poolMember struct {
	Name, Addr string
	Status     int
	Tags       map[string]string
}

// alive counts the members of a pool that the agent takes for alive.
func (a *Agent) alive(pool string) int {
	members, _ := tryGet[[]poolMember](a, pool)
	return len(slices.DeleteFunc(members, func(m poolMember) bool { return m.Status != memberAlive }))
}

// awaitAlive waits until each agent takes n members of a pool for alive.
func awaitAlive(pool string, n int, agents ...*Agent) {
	for _, a := range agents {
		a.w.Helper()
		a.w.await(fmt.Sprintf("%d alive in %s at %s", n, pool, a.Name), func() bool { return a.alive(pool) == n })
	}
}

type raftServer struct {
	ID, Node, Address string
	Leader, Voter     bool
}

// raftServers is the Raft configuration; nil: there is no leader.
func (a *Agent) raftServers() []raftServer {
	v, _ := tryGet[struct{ Servers []raftServer }](a, "/v1/operator/raft/configuration")
	return v.Servers
}

// voters has the addresses of the servers that vote, by ID.
func voters(servers []raftServer) map[string]string {
	all := map[string]string{}
	for _, s := range servers {
		if s.Voter {
			all[s.ID] = s.Address
		}
	}
	return all
}

// datacenter starts three servers and a client agent, which are named like dc1-s1 and dc1-c1.
func (w *World) datacenter(name, config string) *Cluster {
	w.Helper()
	return w.Cluster(Spec{Datacenter: name, Prefix: name + "-", Servers: 3, Clients: 1, Config: config})
}

// withServer runs a test with a cluster of one server.
func withServer(t *testing.T, config string, test func(w *World, a *Agent)) {
	t.Parallel()
	Run(t, func(w *World) { test(w, w.Cluster(Spec{Servers: 1, Config: config}).Servers[0]) })
}

// writeEntry runs config write.
func (a *Agent) writeEntry(text string) string {
	file := filepath.Join(a.w.TempDir(), "entry.json")
	require.NoError(a.w, os.WriteFile(file, []byte(text), 0o600))
	return a.run("config", "write", file)
}

var indexesAndHash = regexp.MustCompile(`,"(CreateIndex|ModifyIndex|Hash)":(\d+|"[^"]*")`)

func withoutIndexes(text string) string { return indexesAndHash.ReplaceAllString(text, "") }

// underACLs starts a cluster that asks for permissions, and has no token for DNS. It returns its leader, a follower and
// its client agent.
func underACLs(w *World) []*Agent {
	c := w.NewCluster(Spec{Servers: 3, Clients: 1, Config: fmt.Sprintf(`acl { enabled = true, default_policy = "deny",
		tokens { initial_management = %q, agent = %[1]q } }`, RootToken)})
	for _, a := range c.Agents() {
		a.Token = RootToken
	}
	return []*Agent{c.Start().Leader(), c.Followers()[0], c.Clients[0]}
}

var quarterMB = strings.Repeat("x", 256<<10)
