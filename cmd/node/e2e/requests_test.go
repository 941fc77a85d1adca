//go:build system && linux

package e2e

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/level"
	"concord/daemon"
	"concord/internal/field"
	"concord/internal/need"
	"concord/internal/testcluster"
	"concord/node"
	"concord/transport"
	"concord/transport/tcp"
	"concord/wire"
)

// releaseCommits has the commit of each released row of package level.
var releaseCommits = map[string]string{"concord.1": "f236d751", "concord.2": "5264a38b", "concord.3": "86bf591a",
	"concord.4": "bcd704fe", "concord.5": "b3d9e022", "concord.6": "18b60b8c"}

// eachRelease runs a test for each row of the table but the last, which is not released.
func eachRelease(t *testing.T, test func(t *testing.T, row level.Release, commit string)) {
	t.Parallel()
	rows := level.Releases()
	for _, row := range rows[:len(rows)-1] {
		t.Run(row.Name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, releaseCommits, row.Name)
			test(t, row, need.Commit(t, releaseCommits[row.Name]))
		})
	}
}

// startOldLeader starts a server that gives no other one a vote, so it leads however slow the machine is.
func startOldLeader(t *testing.T, commit string) *testcluster.Agent {
	p := testcluster.NewAgent(t, "old", map[string]any{"server": true, "bootstrap": true,
		"autopilot": map[string]any{"cleanup_dead_servers": false, "server_stabilization_time": "1h"}})
	p.Binary = released(t, commit)
	p.Start()
	p.WaitForLeader()
	p.WaitFor(t, "it has registered itself", "/v1/catalog/nodes", 1)
	return p
}

// gitOutput runs git at the top of the repository.
func gitOutput(t *testing.T, args ...string) string {
	out, err := exec.Command("git", append([]string{"-C", "../../.."}, args...)...).Output()
	require.NoError(t, err, args)
	return string(out)
}

// rawCaller sends bytes to the RPC port of a server, past all checks of an agent.
type rawCaller struct {
	t         *testing.T
	link      *tcp.Transport
	server    transport.Addr
	responses chan []byte
}

func newRawCaller(t *testing.T, server *testcluster.Agent) *rawCaller {
	link, err := tcp.New(tcp.Config{Advertise: "node:test", Log: hclog.NewNullLogger()})
	require.NoError(t, err)
	c := &rawCaller{t, link, transport.Addr(server.RPCAddr()), make(chan []byte, 1)}
	link.Start(c)
	t.Cleanup(func() { require.NoError(t, link.Close()) })
	return c
}

func (c *rawCaller) Deliver(e transport.Envelope) { c.responses <- e.Payload[1:] }
func (c *rawCaller) PeerEvent(transport.Event)    {}

func (c *rawCaller) send(request []byte) {
	const isRequest = 1
	c.link.Send(transport.Envelope{To: c.server, Class: transport.RPC, Payload: append([]byte{isRequest}, request...)})
}

func (c *rawCaller) call(what string, request []byte) *wire.Response {
	c.t.Helper()
	c.send(request)
	select {
	case p := <-c.responses:
		resp, err := wire.DecodeResponse(p)
		require.NoError(c.t, err, what)
		return &resp
	case <-time.After(testcluster.Patience):
		c.t.Fatalf("%s got no response", what)
		return nil
	}
}

type namedRequest struct {
	name string
	wire.Request
}

// everyRequest has each kind of query, procedure and command, without arguments. A follower serves most reads itself,
// so each query also comes as a blocking one, which it forwards. The commands are last, because they change settings.
func everyRequest() (all []namedRequest) {
	add := func(kind any, how string, req wire.Request) {
		all = append(all, namedRequest{fmt.Sprintf("%T%s", kind, how), req})
	}
	queries := append(catalog.Queries(), &catalog.PeerQuery{Query: &catalog.RoutingQuery{}})
	for _, q := range queries {
		switch nodes := new(catalog.NodesQuery); q := q.(type) {
		case *catalog.NearQuery:
			q.Query = nodes
		case *catalog.SinceQuery:
			q.Query = nodes
		case *catalog.PeerQuery:
			if q.Query == nil {
				q.Query = nodes
			}
		}
		add(q, "", wire.Request{Read: &wire.Read{Query: q}})
		if _, secret := q.(*catalog.AuthorityQuery); !secret { // no server forwards that one
			add(q, ", blocking", wire.Request{Read: &wire.Read{Query: q, MinIndex: 1, Wait: time.Millisecond}})
		}
	}
	for _, p := range wire.Procedures() {
		add(p, "", wire.Request{Procedure: p})
	}
	for _, c := range catalog.Commands() {
		if guarded, ok := c.(*catalog.Guarded); ok {
			guarded.Command = &catalog.DestroySession{}
		}
		add(c, "", wire.Request{Command: wire.AppendCommand(nil, c)})
	}
	return all
}

// requireUnderstood checks that a request was served, or refused for what it asks.
func requireUnderstood(t *testing.T, what string, resp *wire.Response) {
	t.Helper()
	require.NotContains(t, []wire.Reason{wire.ReasonUnreadable, wire.ReasonMalformed, wire.ReasonNeedsUpgrade}, resp.Why(),
		"%s: %s", what, resp.Err)
	require.NotContains(t, resp.Err, "upgrade all servers first", what)
	require.NotContains(t, resp.Err, "no response from", what)
	require.NotEqual(t, wire.NoLeader, resp.Code, what)
}

// Each release understands all that its row has, and nothing else.
func TestLevelsOfTheReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, row level.Release, commit string) {
		p := startOldLeader(t, commit)
		c, dropsNext := newRawCaller(t, p), false
		tooNew := []wire.Reason{wire.ReasonUnreadable, wire.ReasonNeedsUpgrade}
		requireUnderstood(t, "its level", c.call("its level", requestAtLevel(row.Level)))
		require.Contains(t, tooNew, c.call("the next level", requestAtLevel(row.Level+1)).Why())
		for _, req := range everyRequest() {
			_, isRelease := req.Procedure.(*wire.BootstrapRelease)
			switch encoded := wire.AppendRequest(nil, &req.Request); {
			case isRelease && row.Level < level.Concord4: // these respond only if they have given a promise
			case req.Level() <= row.Level:
				requireUnderstood(t, req.name, c.call(req.name, encoded))
			case req.Read == nil:
				require.Contains(t, tooNew, c.call(req.name, encoded).Why(), req.name)
			case !dropsNext:
				c.send(encoded)
				dropsNext = true
				testcluster.Eventually(t, "it drops "+req.name, func() string {
					if !strings.Contains(p.Log(), fmt.Sprint("query of unknown kind ", row.Query+1)) {
						return "no such line in the log"
					}
					return ""
				})
			}
		}
		requireSourceHasRow(t, row, commit)
	})
}

// requestAtLevel is a command that says that it has fields of a level.
func requestAtLevel(needs uint8) []byte {
	w := field.Writer(field.Wire, []byte{wire.Version})
	w.Record(&catalog.AnyCommand{Command: &catalog.DestroySession{}, Needs: needs})
	return wire.AppendRequest(nil, &wire.Request{Command: w.Written()})
}

// requireSourceHasRow checks the answers and tables of a row, which no request shows.
func requireSourceHasRow(t *testing.T, row level.Release, commit string) {
	last := gitOutput(t, "grep", "-h", "-B1", "^}, func(k answerKind)", commit, "--", "catalog")
	require.Regexp(t, fmt.Sprintf(`^\t%d:`, row.Answer), last)

	var has, listed []byte
	source := gitOutput(t, "grep", "-h", " byte = 0x", commit, "--", "catalog")
	for _, m := range regexp.MustCompile(`\ttable\w+ +byte = 0x(..)`).FindAllStringSubmatch(source, -1) {
		table, err := hex.DecodeString(m[1])
		require.NoError(t, err)
		has = append(has, table...)
	}
	for _, r := range level.Releases() {
		if r.Level <= row.Level {
			listed = append(listed, r.Tables...)
		}
	}
	require.ElementsMatch(t, has, listed)
}

// joinToday starts an agent of this release in the test's process, where it takes requests that no route makes.
func joinToday(t *testing.T, name string, server bool, leader *testcluster.Agent) *daemon.Agent {
	loopback := netip.MustParseAddr("127.0.0.1")
	a, err := daemon.Start(daemon.Config{
		Node:    node.Config{Name: name, Datacenter: "dc1", Server: server, Raft: node.RaftTiming(1)},
		DataDir: t.TempDir(), Bind: loopback, BindLAN: loopback, Advertise: loopback, ServerPort: testcluster.FreePort(t),
		SerfPort: testcluster.FreePort(t), SerfWANPort: -1, Log: hclog.NewNullLogger()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	_, err = a.Join(t.Context(), []string{leader.LANAddr()}, false)
	require.NoError(t, err)
	testcluster.Eventually(t, name+" reaches the leader", func() string {
		return a.Do(t.Context(), &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}}).Err
	})
	return a
}

func TestEveryRequestToAnEarlierLeader(t *testing.T) {
	eachRelease(t, func(t *testing.T, row level.Release, commit string) {
		for _, way := range []string{"client agent", "follower", "client agent and follower"} {
			t.Run(way, func(t *testing.T) {
				leader := startOldLeader(t, commit)
				var first *daemon.Agent
				hasFollower := strings.Contains(way, "follower")
				if hasFollower {
					first = joinToday(t, "follower", true, leader)
				}
				if strings.Contains(way, "client") {
					first = joinToday(t, "client", false, leader)
				}
				sendEveryRequest(t, first, row.Level, hasFollower)
				require.NotContains(t, leader.Log(), "dropped a malformed message")
			})
		}
	})
}

// sendEveryRequest checks the responses under a leader with a level.
func sendEveryRequest(t *testing.T, a *daemon.Agent, leader uint8, hasFollower bool) {
	if hasFollower {
		testcluster.Eventually(t, "the request finds the server that can read it", func() string {
			return a.Do(t.Context(), &wire.Request{Procedure: &wire.UpgradeStatusHere{}}).Err
		})
	}
	var slowest time.Duration
	for _, req := range everyRequest() {
		begun := time.Now()
		resp := a.Do(t.Context(), &req.Request)
		slowest = max(slowest, time.Since(begun))
		_, finishes := req.Procedure.(*wire.FinishUpgrade)
		needs := req.Level()
		if finishes && hasFollower { // The upgrade that it would finish is that to the follower's release.
			needs = level.Newest
		}
		switch {
		case needs <= leader, hasFollower && followerServes(&req.Request, resp):
			requireUnderstood(t, req.name, resp)
		case req.Read != nil && catalog.AboutHistory(req.Read.Query):
			require.Equal(t, wire.ReasonNoHistory, resp.Why(), "%s: %s", req.name, resp.Err)
		default:
			require.Equal(t, wire.ReasonNeedsUpgrade, resp.Why(), "%s: %s", req.name, resp.Err)
			require.Contains(t, resp.Err, "old runs an earlier release", req.name)
			require.Contains(t, resp.Err, "upgrade all servers first", req.name)
		}
	}
	t.Log("the slowest request took", slowest)
}

// followerServes tells whether a request needs nothing new of the leader. A follower that is behind forwards reads.
func followerServes(req *wire.Request, resp *wire.Response) bool {
	switch req.Procedure.(type) {
	case *wire.UpgradeStatusHere, *wire.ListAllKeys, *wire.ChangeAllKeys, *wire.Clients, *wire.FindWrite:
		return true
	}
	return req.Read != nil && req.Read.MinIndex == 0 && resp.Code == wire.OK
}

// recorded returns the bytes of the examples that a release has kept of its messages.
func recorded(t *testing.T, commit, file string) map[string][]byte {
	all, name := map[string][]byte{}, ""
	for line := range strings.Lines(gitOutput(t, "show", commit+":testdata/v1/messages/"+file)) {
		if head, ok := strings.CutPrefix(line, "== "); ok {
			name = fmt.Sprintf("%s (%d)", strings.TrimSpace(head), len(all))
		} else if line[0] == '\t' {
			part, err := hex.DecodeString(strings.TrimSpace(line))
			require.NoError(t, err)
			all[name] = append(all[name], part...)
		}
	}
	return all
}

// The examples have made-up tokens and addresses. ACLs deny them, so the server acts on none of those.
func TestEveryRequestOfAnEarlierRelease(t *testing.T) {
	eachRelease(t, func(t *testing.T, row level.Release, commit string) {
		p := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap": true,
			"acl": map[string]any{"enabled": true, "default_policy": "deny"}})
		p.Start()
		p.WaitForLeader()
		requests, c := recorded(t, commit, "requests.txt"), newRawCaller(t, p)
		for name, command := range recorded(t, commit, "commands.txt") {
			requests[name+" as a command"] = wire.AppendRequest(nil, &wire.Request{Command: command})
		}
		var sent []string
		for name, request := range requests {
			requireUnderstood(t, name, c.call(name, request))
			req, err := wire.DecodeRequest(request)
			require.NoError(t, err)
			sent = append(sent, kindOfRequest(&req))
		}
		for _, req := range everyRequest() {
			if req.Level() <= row.Level {
				require.Contains(t, sent, kindOfRequest(&req.Request), "the release has no example of this kind")
			}
		}
	})
}

func kindOfRequest(req *wire.Request) string {
	if req.Read != nil {
		return fmt.Sprintf("%T", req.Read.Query)
	}
	return fmt.Sprintf("%T %T", req.Procedure, req.Subject())
}
