package torture

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"google.golang.org/grpc/metadata"

	"concord/agent/test/agenttest"
)

const (
	// virtualServes bounds how long an agent with a majority may fail clients that wait 3 s. It allows for a failed
	// election after a dead connection.
	virtualServes = 25 * time.Second
	// virtualRecovers bounds how long all take to be healthy voters and members again. Gossip retries failed members
	// every 30 s.
	virtualRecovers = 3 * time.Minute
)

// probe checks, at all the agents at once, that each takes a write, and that a blocking read there sees the next one.
func (r *virtualRun) probe(when string, agents []*agenttest.Agent) {
	r.probes++
	var all sync.WaitGroup
	for _, a := range agents {
		all.Go(func() { assert.NoError(r, virtualProbe(a, fmt.Sprint(r.probes)), "%s %s", a.Name, when) })
	}
	if all.Wait(); r.Failed() {
		r.FailNow()
	}
}

func virtualProbe(a *agenttest.Agent, round string) error {
	key, last := "/v1/kv/probe/"+a.Name+"/"+round, agenttest.Response{}
	insist := func(what string, try func() bool) error {
		for begun := time.Now(); !try(); time.Sleep(100 * time.Millisecond) {
			if time.Since(begun) > virtualServes {
				return fmt.Errorf("no %s for %v: %d %s", what, virtualServes, last.Status, last.Body)
			}
		}
		return nil
	}
	try := func(method, path, body string) bool {
		last = a.Try(method, inPrimary(a, path), body)
		return last.OK()
	}
	if err := insist("write", func() bool { return try("PUT", key+"/old", "") }); err != nil {
		return err
	}
	if err := insist("consistent read", func() bool { return try("GET", key+"/?keys&consistent", "") }); err != nil {
		return err
	}
	watch := key + "/?keys&wait=1m&index=" + last.Index()
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for begun := time.Now(); time.Since(begun) < virtualServes; {
			if time.Sleep(500 * time.Millisecond); a.Try("PUT", inPrimary(a, key+"/new"), "").OK() {
				return
			}
		}
	})
	return insist("response to a blocking read", func() bool {
		last = a.Do(virtualServes, "GET", inPrimary(a, watch), "")
		return last.OK() && strings.Contains(last.Body, "/new")
	})
}

// recovers checks that all agents are healthy again, and serve at all their front doors.
func (r *virtualRun) recovers(when string) {
	r.Within(virtualRecovers, "a healthy cluster "+when, func() bool {
		healthy := r.primary.Ready() && (r.secondary == nil || r.secondary.Ready()) && r.inDNS() && r.synced()
		if !healthy {
			r.work(2*time.Second, 2*time.Second)
		}
		return healthy
	})
	r.probe(when, r.agents())
	r.work(r.rng.Duration(0, 20*time.Second), 4*time.Second)
	if r.rng.Chance(1, 5) {
		time.Sleep(r.rng.Duration(0, 8*time.Minute)) // idle connections end after five
	}
}

// changeService changes a service at a client agent, which takes that even without servers unless it needs ACLs.
func (r *virtualRun) changeService(a *agenttest.Agent) {
	if !r.primary.Spec.ACL && a.Running() {
		r.versions[a.Name]++
		a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": "own", "Port": %d}`, r.versions[a.Name]))
	}
}

// synced tells whether the catalog has the last change of each such service.
func (r *virtualRun) synced() bool {
	for name, version := range r.versions {
		found := r.primary.Servers[0].Try("GET", "/v1/catalog/node/"+name, "")
		if !strings.Contains(found.Body, fmt.Sprintf(`"Port":%d,`, version)) {
			return false
		}
	}
	return true
}

// inDNS tells whether all servers are in DNS: over UDP and TCP at the clients, and over gRPC at a server.
func (r *virtualRun) inDNS() bool {
	const name = "consul.service.consul."
	complete := func(m *dns.Msg, err error) bool { return err == nil && len(m.Answer) >= 3 }
	c := r.primary
	if !complete(c.Clients[0].DNS("udp", name, dns.TypeA)) || !complete(c.Clients[1].DNS("tcp", name, dns.TypeA)) {
		return false
	}
	conn := c.Servers[0].GRPC()
	defer conn.Close()
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	if c.Spec.ACL {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-token", agenttest.RootToken)
	}
	m := new(dns.Msg).SetQuestion(name, dns.TypeA)
	question, _ := m.Pack() // the name is well-formed
	resp, err := pbdns.NewDNSServiceClient(conn).Query(ctx, &pbdns.QueryRequest{Msg: question,
		Protocol: pbdns.Protocol_PROTOCOL_TCP})
	return err == nil && complete(m, m.Unpack(resp.Msg))
}
