package entry

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// httpEntries is a State of a few entries, in which all services speak HTTP.
type httpEntries []Entry

func (l httpEntries) Entry(kind, name string) Entry {
	if kind == "service-defaults" {
		return &ServiceDefaults{Protocol: "http", Head: Head{Meta: map[string]string{"a": "hush"}}}
	}
	for _, e := range l {
		if e.ID().Kind == kind && e.ID().Name == name {
			return e
		}
	}
	return nil
}

func (httpEntries) All(string) []Entry    { return nil }
func (httpEntries) Users(string) []string { return nil }

// exportedChain has one of everything. All that a peer must not see has "hush" in it.
func exportedChain(t *testing.T) *Chain {
	var all httpEntries
	for _, e := range [][3]string{
		{"service-router", "api", `"Routes":[{"Match":{"HTTP":{"PathPrefix":"/v2"}},"Destination":{"Service":"next",
			"PrefixRewrite":"/","NumRetries":2,"RequestHeaders":{"Set":{"Authorization":"hush"}}}},
			{"Match":{"HTTP":{"PathPrefix":"/far"}},"Destination":{"Service":"hush-far"}}]`},
		{"service-resolver", "hush-far", `"Redirect":{"Datacenter":"dc2"}`},
		{"service-splitter", "api", `"Splits":[{"Weight":90,"ServiceSubset":"old"},{"Weight":10,"Service":"next"}]`},
		{"service-resolver", "api", `"Subsets":{"old":{"Filter":"Service.Meta.v == hush"}},
			"Failover":{"old":{"Targets":[{"Peer":"hush"},{"Service":"spare","Datacenter":"dc1"}]}}`},
	} {
		read, err := Read(e[0], fmt.Sprintf(`{"Kind":%q,"Name":%q,%s}`, e[0], e[1], e[2]))
		require.NoError(t, err)
		all = append(all, read)
	}
	c, err := Compile(all, "api", ChainOptions{Datacenter: "dc1", TrustDomain: "hush"})
	require.NoError(t, err)
	return c
}

func TestChainForPeers(t *testing.T) {
	t.Parallel()
	view, omitted, err := exportedChain(t).ForPeers()
	require.NoError(t, err)
	require.Equal(t, []string{"its RequestHeaders and ResponseHeaders", "its target api at the peer hush",
		"its target hush-far in the datacenter dc2"}, omitted)
	text, err := json.Marshal(view)
	require.NoError(t, err)
	require.NotContains(t, string(text), "hush")

	const in = ".default.default.dc1"
	require.Equal(t, []string{"api" + in, "next" + in, "old.api" + in, "spare" + in}, slices.Sorted(maps.Keys(view.Targets)))
	routes := view.Nodes[view.StartNode].Routes
	require.Equal(t, &RouteDestination{PrefixRewrite: "/", NumRetries: 2}, routes[0].Definition.Destination)
	require.Equal(t, []string{"api" + in}, view.Nodes[routes[1].NextNode].Resolver.Order(), "in place of dc2")
	split := view.Nodes[routes[2].NextNode].Splits[0]
	require.EqualValues(t, 90, split.Weight)
	require.Equal(t, []string{"old.api" + in, "spare" + in}, view.Nodes[split.NextNode].Resolver.Order())

	again, omitted, err := view.ForPeers()
	require.NoError(t, err)
	require.Empty(t, omitted)
	require.Equal(t, view, again)
}

// An importer takes no chain that would crash or overload its proxies.
func TestMalformedChainsOfPeers(t *testing.T) {
	t.Parallel()
	const splitter, next = "splitter:api.default.default", "next.default.default.dc1"
	for name, spoil := range map[string]func(c *Chain, router *ChainNode){
		"no start":       func(c *Chain, _ *ChainNode) { c.StartNode = "" },
		"routes for TCP": func(c *Chain, _ *ChainNode) { c.Protocol = "tcp" },
		"no routes":      func(_ *Chain, r *ChainNode) { r.Routes = nil },
		"no definition":  func(_ *Chain, r *ChainNode) { r.Routes[0].Definition = nil },
		"no node":        func(_ *Chain, r *ChainNode) { r.Routes[0].NextNode = "" },
		"loop of routes": func(c *Chain, r *ChainNode) { r.Routes[0].NextNode = c.StartNode },
		"loop of splits": func(c *Chain, _ *ChainNode) { c.Nodes[splitter].Splits[0].NextNode = splitter },
		"weight":         func(c *Chain, _ *ChainNode) { c.Nodes[splitter].Splits[0].Weight = -1 },
		"no target":      func(c *Chain, _ *ChainNode) { c.Targets[next] = nil },
		"name":           func(c *Chain, _ *ChainNode) { c.Targets[next].Service = "a/../*" },
		"retry":          func(_ *Chain, r *ChainNode) { r.Routes[0].Definition.Destination.RetryOn = []string{"x"} },
		"policy":         func(c *Chain, _ *ChainNode) { c.Nodes[splitter].LoadBalancer = &LoadBalancer{Policy: "x"} },
		"size":           func(_ *Chain, r *ChainNode) { r.Routes = slices.Repeat(r.Routes, maxExportedParts) },
	} {
		c := exportedChain(t)
		spoil(c, c.Nodes[c.StartNode])
		view, omitted, err := c.ForPeers()
		require.Error(t, err, name)
		require.Nil(t, view, name)
		require.Len(t, omitted, 1, name)
	}
}
