package agenttest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// localCall is a request that a client agent serves without its servers, as Consul's does.
type localCall struct {
	request   string // "METHOD PATH" or "METHOD PATH BODY"
	needsDisk bool   // it is refused if it cannot be saved
}

// localCalls are made in this order. Those that read from the agent's cache were made before the outage, too.
var localCalls = []localCall{
	{request: "GET /v1/agent/self"},
	{request: "GET /v1/agent/version"},
	{request: "GET /v1/agent/host"},
	{request: "GET /v1/agent/members"},
	{request: "GET /v1/agent/monitor"},
	{request: "GET /v1/agent/metrics"},
	{request: "GET /v1/agent/metrics/stream"},
	{request: "GET /v1/agent/metrics/certificates"},
	{request: "GET /v1/agent/handshakes"},
	{request: "PUT /v1/agent/reload"},
	{request: "PUT /v1/agent/join/$neighbour"},
	{request: "PUT /v1/agent/force-leave/c2"},
	{request: `PUT /v1/agent/token/replication {"Token":"a secret"}`, needsDisk: true},

	{request: "GET /v1/agent/services"},
	{request: "GET /v1/agent/service/web"},
	{request: "GET /v1/agent/checks"},
	{request: "PUT /v1/agent/check/fail/beat"},
	{request: "PUT /v1/agent/check/warn/beat"},
	{request: `PUT /v1/agent/check/update/beat {"Status":"warning"}`},
	{request: "PUT /v1/agent/check/pass/beat"},
	{request: "GET /v1/agent/health/service/id/web"},
	{request: "GET /v1/agent/health/service/name/web"},
	{request: "PUT /v1/agent/service/register " + unchangedService},
	{request: `PUT /v1/agent/service/register {"Name":"new"}`, needsDisk: true},
	{request: `PUT /v1/agent/check/register {"Name":"new","TTL":"1h"}`, needsDisk: true},
	{request: "PUT /v1/agent/maintenance?enable=true"},
	{request: "PUT /v1/agent/maintenance?enable=false"},
	{request: "PUT /v1/agent/service/maintenance/web?enable=true"},
	{request: "PUT /v1/agent/service/maintenance/web?enable=false"},
	{request: "PUT /v1/agent/check/deregister/old"},
	{request: "PUT /v1/agent/service/deregister/old"},

	{request: "GET /v1/agent/connect/ca/roots"},
	{request: "GET /v1/agent/connect/ca/leaf/web"},
	{request: "GET /v1/agent/connect/state/web-sidecar-proxy"},
	{request: `POST /v1/agent/connect/authorize {"Target":"web",
		"ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/db"}`},
	{request: "GET /v1/catalog/datacenters?cached"},
	{request: "GET /v1/catalog/services?cached"},
	{request: "GET /v1/catalog/service/web?cached"},
	{request: "GET /v1/catalog/connect/web?cached"},
	{request: "GET /v1/health/service/web?cached"},
	{request: "GET /v1/health/connect/web?cached"},
	{request: "GET /v1/health/ingress/web?cached"},
	{request: "GET /v1/discovery-chain/web?cached"},
	{request: "GET /v1/connect/intentions/match?by=destination&name=web&cached"},
	{request: "GET /v1/query/web/execute?cached"},

	{request: "PUT /v1/event/fire/deploy"},
	{request: "GET /v1/event/list"},
	{request: "GET /v1/acl/templated-policies"},
	{request: "GET /v1/acl/templated-policy/name/builtin/dns"},
	{request: "POST /v1/acl/templated-policy/preview/builtin/dns {}"},
	{request: `POST /v1/internal/acl/authorize [{"Resource":"operator","Access":"read"}]`},
	{request: "GET /v1/internal/ui/log"},
	{request: "GET /v1/internal/ui/members"},
	{request: "POST /v1/internal/ui/proofread?language=json {}"},
	{request: "GET /v1/stream?read=/v1/agent/members"},
	{request: `POST /v1/stream {"Reads":[{"Path":"/v1/agent/members"}]}`},
	{request: "GET /v1/openapi.json"},
}

const unchangedService = `{"Name":"web","Port":80,"Check":{"CheckID":"beat","TTL":"1h","Status":"passing"},
	"Connect":{"SidecarService":{"Check":{"TTL":"1h","Status":"passing"}}}}`

// lookups has a question of each kind, and its code while the servers are away.
var lookups = []struct {
	name string
	kind uint16
	away int
}{
	{"consul", dns.TypeSOA, dns.RcodeSuccess},
	{"service.consul", dns.TypeNS, dns.RcodeSuccess},
	{"0a000001.addr.dc1.consul", dns.TypeA, dns.RcodeSuccess},
	{"example.test", dns.TypeA, dns.RcodeSuccess},
	{"7.2.0.192.in-addr.arpa", dns.TypePTR, dns.RcodeSuccess},
	{"consul", dns.TypeNS, dns.RcodeServerFailure},
	{"c1.node.consul", dns.TypeA, dns.RcodeServerFailure},
	{"web.service.consul", dns.TypeA, dns.RcodeServerFailure},
	{"_web._tcp.service.consul", dns.TypeSRV, dns.RcodeServerFailure},
	{"web.connect.consul", dns.TypeA, dns.RcodeServerFailure},
	{"web.virtual.consul", dns.TypeA, dns.RcodeServerFailure},
	{"web.query.consul", dns.TypeA, dns.RcodeServerFailure},
}

// outageCluster has three servers and two client agents. The first has services, and its caches are warm.
func outageCluster(w *World, acl bool) (*Cluster, *Agent) {
	c := w.Cluster(Spec{Servers: 3, Clients: 2, ACL: acl,
		ClientConfig: fmt.Sprintf("recursors = [%q], acl { enable_token_persistence = true }", recursor(w))})
	a := c.Clients[0]
	a.Put("/v1/agent/service/register", unchangedService)
	a.Put("/v1/agent/service/register", `{"Name":"old"}`)
	a.Put("/v1/agent/check/register", `{"Name":"old","TTL":"1h","Status":"passing"}`)
	a.Must("POST", "/v1/query", `{"Name":"web","Service":{"Service":"web"}}`)
	for _, call := range localCalls {
		if strings.HasSuffix(call.request, "cached") || strings.Contains(call.request, "/agent/connect/") {
			w.await(call.request, func() bool { return c.send(call.request).OK() })
		}
	}
	return c, a
}

// recursor starts a DNS server that knows every name, and returns its address.
func recursor(w *World) string {
	ip := w.NewIP()
	conn, err := w.Net.Host(ip).ListenPacket(ip.String() + ":53")
	require.NoError(w, err)
	w.Cleanup(func() { conn.Close() })
	go (&dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(to dns.ResponseWriter, question *dns.Msg) {
		_ = to.WriteMsg(new(dns.Msg).SetReply(question))
	})}).ActivateAndServe()
	return ip.String()
}

// send makes a request at the first client agent. It reads no body of a success, which may be endless.
func (c *Cluster) send(request string) Response {
	method, rest, _ := strings.Cut(strings.Replace(request, "$neighbour", c.Clients[1].IP.String(), 1), " ")
	path, body, _ := strings.Cut(rest, " ")
	a, begun := c.Clients[0], time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, a.URL(path), strings.NewReader(body))
	require.NoError(c.w, err)
	resp, err := a.HTTP.Do(req)
	require.NoError(c.w, err, request)
	defer resp.Body.Close()
	r := Response{Status: resp.StatusCode, Took: time.Since(begun)}
	if !r.OK() {
		text, _ := io.ReadAll(resp.Body)
		r.Body = string(text)
	}
	return r
}

// Without a quorum, the last server still answers all of DNS.
func TestQuorumLost(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, a := outageCluster(w, true)
		c.loseServers(2)
		for _, l := range lookups {
			assert.Equal(w, dns.RcodeSuccess, a.lookup(l.name, l.kind).Rcode, l.name)
		}
	})
}

// loseServers cuts servers off until the cached tokens have expired, and then makes the localCalls.
func (c *Cluster) loseServers(n int) {
	for _, s := range c.Servers[:n] {
		c.w.Net.Cut(s.Host, nil)
	}
	time.Sleep(2 * time.Minute)
	for _, call := range localCalls {
		r := c.send(call.request)
		assert.True(c.w, r.OK() && r.Took < 2*time.Second, "%s: %+v", call.request, r)
	}
}
