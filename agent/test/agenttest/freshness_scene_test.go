package agenttest

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// scene is the cluster of one cell, with all that follow it.
type scene struct {
	w *World
	// The leader is the one before the fault, and may be the victim. The bystander is a healthy follower.
	victim, leader, bystander *Agent
	healthy                   []*Agent
	// These use the victim when the fault begins. Of consul, only the host is used.
	waiter, poller, cacher, idler, secondary, consul *Agent
	// peer follows the leader.
	peer *Agent

	cluster *Cluster
	tokens  []aclRecord // Each round deletes one.
	commits commitTimes
}

// shortTokenTTL is added to the promise. The default would hide a delay of half a minute.
const shortTokenTTL = 2 * time.Second

func newScene(w *World, role string) *scene {
	const peers = `addresses { grpc_tls = "0.0.0.0" }`
	c := w.Cluster(Spec{Servers: 3, ACL: true, Config: `ports { grpc = 8502 }`, ServerConfig: peers + `, consul_agents = true`})
	s := &scene{w: w, cluster: c, leader: c.Leader(), bystander: c.Followers()[0], consul: w.NewAgent("consul")}
	s.chooseVictim(role)
	s.secondary = w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1, ACL: true, Primary: c}).Servers[0]
	s.secondary.restartUntilItAsks(s.victim, 30*time.Second) // Its choice settles when it knows all distances.
	s.peer = w.Cluster(Spec{Datacenter: "peer", Prefix: "peer-", Servers: 1, Config: peers}).Servers[0]
	s.fillCatalog()
	s.waiter, s.idler = c.clientOf(s.victim, ""), c.clientOf(s.victim, "")
	s.poller = c.clientOf(s.victim, fmt.Sprintf(`acl { token_ttl = "%v" }`, shortTokenTTL))
	s.cacher = c.clientOf(s.victim, `dns_config { use_cache = true }`)
	return s
}

func (s *scene) chooseVictim(role string) {
	switch role {
	case "leader":
		s.victim = s.leader
	case "follower":
		s.victim = s.cluster.Followers()[1]
	case "nonvoter":
		s.leader.run("operator", "autopilot", "set-config", "-server-stabilization-time=10h")
		s.victim = s.cluster.NewServer().Start()
		s.w.await("the nonvoter", func() bool { return len(s.victim.raftServers()) == 4 })
		require.Len(s.w, voters(s.leader.raftServers()), 3)
	}
	s.healthy = slices.DeleteFunc(slices.Clone(s.cluster.Servers), func(a *Agent) bool { return a == s.victim })
}

// dependents are all but the servers of the victim's datacenter.
func (s *scene) dependents() []*Agent {
	return append([]*Agent{s.secondary, s.peer, s.consul}, s.cluster.Clients...)
}

// clientOf starts a client agent that sends its requests to a given server.
func (c *Cluster) clientOf(server *Agent, config string) *Agent {
	a := c.NewClient()
	a.Config = append(a.Config, config)
	a.Start().restartUntilItAsks(server, 500*time.Millisecond)
	return a
}

// restartUntilItAsks lets the agent draw its server again. A cut from the others would leave traces in its routing.
func (a *Agent) restartUntilItAsks(server *Agent, settle time.Duration) {
	for range 100 {
		if time.Sleep(settle); a.asks(server.IP) {
			return
		}
		a.Restart()
	}
	a.w.Fatalf("%s never asks %s", a.Name, server.Name)
}

// asks reports whether the agent sends its stale reads for dc1 to an address.
func (a *Agent) asks(server netip.Addr) bool {
	const reads = 8
	var lead atomic.Int64
	defer a.w.Net.Add(memnet.Rule{From: a.Host, Port: 8300, Match: func(p memnet.Packet) bool {
		if p.To.Addr() == server {
			lead.Add(1)
		} else {
			lead.Add(-1)
		}
		return false
	}})()
	for range reads {
		a.Try("GET", "/v1/kv/none?stale&dc=dc1", "")
	}
	return lead.Load() > 0
}

func (s *scene) requireVictimInUse() {
	for _, a := range append([]*Agent{s.secondary}, s.cluster.Clients...) {
		require.True(s.w, a.asks(s.victim.IP), "%s has left the victim before the fault", a.Name)
	}
	require.Equal(s.w, s.leader.Name, s.cluster.Leader().Name)
	s.w.Note("the fault begins at " + s.victim.Name)
}

// dbInstance is the registration of the instance that fails in a round. It also serves the mesh.
func dbInstance(round int, status, output string) string {
	return fmt.Sprintf(`{"Node": "db-%d", "Address": %q, "Service": {"Service": "db", "Port": 1, "Connect": {"Native": true}},
		"Check": {"Name": "up", "ServiceID": "db", "Status": %q, "Output": %q}}`, round, dbAddress(round), status, output)
}

func dbAddress(round int) string { return fmt.Sprint("192.0.2.", round) }

// fillFirstRound writes the key and the instances. One of those never fails.
func (a *Agent) fillFirstRound() {
	a.Put("/v1/kv/news", "")
	for round := 1; round <= changeRounds+1; round++ {
		a.Put("/v1/catalog/register", dbInstance(round, "passing", ""))
	}
}

func (s *scene) fillCatalog() {
	a := s.leader
	a.fillFirstRound()
	a.Put("/v1/connect/intentions/exact?source=*&destination=web", `{"Action": "allow"}`)
	for range changeRounds {
		token := a.create("/v1/acl/token", `{}`)
		s.tokens = append(s.tokens, token)
		s.secondary.awaitText("/v1/acl/tokens", token.AccessorID, true)
	}
	token := strings.TrimSpace(a.run("peering", "generate-token", "-name=peer"))
	s.peer.run("peering", "establish", "-name=dc1", "-peering-token="+token)
	a.run("services", "export", "-name=db", "-consumer-peers=peer")
	s.peer.awaitLen("/v1/health/service/db?peer=dc1", changeRounds+1)
}

// usualHold is the default of rpc_hold_timeout.
const usualHold = 7 * time.Second

// changeAll makes the four changes of a round at once.
func (s *scene) changeAll(round int) {
	mark := roundMark(round)
	var all sync.WaitGroup
	for kind, r := range map[changeKind]struct{ method, path, body string }{
		failedCheck:  {"PUT", "/v1/catalog/register", dbInstance(round, "critical", mark)},
		newDeny:      {"PUT", "/v1/connect/intentions/exact?destination=web&source=" + mark, `{"Action": "deny"}`},
		deletedToken: {"DELETE", "/v1/acl/token/" + s.tokens[round-1].AccessorID, ""},
		changedKey:   {"PUT", "/v1/kv/news", mark},
	} {
		all.Go(func() {
			resp := s.bystander.Do(time.Minute, r.method, r.path, r.body)
			if s.victim == s.leader && round == 1 && !resp.OK() && resp.Took >= usualHold {
				// A leader that hears nobody still sends heartbeats for up to 3 s, and the followers then wait for up to 6 s.
				// The agent gives up before that, as promised, but the cluster must commit again in time.
				s.w.Logf("%v has outlasted rpc_hold_timeout", kind)
				resp = s.bystander.Do(freshWithin-resp.Took, r.method, r.path, r.body)
			}
			assert.True(s.w, resp.OK(), "%v: %d %s", kind, resp.Status, resp.Body)
			s.commits[kind][round] = time.Now()
		})
	}
	all.Wait()
	s.w.Note("committed " + mark)
}

// checkIdleAgent makes the first reads of an agent that had no reason to notice the fault.
func (s *scene) checkIdleAgent() {
	time.Sleep(freshWithin)
	var all sync.WaitGroup
	for name, read := range map[string]look{"stale read": httpLook(s.idler, changedKey, "&stale"),
		"cached read": httpLook(s.idler, failedCheck, "&cached"), "DNS": dnsLook(s.idler, "db.service.consul")} {
		all.Go(func() {
			if g := read.once(s.w.Context()); !g.shows(1) {
				s.w.Errorf("the first %s of an idle agent misses the commit: %v", name, g)
			}
		})
	}
	all.Wait()
}

// highestTolerance is the most that autopilot claims, once the fault is old enough.
func (s *scene) highestTolerance() (highest int) {
	time.Sleep(freshWithin)
	for end := time.Now().Add(2 * freshWithin); time.Now().Before(end); time.Sleep(time.Second) {
		for _, a := range []*Agent{s.bystander, s.victim} {
			var health struct{ FailureTolerance int }
			if json.Unmarshal([]byte(a.Do(time.Second, "GET", "/v1/operator/autopilot/health", "").Body), &health) == nil {
				highest = max(highest, health.FailureTolerance)
			}
		}
	}
	return highest
}

// checkTolerance takes autopilot at its word, and stops a healthy follower.
func (s *scene) checkTolerance(claimed int) {
	if claimed == 0 {
		assert.Less(s.w, len(s.healthy), 3, "three healthy voters tolerate a failure")
		return
	}
	stopped, left := s.healthy[0], s.healthy[1]
	if stopped == s.cluster.Leader() {
		stopped, left = left, stopped
	}
	stopped.Stop()
	if r := left.Do(freshWithin, "PUT", "/v1/kv/tolerated", ""); !r.OK() {
		s.w.Errorf("the failure tolerance was %d, but nothing commits without %s: %s", claimed, stopped.Name, r.Body)
	}
}
