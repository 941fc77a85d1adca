package agenttest

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/test/routecalls"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

// stage is a cluster in which generated requests meet faults.
type stage struct {
	*Cluster
	values routecalls.Values
	serial int // the last value of $n

	// The front agent gets the generated request. The witness is a follower that no fault touches.
	leader, front, witness *Agent
	// extra is an agent that a generator has added; nil: there is none.
	extra *Agent

	trial atomic.Pointer[trial] // whose request is under way
}

const (
	// localPrefix begins the names of the agents, and of their services and checks.
	localPrefix = "local-"
	// The caller's token may do everything, and the reader's may read everything.
	callerAccessor = "ca11e400-0000-4000-8000-000000000001"
	callerSecret   = "ca11e400-0000-4000-8000-000000000002"
	readerSecret   = "4eade400-0000-4000-8000-000000000002"
)

// stageSpec describes a cluster with all features that a route needs.
func stageSpec(datacenter string, servers, clients int) Spec {
	return Spec{Datacenter: datacenter, Prefix: localPrefix, Servers: servers, Clients: clients, ACL: true,
		Config: fmt.Sprintf(`encrypt = %q, connect { enabled = true }, acl { enable_token_persistence = true }
			primary_datacenter = %q`, routecalls.GossipKey, datacenter),
		ServerConfig: `autopilot { cleanup_dead_servers = false }
			addresses { grpc_tls = "0.0.0.0" }, ports { grpc_tls = 8503 }`}
}

func newStage(w *World, group requestGroup) *stage {
	s := &stage{Cluster: w.NewCluster(stageSpec("dc1", 3, 1)), values: routecalls.Values{}}
	for _, a := range s.Agents() {
		a.Level = group.foundedBy
		a.BeforeRequest = func(req *wire.Request) {
			if t := s.trial.Load(); t != nil {
				t.observe(req)
			}
		}
	}
	s.Start()
	s.chooseRoles(atClient)
	s.witness.awaitText("/v1/connect/ca/roots", "BEGIN CERTIFICATE", true)
	s.values["domain"] = get[struct{ TrustDomain string }](s.witness, "/v1/connect/ca/roots").TrustDomain
	s.manage(`PUT /v1/acl/token {"SecretID":"` + readerSecret + `","Policies":[{"Name":"builtin/global-read-only"}]}`)
	s.manage(registerExternal)
	if group.setup != nil {
		group.setup(s)
	}
	return s
}

// frontRole says which agent gets a generated request.
type frontRole string

const (
	atClient   frontRole = "a client agent"
	atFollower frontRole = "a follower"
	atLeader   frontRole = "the leader"
)

func (s *stage) chooseRoles(front frontRole) {
	s.leader = s.Leader()
	followers := slices.DeleteFunc(slices.Clone(s.Servers[:3]), func(a *Agent) bool { return a == s.leader })
	s.witness = followers[0]
	s.front = map[frontRole]*Agent{atClient: s.Clients[0], atFollower: followers[1], atLeader: s.leader}[front]
}

// expand fills the values into a request. $n is a new number each time.
func (s *stage) expand(request string) (method, path, body string) {
	s.serial++
	s.values["n"] = fmt.Sprint(s.serial)
	expanded, missing := s.values.Expand(request)
	require.Empty(s.w, missing, request)
	return routecalls.Split(expanded)
}

// manage repeats a request with the management token until it succeeds, and returns the response.
func (s *stage) manage(request string) string {
	method, path, body := s.expand(request)
	at := s.witness
	if strings.HasPrefix(path, "/v1/agent/") {
		at = s.front
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Second) {
		r := at.Do(time.Minute, method, path, body)
		if r.OK() {
			return r.Body
		}
		require.True(s.w, r.Status >= 500 && time.Now().Before(end), "%s: %d %s", request, r.Status, r.Body)
	}
}

// stageState has all that a request can change, by name.
type stageState map[string]string

// state reads the rows of the servers, the front agent's own state, and what else a generator shows.
func (s *stage) state(g *requestGenerator) stageState {
	state, front := s.rows(), s.front.Process()
	if s.front.Running() {
		services, servicesErr := front.Services(s.w.Context())
		checks, checksErr := front.Checks(s.w.Context())
		require.NoError(s.w, cmp.Or(servicesErr, checksErr))
		for _, v := range services {
			state["service "+v.Service.ID] = fmt.Sprint(v.Service.Port)
		}
		for _, c := range checks {
			state["check "+c.Check.CheckID] = c.Check.Status + c.Check.Notes + c.Check.Output
		}
		state["agent"] = "running"
	}
	tokens, _ := os.ReadFile(filepath.Join(s.front.DataDir, "acl-tokens.json")) // It is missing until a token is set.
	state["tokens"] = string(tokens)
	if g.shows != nil {
		state["shown"] = g.shows(s)
	}
	return state
}

// bookkeeping are the tables that change without a request: three for the indexes of topics, and the uses of tokens.
var bookkeeping = []byte{0x19, 0x1a, 0x1b, 0x35}

// tokenMarks begins the rows by which even a restore that is given up notes the tokens that the cluster has had.
const tokenMarks = "\x3at"

// rows reads all tables, so a new one needs no line here. It leaves out what faults change: the caller's token, and
// the records of the agents, which follow gossip and anti-entropy.
func (s *stage) rows() stageState {
	var resp *wire.Response
	s.w.await("a snapshot", func() bool {
		resp = s.witness.Process().As(RootToken).Do(s.w.Context(),
			&wire.Request{Read: &wire.Read{Query: &catalog.SnapshotQuery{ID: uuid.NewString(), Level: level.Newest}}})
		return resp.Code == wire.OK
	})
	page, rows := resp.Answer.Value.(*catalog.SnapshotPage), stageState{}
	require.Empty(s.w, page.Next, "the state must fit into one page")
	for key, value, rest, ok := catalog.CutRecord(page.Records); ok; key, value, rest, ok = catalog.CutRecord(rest) {
		row := string(key) + string(value)
		if !slices.Contains(bookkeeping, key[0]) && !strings.Contains(row, localPrefix) &&
			!strings.Contains(row, callerAccessor) && !strings.HasPrefix(row, tokenMarks) {
			rows[string(key)] = row
		}
	}
	return rows
}

// changesSince names what was added, changed or removed.
func (now stageState) changesSince(before stageState) (names []string) {
	both := maps.Clone(before)
	maps.Copy(both, now)
	for name := range both {
		if before[name] != now[name] {
			names = append(names, fmt.Sprintf("%q", name))
		}
	}
	return names
}
