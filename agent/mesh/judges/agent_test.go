package judges

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/mesh/authority"
	"concord/agent/mesh/follow"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
	"concord/store"
	"concord/store/memstore"
)

// cluster signs the certificates of services.
type cluster struct {
	domain string
	ca     *ca.Authority
	root   *catalog.Root
}

func newCluster(t testing.TB, id string) *cluster {
	domain := id + ".consul"
	a, pair, err := ca.New(ca.Root{CommonName: id, URI: &url.URL{Scheme: "spiffe", Host: domain}, Valid: 2 * ca.Day},
		time.Now())
	require.NoError(t, err)
	return &cluster{domain, a, &catalog.Root{ID: id, Name: id, RootCert: string(pair.Cert), Active: true,
		ExternalTrustDomain: id}}
}

// issue signs a certificate with the path of an identity, such as that of a service.
func (c *cluster) issue(t testing.TB, path string) (pair ca.Pair, uri string) {
	id, err := url.Parse("spiffe://" + c.domain + path)
	require.NoError(t, err)
	pair, err = c.ca.Issue(ca.Leaf{URIs: []*url.URL{id}, Server: true, Client: true, Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	return pair, id.String()
}

const servicePath = "/ns/default/dc/dc1/svc/"

// caller is a program with a certificate.
type caller struct {
	service, peer string // empty: it is no service
	uri           string
	config        *tls.Config
}

// callers are those that call the service: services of this cluster, and others, which the intentions cannot mean.
func callers(t testing.TB, here, east *cluster) map[string]*caller {
	all := map[string]*caller{}
	add := func(name string, c *cluster, path string, who caller) {
		pair, uri := c.issue(t, path)
		cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
		require.NoError(t, err)
		who.uri, who.config = uri, &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true,
			ServerName: state.ServerName("", "api", "dc1", here.domain)} // gateways look at it
		all[name] = &who
	}
	for _, name := range []string{"web", "db", "other"} {
		add(name, here, servicePath+name, caller{service: name})
		add(name+"@east", east, servicePath+name, caller{service: name, peer: "east"})
	}
	add("agent", here, "/agent/client/dc/dc1/id/n1", caller{})
	add("elsewhere", here, "/ns/other/dc/dc1/svc/web", caller{})
	return all
}

// agent is one that has the entries of a single configuration.
type agent struct {
	t      testing.TB
	db     *memstore.Store
	roots  []*catalog.Root
	leaf   *authority.Leaf
	hidden []string // the jwt-provider entries that the proxy may not read
	index  uint64
}

func (a *agent) apply(c catalog.Command) error {
	b := a.db.NewBatch()
	a.index++
	result, _, err := catalog.Apply(b, a.index, c, nil)
	require.NoError(a.t, err)
	require.NoError(a.t, b.Commit(store.NoSync))
	if result.Err != "" {
		return fmt.Errorf("%s", result.Err)
	}
	return nil
}

// write does what a server does with an entry that an operator writes.
func (a *agent) write(e entry.Entry) error {
	if err := entry.Finish(e); err != nil {
		return err
	}
	c, err := catalog.NewConfigEntry(e)
	if err != nil {
		return err
	}
	return a.apply(&catalog.WriteConfigEntry{Entry: *c})
}

func (a *agent) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Read == nil {
		return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1"}}}
	}
	q, ok := req.Read.Query.(*catalog.ConfigEntriesQuery)
	if ok && q.Kind == "jwt-provider" && slices.Contains(a.hidden, q.Name) {
		return &wire.Response{Code: wire.Denied, Err: "Permission denied"}
	}
	answer, err := catalog.Run(a.db, req.Read.Query)
	require.NoError(a.t, err)
	if max(1, answer.Index) <= req.Read.MinIndex { // nothing ever changes
		<-ctx.Done()
		return &wire.Response{Code: wire.Failed}
	}
	return &wire.Response{Answer: &answer}
}

func (a *agent) Services(context.Context) (map[string]*catalog.NodeService, <-chan struct{}, error) {
	return nil, nil, nil
}

func (a *agent) Roots(ctx context.Context, after uint64, _ time.Duration) (authority.RootList, error) {
	if after > 0 {
		<-ctx.Done()
	}
	return authority.RootList{List: a.roots, Index: 1}, nil
}

func (a *agent) Leaf(ctx context.Context, _, _ string, after uint64, _ time.Duration) (*authority.Leaf, error) {
	if after > 0 {
		<-ctx.Done()
	}
	return a.leaf, nil
}

func (a *agent) Renew(string) {}

// front is the agent as clients of its HTTP API see it.
type front struct {
	endpoint.Agent // the endpoint needs no more than the methods below
	a              *agent
}

func (f front) As(string) endpoint.Agent                                 { return f }
func (f front) Token() string                                            { return "" }
func (f front) Do(ctx context.Context, req *wire.Request) *wire.Response { return f.a.Do(ctx, req) }
func (f front) Roots(ctx context.Context, after uint64, wait time.Duration) (authority.RootList, error) {
	return f.a.Roots(ctx, after, wait)
}

// settled returns what the agent tells a proxy of the service once it knows all.
func (a *agent) settled(open bool) (*state.Proxy, error) {
	ctx, cancel := context.WithTimeout(a.t.Context(), 20*time.Second)
	defer cancel()
	f := follow.New(ctx, follow.Config{Datacenter: "dc1", Node: "n1", DefaultAllow: open}, a)
	text, _ := json.Marshal(map[string]any{"DestinationServiceName": "api"})
	v, err := f.Follow(follow.Key{ID: "api-proxy", Proxy: catalog.Proxy(text)})
	if err != nil {
		return nil, err
	}
	defer v.Close()
	s, err := v.Next(ctx, 0, 20*time.Second)
	if err != nil {
		return nil, err
	}
	if s.Proxy == nil {
		return nil, s.Err
	}
	own := *s.Proxy // The caller sets fields, and the follower may still read the original.
	return &own, s.Err
}

func describe(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}
