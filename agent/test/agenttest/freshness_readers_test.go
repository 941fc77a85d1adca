package agenttest

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	envoyendpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/miekg/dns"
	"google.golang.org/grpc/metadata"
)

func (g readerGroup) newReads(a *Agent) readerGroup {
	for kind := range changePaths {
		g.poll("stale read", kind, httpLook(a, kind, "&stale"))
	}
	g.poll("default read", changedKey, httpLook(a, changedKey, "").noOlderThan(0))
	g.poll("max_stale read", changedKey, httpLook(a, changedKey, "&max_stale=2s").noOlderThan(2*time.Second))
	g.poll("DNS", failedCheck, dnsLook(a, "db.service.consul"))
	return g
}

// cachedReads are those for which an agent has to know an age. It then probes its server more often than others do.
func (g readerGroup) cachedReads(a *Agent) readerGroup {
	g.block("max_stale watch", changedKey, httpLook(a, changedKey, "&max_stale=2s").noOlderThan(2*time.Second))
	g.block("cached watch", failedCheck, httpLook(a, failedCheck, "&cached"))
	g.poll("cached read", failedCheck, httpLook(a, failedCheck, "&cached"))
	g.poll("max-age read", failedCheck,
		httpLook(a, failedCheck, "&cached", "Cache-Control", "max-age=2").noOlderThan(2*time.Second))
	return g
}

func (g readerGroup) waitingReads(a *Agent) readerGroup {
	for kind := range changePaths {
		for mode, query := range map[string]string{"default": "", "stale": "&stale"} {
			g.block(mode+" watch", kind, httpLook(a, kind, query))
			g.subscribe(mode+" stream", kind, streamSubscriber(a, kind, query))
		}
	}

	a.Put("/v1/agent/service/register", `{"Name": "web-proxy", "Kind": "connect-proxy", "Port": 2, "Proxy": {
		"DestinationServiceName": "web", "LocalServicePort": 3, "Upstreams": [{"DestinationName": "db", "LocalBindPort": 4}]}}`)
	for _, kind := range []changeKind{failedCheck, newDeny} {
		g.block("built-in proxy", kind, pathLook(a, kind, "/v1/agent/connect/state/web-proxy?"))
		g.subscribe("xDS", kind, envoySubscriber(a, kind))
	}
	return g
}

// deletedTokens tries the tokens at a route that the agent authorizes by itself.
func (g readerGroup) deletedTokens(a *Agent, tokens []aclRecord, ttl time.Duration) readerGroup {
	g.poll("authorization", deletedToken, func(context.Context, uint64) (seen glimpse) {
		for _, token := range tokens {
			r := a.Do(pollTimeout, "GET", "/v1/agent/checks", "", "X-Consul-Token", token.SecretID)
			if r.OK() {
				break
			}
			if !strings.Contains(r.Body, "ACL not found") {
				return glimpse{err: errors.New(r.Body)}
			}
			seen.round++
		}
		return seen
	}).cacheTime = ttl
	return g
}

var changePaths = map[changeKind]string{
	failedCheck: "/v1/health/service/db?passing",
	newDeny:     "/v1/connect/intentions/match?by=destination&name=web",
	changedKey:  "/v1/kv/news?",
}

// roundMark is the value of the key, the denied caller and the output of the failed check.
func roundMark(round int) string { return fmt.Sprint("round-", round) }

// markIn returns the last round whose mark is in a response, in any format.
func markIn(text string) int {
	for round := changeRounds; round > 0; round-- {
		mark := roundMark(round)
		if strings.Contains(text, mark) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(mark))) {
			return round
		}
	}
	return 0
}

// in reads a response. For failed checks, that has to list the healthy instances.
func (k changeKind) in(text string) glimpse {
	if k != failedCheck {
		return glimpse{round: markIn(text)}
	}
	for round := range changeRounds + 1 {
		if strings.Contains(text, dbAddress(round+1)) {
			return glimpse{round: round}
		}
	}
	return glimpse{err: fmt.Errorf("no instance in %q", text)}
}

// openGet begins a GET that ends with a context. Any status but 200 is an error.
func (a *Agent) openGet(ctx context.Context, path string, headers ...string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, "GET", a.URL(path), nil)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := a.HTTP.Do(req)
	if err != nil || resp.StatusCode == http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	why, _ := io.ReadAll(resp.Body)
	return nil, fmt.Errorf("%d %s", resp.StatusCode, why)
}

func httpLook(a *Agent, kind changeKind, query string, headers ...string) look {
	read := pathLook(a, kind, changePaths[kind]+query, headers...)
	return read.noOlderThan(forever) // A response without an age claims to be current.
}

// unhealthyEndpoint is in the state of a built-in proxy.
var unhealthyEndpoint = regexp.MustCompile(`"Address":"[^"]*","Port":1,"Healthy":false`)

func pathLook(a *Agent, kind changeKind, path string, headers ...string) look {
	return func(ctx context.Context, index uint64) glimpse {
		resp, err := a.openGet(ctx, fmt.Sprint(path, "&index=", index), headers...)
		if err != nil {
			return glimpse{err: err}
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			return glimpse{err: err}
		}
		g := kind.in(unhealthyEndpoint.ReplaceAllString(string(body), ""))
		g.index, _ = strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64)
		g.age, _ = time.ParseDuration(resp.Header.Get("X-Consul-LastContact") + "ms")
		if cached, err := time.ParseDuration(resp.Header.Get("Age") + "s"); err == nil {
			g.age = max(g.age, cached+time.Second) // Age is rounded down.
		}
		return g
	}
}

func dnsLook(a *Agent, name string) look {
	return func(context.Context, uint64) glimpse {
		m, err := a.DNS("udp", name, dns.TypeA)
		if err != nil {
			return glimpse{err: err}
		}
		return failedCheck.in(fmt.Sprint(dns.RcodeToString[m.Rcode], recordsOf(m)))
	}
}

func streamSubscriber(a *Agent, kind changeKind, query string) subscriber {
	return func(ctx context.Context, see func(glimpse)) error {
		resp, err := a.openGet(ctx, "/v1/stream?read="+url.QueryEscape(changePaths[kind]+query))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		lines := bufio.NewScanner(resp.Body)
		for lines.Scan() {
			if event, found := strings.CutPrefix(lines.Text(), "data: "); strings.Contains(event, `"Error":`) {
				see(glimpse{err: errors.New(event)})
			} else if found {
				see(kind.in(event))
			}
		}
		return cmp.Or(lines.Err(), io.EOF)
	}
}

// envoySubscriber follows the endpoints of web's proxy, or its listeners, which have the intentions.
func envoySubscriber(a *Agent, kind changeKind) subscriber {
	client := discovery.NewAggregatedDiscoveryServiceClient(a.GRPC())
	resource, names := "type.googleapis.com/envoy.config.listener.v3.Listener", []string(nil)
	if kind == failedCheck {
		resource = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
		names = []string{"db.default.dc1.internal." + get[struct{ TrustDomain string }](a, "/v1/connect/ca/roots").TrustDomain}
	}
	return func(ctx context.Context, see func(glimpse)) error {
		stream, err := client.StreamAggregatedResources(metadata.AppendToOutgoingContext(ctx, "x-consul-token", a.Token))
		var last *discovery.DiscoveryResponse
		for err == nil {
			// Recv reports why a Send has failed.
			_ = stream.Send(&discovery.DiscoveryRequest{Node: &core.Node{Id: "web-proxy"}, TypeUrl: resource,
				ResourceNames: names, VersionInfo: last.GetVersionInfo(), ResponseNonce: last.GetNonce()})
			if last, err = stream.Recv(); err == nil {
				see(kind.in(envoyText(last)))
			}
		}
		return err
	}
}

// envoyText has all resources, but no unhealthy endpoints.
func envoyText(resp *discovery.DiscoveryResponse) string {
	var text strings.Builder
	for _, resource := range resp.Resources {
		var assignment envoyendpoint.ClusterLoadAssignment
		if resource.UnmarshalTo(&assignment) != nil {
			text.Write(resource.Value)
		}
		for _, locality := range assignment.Endpoints {
			for _, e := range locality.LbEndpoints {
				if e.HealthStatus != core.HealthStatus_UNHEALTHY {
					text.WriteString(e.String())
				}
			}
		}
	}
	return text.String()
}
