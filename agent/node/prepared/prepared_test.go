package prepared

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// cluster has the answers of some datacenters. Instances are written "node:status:tags", with commas between them.
type cluster struct {
	queries []*catalog.PreparedQuery
	web     map[string]string // by datacenter
	asked   []string
}

func (c *cluster) ask(dc string, req *wire.Request) *wire.Response {
	if req.Procedure != nil {
		return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1", "near", "far", "lost"}}}
	}
	answer := func(v any) *wire.Response { return &wire.Response{Answer: &catalog.Answer{Value: v, Index: 7}} }
	switch q := req.Read.Query.(type) {
	case *catalog.FindQuery:
		return answer(slices.DeleteFunc(slices.Clone(c.queries), func(p *catalog.PreparedQuery) bool {
			return p.ID != q.Name && !strings.HasPrefix(q.Name, p.Name)
		}))
	case *catalog.AddressQuery:
		if q.Address == "10.0.0.2" {
			return answer(&catalog.NodeServices{Node: &catalog.Node{Node: "n2"}})
		}
		return answer((*catalog.NodeServices)(nil))
	case *catalog.NearQuery:
		return c.ask(dc, &wire.Request{Read: &wire.Read{Query: q.Query}})
	case *catalog.PeerQuery:
		return c.ask("peer "+q.Peer, &wire.Request{Read: &wire.Read{Query: q.Query}})
	}
	c.asked = append(c.asked, dc)
	if dc == "lost" {
		return &wire.Response{Code: wire.NoPath}
	}
	list := []*catalog.CheckServiceNode{}
	if req.Read.Query.(*catalog.HealthServiceQuery).Mesh {
		return answer(list)
	}
	for _, text := range strings.Fields(c.web[dc]) {
		part := strings.Split(text, ":")
		meta := map[string]string{"on": part[0]}
		list = append(list, &catalog.CheckServiceNode{Node: &catalog.Node{Node: part[0], Meta: meta},
			Service: &catalog.NodeService{Service: "web", Tags: strings.Split(part[2], ","), Meta: meta},
			Checks:  []*catalog.HealthCheck{{CheckID: "up", Status: "passing"}, {CheckID: "c-" + part[0], Status: part[1]}}})
	}
	return answer(list)
}

func TestExecute(t *testing.T) {
	t.Parallel()
	const all = "n1:passing:a n2:warning:a,B n3:critical:a n4:passing:b"
	targets := func(names ...string) (list []catalog.QueryFailoverTarget) {
		for _, name := range names {
			peer, dc, _ := strings.Cut(name, "@")
			list = append(list, catalog.QueryFailoverTarget{Peer: peer, Datacenter: dc})
		}
		return list
	}
	type query = catalog.ServiceQuery
	type failover = catalog.QueryFailoverOptions
	for name, c := range map[string]struct {
		query  query
		client Client
		web    map[string]string // beside all, in dc1
		want   string            // nodes, datacenter and failovers
	}{
		"healthy":        {want: "n1 n2 n4 in dc1 after 0"},
		"passing":        {query: query{OnlyPassing: true}, want: "n1 n4 in dc1 after 0"},
		"ignored":        {query: query{OnlyPassing: true, IgnoreCheckIDs: []string{"c-n3"}}, want: "n1 n3 n4 in dc1 after 0"},
		"tags":           {query: query{Tags: []string{"A", "!b"}}, want: "n1 in dc1 after 0"},
		"node's meta":    {query: query{NodeMeta: map[string]string{"on": "n4"}}, want: "n4 in dc1 after 0"},
		"service's meta": {query: query{ServiceMeta: map[string]string{"off": ""}}, want: " in dc1 after 0"},
		"mesh":           {client: Client{Connect: true}, want: " in dc1 after 0"},
		"peer":           {query: query{Peer: "p"}, want: " in  after 0"},
		"at a peer":      {query: query{Peer: "p"}, web: map[string]string{"peer p": "n9:passing:a"}, want: "n9 in  after 0"},
		"near":           {client: Client{Near: "N4", Limit: 1}, want: "n4 in dc1 after 0"},
		"near the agent": {query: query{Near: "_agent"}, client: Client{Node: "n2", Limit: 1},
			want: "n2 in dc1 after 0"},
		"near an address": {query: query{Near: "n1"}, client: Client{Near: "_ip", Address: "10.0.0.2", Limit: 1},
			want: "n2 in dc1 after 0"},
		"near nobody": {client: Client{Near: "_ip", Address: "10.0.0.9"}, want: "n1 n2 n4 in dc1 after 0"},
		"no failover is needed": {query: query{Failover: failover{NearestN: 2}},
			want: "n1 n2 n4 in dc1 after 0"},
		"nearest": {query: query{Tags: []string{"x"}, Failover: failover{NearestN: 2}},
			web: map[string]string{"far": "f1:passing:x f2:passing:y"}, want: "f1 in far after 2"},
		"listed": {query: query{Tags: []string{"x"}, Failover: failover{NearestN: 1,
			Datacenters: []string{"dc1", "mars", "near", "lost", "far"}}},
			web: map[string]string{"far": "f1:passing:x"}, want: "f1 in far after 3"},
		"targets": {query: query{Tags: []string{"x"}, Failover: failover{Targets: targets("p@", "@far", "@near")}},
			web: map[string]string{"far": "f1:passing:x"}, want: "f1 in far after 2"},
		"nowhere": {query: query{Tags: []string{"x"}, Failover: failover{Datacenters: []string{"far"}}},
			want: " in far after 1"},
	} {
		c.query.Service, c.client.Datacenter, c.client.Seed = "web", "dc1", 3
		servers := &cluster{queries: []*catalog.PreparedQuery{{ID: "id", Name: "q", Service: c.query}},
			web: map[string]string{"": all}}
		for dc, list := range c.web {
			servers.web[dc] = list
		}
		r, resp, err := Execute(servers.ask, "q", c.client)
		require.NoError(t, err, name)
		require.Equal(t, wire.OK, resp.Code, name)
		nodes := []string{}
		for _, i := range r.Nodes {
			nodes = append(nodes, i.Node.Node)
		}
		slices.Sort(nodes)
		got := fmt.Sprintf("%s in %s after %d", strings.Join(nodes, " "), r.Datacenter, r.Failovers)
		require.Equal(t, c.want, got, name)
	}
}

// A client that takes the first instance must not always get the same one.
func TestOrderIsRandom(t *testing.T) {
	t.Parallel()
	servers := &cluster{queries: []*catalog.PreparedQuery{{Name: "q", Service: catalog.ServiceQuery{Service: "web"}}},
		web: map[string]string{"": "n1:passing: n2:passing: n3:passing:"}}
	first := map[string]bool{}
	for seed := range uint64(50) {
		r, _, err := Execute(servers.ask, "q", Client{Seed: seed})
		require.NoError(t, err)
		first[r.Nodes[0].Node.Node] = true
	}
	require.Len(t, first, 3)
}

func TestExplain(t *testing.T) {
	t.Parallel()
	servers := &cluster{queries: []*catalog.PreparedQuery{{ID: "id", Name: "geo-",
		Template: catalog.QueryTemplateOptions{Type: catalog.TemplatePrefix},
		Service:  catalog.ServiceQuery{Service: "${name.suffix}", Tags: []string{"${1 / name.suffix}"}}}}}
	q, _, err := Explain(servers.ask, "geo-1", wire.Default)
	require.NoError(t, err)
	require.Equal(t, "1", q.Service.Service)
	_, _, err = Explain(servers.ask, "id", wire.Default)
	require.ErrorIs(t, err, ErrTemplateID)
	_, _, err = Explain(servers.ask, "none", wire.Default)
	require.ErrorIs(t, err, ErrNotFound)
	_, _, err = Explain(servers.ask, "geo-0", wire.Default)
	require.ErrorContains(t, err, "divide by zero")
	refuse := func(string, *wire.Request) *wire.Response { return &wire.Response{Code: wire.NoLeader} }
	_, resp, err := Execute(refuse, "q", Client{})
	require.NoError(t, err)
	require.Equal(t, wire.NoLeader, resp.Code)
}

func TestAFailoverWithoutTheListOfDatacentersHasFailed(t *testing.T) {
	t.Parallel()
	servers := &cluster{queries: []*catalog.PreparedQuery{{Name: "q",
		Service: catalog.ServiceQuery{Service: "web", Failover: catalog.QueryFailoverOptions{NearestN: 1}}}}}
	failure := &wire.Response{Code: wire.Failed}
	r, resp, err := Execute(func(dc string, req *wire.Request) *wire.Response {
		if req.Procedure != nil {
			return failure
		}
		return servers.ask(dc, req)
	}, "q", Client{Datacenter: "dc1"})
	require.NoError(t, err)
	require.Equal(t, wire.OK, resp.Code, "over HTTP the result is an empty list, as in Consul")
	require.Same(t, failure, r.Failure)
}
