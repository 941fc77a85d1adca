//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/routecalls"
	"concord/agent/test/testcluster"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// callerProxy has upstreams in the peer, under its first name and under that of the peering which the calls establish.
const callerProxy = "/v1/agent/connect/state/in-caller-sidecar-proxy"

// formatCalls need no other permissions than those of package routecalls, but store other commands, fields or records.
var formatCalls = []routecalls.Call{
	{Request: "PUT /v1/kv/in-idempotent?cas=0 a", Shows: "true"},
	{Request: "PUT /v1/kv/in-idempotent?cas=0 a", Shows: "true"}, // only with the result of the first
	{Request: `PUT /v1/txn [{"KV":{"Verb":"cas","Key":"in-t/a"}},{"KV":{"Verb":"get-tree","Key":"in-t/"}},
		{"KV":{"Verb":"lock","Key":"in-t/b","Session":"$session"}},{"KV":{"Verb":"delete","Key":"in-t/a"}},
		{"KV":{"Verb":"unlock","Key":"in-t/b","Session":"$session"}},{"KV":{"Verb":"delete-tree","Key":"in-t/"}},
		{"Check":{"Verb":"set","Check":{"Node":"in-node","CheckID":"in-t","Status":"warning"}}}]`},
	{Request: "PUT /v1/kv/in-locked?acquire=$id a",
		Before: `PUT /v1/session/create {"Node":"in-node","NodeChecks":["in-t"],"Behavior":"delete","LockDelay":"1s"}`},
	{Request: `PUT /v1/catalog/deregister {"Node":"in-node","CheckID":"in-t"}`},
	{Request: `PUT /v1/catalog/register {"Node":"in-node","SkipNodeUpdate":true,
		"Service":{"Service":"in-ports","Ports":[{"Name":"http","Port":80,"Default":true},{"Name":"admin","Port":81}]},
		"Check":{"CheckID":"in-session","Type":"session","Definition":{"SessionName":"in-name"}}}`},
	{Request: `PUT /v1/acl/token {"Name":"in-named","Local":true,"ExpirationTTL":"1h"}`},
	{Request: "DELETE /v1/acl/auth-method/in-gone", Before: `PUT /v1/acl/auth-method {"Name":"in-gone","Type":"jwt",
		"Config":{"JWTValidationPubKeys":[$publicKey]}}`},
	{Request: `PUT /v1/connect/ca/configuration {"Provider":"consul",
		"Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}}`},

	{Request: `PUT /v1/config {"Kind":"inline-certificate","Name":"in-site","Certificate":$certificate,
		"PrivateKey":$privateKey}`},
	{Request: `PUT /v1/config {"Kind":"api-gateway","Name":"in-api","Defaults":{"MaxConnections":9},
		"Listeners":[{"Name":"tcp","Port":1,"Protocol":"tcp"}]}`},
	{Request: `PUT /v1/config {"Kind":"tcp-route","Name":"in-tcp","Parents":[{"Kind":"api-gateway","Name":"in-api"}],
		"Services":[{"Name":"in-web"}]}`},
	{Request: `PUT /v1/config {"Kind":"ingress-gateway","Name":"in-tcp","Listeners":[{"Port":1,
		"Services":[{"Name":"in-tcp"}]}]}`,
		Before: `PUT /v1/config {"Kind":"service-defaults","Name":"in-tcp","Protocol":"tcp"}`},
	{Request: `PUT /v1/config {"Kind":"service-defaults","Name":"in-tcp","Protocol":"http"}`},
	{Request: `PUT /v1/config {"Kind":"control-plane-request-limit","Name":"in-host","Mode":"enforcing",
		"Overrides":[{"Address":"192.0.2.1","ReadRate":1}]}`},
	{Request: `PUT /v1/config {"Kind":"control-plane-request-limit","Name":"in-requests","Mode":"enforcing",
		"Overrides":[{"Address":"192.0.2.1","Requests":[{"Name":"key:big","Rate":1}]}]}`},
	{Request: "GET /v1/config/control-plane-request-limit", Shows: "in-host"},
	{Request: "DELETE /v1/config/control-plane-request-limit/in-host"},
	{Request: "DELETE /v1/config/history/global", Before: `PUT /v1/config {"Kind":"history","MaxAge":"1h"}`},
	{Request: `PUT /v1/history/revert {"Key":"in-undone","At":"$now","Force":true}`,
		Before: `PUT /v1/config {"Kind":"history"}`},

	{Request: "GET " + callerProxy, Before: `PUT /v1/agent/service/register {"Name":"in-caller","Port":86,
		"Connect":{"SidecarService":{"Check":{"TTL":"1h"},"Proxy":{"Upstreams":[
		{"DestinationName":"far","DestinationPeer":"partner","LocalBindPort":1},
		{"DestinationName":"far","DestinationPeer":"again","LocalBindPort":2}]}}}}`},
}

// everyCall uses each route, and writes each kind of config entry. The last call stops the agent.
func everyCall(t *testing.T) (all []routecalls.Call) {
	t.Helper()
	for _, request := range content(t) {
		all = append(all, routecalls.Call{Request: request})
	}
	all = slices.Concat(all, formatCalls, routecalls.All)
	for _, kind := range entry.Kinds {
		writes := func(c routecalls.Call) bool {
			text := strings.ReplaceAll(c.Before+c.Request, " ", "")
			return strings.Contains(text, fmt.Sprintf(`PUT/v1/config{"Kind":%q`, kind.Name))
		}
		writable := kind.System == "" && kind.Name != "sameness-group"
		require.True(t, !writable || slices.ContainsFunc(all, writes), "add a write of %s to formatCalls", kind.Name)
	}
	return all
}

func withoutFinish(calls []routecalls.Call) []routecalls.Call {
	return slices.DeleteFunc(calls, func(c routecalls.Call) bool { return strings.HasSuffix(c.Request, "/finish") })
}

// caller makes calls at an agent.
type caller struct {
	t         *testing.T
	agent     *testcluster.Agent
	server    *testcluster.Agent // another agent of its datacenter
	secondary *testcluster.Agent // nil: there is none, so agent takes those calls, too
	values    routecalls.Values
}

// newCaller writes the records that the calls expect.
func newCaller(t *testing.T, agent, server *testcluster.Agent) *caller {
	t.Helper()
	_, site, err := ca.New(ca.Root{CommonName: "site", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	awaitText(t, agent, "/v1/connect/ca/roots", "BEGIN CERTIFICATE")
	c := &caller{t: t, agent: agent, server: server, values: routecalls.Values{
		"agent": agent.Name, "gossip": server.LANAddr(),
		"domain":      testcluster.Get[struct{ TrustDomain string }](agent, "/v1/connect/ca/roots").TrustDomain,
		"certificate": strconv.Quote(string(site.Cert)), "privateKey": strconv.Quote(string(site.Key))}}
	c.values.Fill(t, func(request string) {
		got := c.call(routecalls.Call{Request: request})
		require.Equal(t, 200, got.status, got)
		c.values.Keep(got.text)
	})
	agent.Must("PUT", "/v1/agent/check/pass/in-disk", nil) // settled waits while a check of the node is critical
	return c
}

// outcome is what a request has come to.
type outcome struct {
	request string
	status  int
	text    string
	shows   bool  // the text has what the call expects
	err     error // there was no response
	took    time.Duration
}

func (o outcome) String() string {
	return fmt.Sprintf("%.90q: %d %.300q %v", o.request, o.status, o.text, o.err)
}

// call makes a call. If the request before it fails, that is the outcome.
func (c *caller) call(call routecalls.Call) outcome {
	if got, ok := c.prepare(call); !ok {
		return got
	}
	return c.send(call)
}

func (c *caller) prepare(call routecalls.Call) (got outcome, ok bool) {
	if call.Before == "" {
		return got, true
	}
	if got = c.send(routecalls.Call{Request: call.Before, At: call.At}); got.status == 200 {
		c.values.Keep(got.text)
	}
	return got, got.status == 200
}

// impatient gives up long before a blocking query that was dropped ends, and long after any response is due.
var impatient = &http.Client{Timeout: 20 * time.Second}

// send makes only the call's own request. One for a key with "idempotent" in its name has an idempotency key.
func (c *caller) send(call routecalls.Call) (got outcome) {
	p := c.agent
	if call.At == "secondary" && c.secondary != nil {
		p = c.secondary
	}
	if strings.Contains(call.Request, "$lastChange") {
		c.values["lastChange"] = lastChange(p)
	}
	expanded, _ := c.values.Expand(call.Request) // a release may have refused the request that yields a value
	method, path, body := routecalls.Split(expanded)
	req, err := http.NewRequest(method, "http://"+p.HTTPAddr()+path, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Header.Set("X-Consul-Token", p.Token)
	if strings.Contains(path, "idempotent") {
		req.Header.Set("Idempotency-Key", "once")
	}
	begun := time.Now()
	resp, err := impatient.Do(req)
	if got.request, got.err = call.Request, err; err == nil {
		defer resp.Body.Close()
		if got.status = resp.StatusCode; !call.Endless {
			var text []byte
			text, got.err = io.ReadAll(resp.Body)
			got.text = string(text)
		}
	}
	shows, _ := c.values.Expand(call.Shows)
	got.shows, got.took = strings.Contains(got.text, shows), time.Since(begun)
	return got
}

// lastChange is the index of the newest change that can be undone, or 1 if the agent tells of none.
func lastChange(p *testcluster.Agent) string {
	var records []struct{ Index uint64 }
	_, _, out, _ := p.Try("GET", "/v1/history?limit=1&kind=key,entry,policy,role", nil)
	if json.Unmarshal(out, &records) != nil || len(records) == 0 {
		return "1"
	}
	return fmt.Sprint(records[0].Index)
}

// rejoin starts the agent again that the last call has made leave.
func (c *caller) rejoin() {
	c.t.Helper()
	awaitExit(c.t, c.agent)
	awaitText(c.t, c.server, "/v1/health/node/"+c.agent.Name, "[]")
	c.agent.Start()
	c.agent.WaitForLeader()
}
