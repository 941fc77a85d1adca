package sidecar

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/envoy"
	"concord/agent/mesh/envoy/bootstrap"
	"concord/agent/mesh/follow"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
	"concord/store"
	"concord/store/memstore"
)

// proxyKinds has the kind of each proxy's registration, and the kinds of entries that only its world needs.
var proxyKinds = map[string][]string{
	"sidecar":     {catalog.KindProxy},
	"ingress":     {catalog.KindIngressGateway, "ingress-gateway"},
	"api":         {catalog.KindAPIGateway, "inline-certificate", "file-system-certificate", "api-gateway", "http-route", "tcp-route"},
	"terminating": {catalog.KindTerminatingGateway, "terminating-gateway"},
	"mesh":        {catalog.KindMeshGateway},
}

// commonKinds are in an order in which each entry finds those that it needs.
var commonKinds = []string{"mesh", "proxy-defaults", "service-defaults", "jwt-provider", "service-resolver",
	"service-splitter", "service-router", "service-intentions", "exported-services"}

// observation is what a world makes of one kind of proxy.
type observation struct {
	refusal  string
	warnings []string            // of the writes
	of       map[string]reaction // by program
}

type reaction struct {
	evidence [sha256.Size]byte
	messages []string
	failed   bool // a part of the configuration was not applied
}

// bench takes entries the way from their text to both programs.
type bench struct {
	root    *catalog.Root
	leaf    *authority.Leaf
	fill    *strings.Replacer
	checked map[string]*checkedEntry
	seen    map[string]*observation
}

type checkedEntry struct {
	stored   *catalog.ConfigEntry
	warnings []string
	err      error
}

func newBench(t *testing.T) *bench {
	w, dir := newWorld(t, domain), t.TempDir()
	w.root.ExternalTrustDomain = strings.TrimSuffix(domain, ".consul")
	words := []string{"$DIR", filepath.ToSlash(dir)}
	for _, name := range []string{"1", "2"} {
		leaf := w.leaf(name)
		for word, text := range map[string]string{"CERT": leaf.CertPEM, "KEY": leaf.PrivateKeyPEM} {
			for _, file := range []string{word + name, word + name + "b"} {
				text += "\n"
				require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
			}
			words = append(words, "$"+word+name, strings.Trim(strconv.Quote(text), `"`))
		}
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "jwks"), []byte(probeKeys(probeSecret)), 0o600))
	words = append(words, "$JWKS1", encoded(probeKeys(probeSecret)), "$JWKS2", encoded(probeKeys(probeSecret+"2")),
		"$BASE64CERT", encoded(w.root.RootCert))
	return &bench{w.root, w.leaf("web"), strings.NewReplacer(words...), map[string]*checkedEntry{}, map[string]*observation{}}
}

// check does what an agent does with the body of a write.
func (b *bench) check(subject, text string) *checkedEntry {
	if c := b.checked[subject+text]; c != nil {
		return c
	}
	c := &checkedEntry{}
	b.checked[subject+text] = c
	kind, name, named := strings.Cut(subject, "/")
	if text = assign(text, []string{"Kind"}, strconv.Quote(kind)); named {
		text = assign(text, []string{"Name"}, strconv.Quote(name))
	}
	var e entry.Entry
	if e, c.err = entrytext.JSON([]byte(b.fill.Replace(text))); c.err != nil {
		return c
	}
	if c.err = entry.Finish(e); c.err != nil {
		return c
	}
	if c.err = bootstrap.Check(e); c.err == nil {
		c.warnings = entry.Warnings(e)
		c.stored, c.err = catalog.NewConfigEntry(e)
	}
	return c
}

func (b *bench) observe(t *testing.T, kind string, world map[string]string) *observation {
	key := kind + fmt.Sprint(world)
	if o := b.seen[key]; o != nil {
		return o
	}
	o, a := &observation{}, &benchAgent{bench: b, db: memstore.Open(memstore.NewDisk()), entries: entries{}}
	b.seen[key] = o
	a.found(t)
	subjects := slices.Sorted(maps.Keys(world))
	for _, wanted := range slices.Concat(commonKinds, proxyKinds[kind][1:]) {
		for _, subject := range subjects {
			if of, _, _ := strings.Cut(subject, "/"); of != wanted {
				continue
			}
			c := b.check(subject, world[subject])
			err := c.err
			if err == nil {
				err = a.apply(&catalog.WriteConfigEntry{Entry: *c.stored})
			}
			if err != nil {
				o.refusal = subject + ": " + err.Error()
				return o
			}
			o.warnings = append(o.warnings, c.warnings...)
			a.entries[[2]string{c.stored.Kind, c.stored.Name}] = c.stored.Entry()
		}
	}
	a.register(t, kind, world)
	bound, err := catalog.Run(a.db, &catalog.BindingsQuery{Now: time.Unix(1, 0)}) // as the leader does
	require.NoError(t, err)
	for _, e := range bound.Value.([]*catalog.ConfigEntry) {
		require.NoError(t, a.apply(&catalog.BindGateways{Entries: []catalog.ConfigEntry{*e}}))
	}
	synctest.Test(t, func(t *testing.T) {
		view, err := follow.New(t.Context(), follow.Config{Datacenter: "dc1", Node: "n0", DefaultAllow: true}, a).
			Follow(follow.Key{ID: a.own.ID})
		require.NoError(t, err)
		s, err := view.Next(t.Context(), 0, time.Minute)
		require.NoError(t, err)
		require.NoError(t, s.Err)
		o.of = map[string]reaction{"envoy": envoyReaction(t, *s.Proxy), "builtin": builtinReaction(t, s.Proxy)}
	})
	return o
}

func envoyReaction(t *testing.T, s state.Proxy) (r reaction) {
	s.Authorities, s.RecentEnvoy = "/etc/ssl/ca.pem", true
	all, problems := envoy.Build(&s)
	text, err := (&bootstrap.Options{Proxy: &s, Agent: bootstrap.Agent{Address: "127.0.0.1:8502"},
		Admin: "127.0.0.1:19000", Central: true}).JSON()
	if err != nil {
		problems = append(problems, err.Error())
	}
	for _, url := range slices.Sorted(maps.Keys(all)) {
		for _, name := range slices.Sorted(maps.Keys(all[url])) {
			resource, err := envoy.Encode(all[url][name])
			require.NoError(t, err)
			text = append(text, resource...)
		}
	}
	return reaction{sha256.Sum256(text), problems, len(problems) > 0}
}

// benchAgent has a catalog that no longer changes. Both of its datacenters have the same one.
type benchAgent struct {
	*bench
	db    *memstore.Store
	index uint64
	entries
	own *catalog.NodeService
}

func (a *benchAgent) apply(c catalog.Command) error {
	batch := a.db.NewBatch()
	a.index++
	result, _, err := catalog.Apply(batch, a.index, c, nil)
	if err == nil && result.Err != "" {
		err = errors.New(result.Err)
	}
	return cmp.Or(err, batch.Commit(store.NoSync))
}

// register adds the proxy under test to the agent, and the instances of the world to the catalog.
func (a *benchAgent) register(t *testing.T, kind string, world map[string]string) {
	a.own = &catalog.NodeService{Kind: proxyKinds[kind][0], ID: "gw", Service: "gw", Address: "10.0.0.100", Port: 21000,
		TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "10.0.0.101", Port: 21001}}}
	if kind == "sidecar" {
		require.NoError(t, json.Unmarshal([]byte(world["proxy"]), &a.own.Proxy))
	}
	for _, subject := range slices.Sorted(maps.Keys(world)) {
		if name, ok := strings.CutPrefix(subject, "instance/"); ok {
			s := &catalog.NodeService{ID: name, Port: 20000, Weights: &catalog.Weights{Passing: 1, Warning: 1}}
			require.NoError(t, json.Unmarshal([]byte(world[subject]), s))
			require.NoError(t, a.apply(&catalog.Register{Node: "n1", Address: "10.0.0.1",
				Service: catalog.MergeCentralConfig(a, s), // as their agents do
				Checks:  []*catalog.HealthCheck{{CheckID: name, ServiceID: name, Status: "warning"}}}))
		}
	}
}

// found gives the cluster its trust domain and a peer.
func (a *benchAgent) found(t *testing.T) {
	require.NoError(t, a.apply(&catalog.WriteAuthority{Authority: catalog.Authority{ID: a.root.ExternalTrustDomain,
		PrivateKey: "unused", RootCert: a.root.RootCert}}))
	require.NoError(t, a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: "00000000-0000-0000-0000-000000000001",
		Name: "p", State: "ACTIVE", PeerServerName: catalog.PeeringServer("dc9", "peer.consul"),
		PeerServerAddresses: []string{"10.0.9.1:8503"}, PeerCAPems: []string{a.root.RootCert}}}))
}

func (a *benchAgent) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if _, ok := req.Procedure.(*wire.Datacenters); ok {
		return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1", "dc2"}}}
	}
	if err := unchanged(ctx, req.Read.MinIndex); err != nil {
		return &wire.Response{Code: wire.Failed}
	}
	answer, err := catalog.Run(a.db, req.Read.Query)
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	return &wire.Response{Answer: &answer}
}

// unchanged blocks each read but the first.
func unchanged(ctx context.Context, after uint64) error {
	if after > 0 {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (a *benchAgent) Services(context.Context) (map[string]*catalog.NodeService, <-chan struct{}, error) {
	return map[string]*catalog.NodeService{a.own.ID: a.own}, make(chan struct{}), nil
}

func (a *benchAgent) Roots(ctx context.Context, after uint64, _ time.Duration) (authority.RootList, error) {
	return authority.RootList{List: []*catalog.Root{a.root}, Index: 1}, unchanged(ctx, after)
}

func (a *benchAgent) Leaf(ctx context.Context, _, service string, after uint64, _ time.Duration) (*authority.Leaf, error) {
	leaf := *a.leaf
	leaf.Service, leaf.ModifyIndex = service, 1
	return &leaf, unchanged(ctx, after)
}

func (*benchAgent) Renew(string) {}
