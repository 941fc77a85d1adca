package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/prng"
)

// theNode stands for the node among owners, which are otherwise the names of services.
const theNode = "the node"

// writerOf has the rules to write these services, or theNode.
func writerOf(owners ...string) *acl.Rules {
	rules := acl.NewRules()
	for _, name := range owners {
		if name == theNode {
			rules.Add(acl.Node, "n", acl.Rule{Policy: acl.MayWrite})
		} else {
			rules.Add(acl.Service, name, acl.Rule{Policy: acl.MayWrite})
		}
	}
	return rules
}

func proxyFor(name string) catalog.Proxy {
	config := catalog.ProxyConfig{DestinationServiceName: name}
	return config.Proxy()
}

func heartbeats(id string) []local.CheckDefinition {
	return []local.CheckDefinition{{ID: id, Name: "c", TTL: time.Hour}}
}

// restoredAgent has pay, a proxy of pay, a check of the node, and what is left of the unreadable service lost.
func restoredAgent() *local.State {
	s := local.New(local.Config{Node: "n"}.WithDefaults(), prng.New(1), 0)
	s.Restore(0, local.Persisted{Unreadable: []string{"lost"},
		Services: []local.ServiceDefinition{{Name: "pay", Checks: heartbeats("health")},
			{ID: "web:1", Name: "pay", Checks: heartbeats("")},
			{ID: "edge-sidecar-proxy", Name: "pay", Kind: catalog.KindProxy, Port: 1, Proxy: proxyFor("pay")},
			{ID: "lost-sidecar-proxy", Name: "p", SidecarOf: "lost", Kind: catalog.KindProxy, Port: 2, Proxy: proxyFor("pay")}},
		Checks: append(heartbeats("disk"), local.CheckDefinition{ID: "held", ServiceID: "lost", TTL: time.Hour})})
	return s
}

func TestRegistrationNeedsThePermissionOfEachOwner(t *testing.T) {
	t.Parallel()
	type service = local.ServiceDefinition
	for name, c := range map[string]struct {
		def   service
		other string
	}{
		"a check of a service":      {service{Checks: heartbeats("health")}, "pay"},
		"a check in another case":   {service{Checks: heartbeats("HEALTH")}, "pay"},
		"a check of the node":       {service{Checks: heartbeats("disk")}, theNode},
		"a generated ID":            {service{Checks: append(heartbeats(""), heartbeats("")...)}, "pay"},
		"a check of a sidecar":      {service{Sidecar: &service{Port: 9, Checks: heartbeats("health")}}, "pay"},
		"a look-alike":              {service{Checks: heartbeats("ſerfHealth")}, theNode},
		"a held check":              {service{Checks: heartbeats("held")}, theNode},
		"the node's maintenance":    {service{Checks: heartbeats("_Node_Maintenance")}, theNode},
		"a service's maintenance":   {service{Checks: heartbeats("_SERVICE_maintenance:pay")}, "pay"},
		"a proxy at a sidecar's ID": {service{ID: "Edge", Sidecar: &service{Port: 9}}, "pay"},
		"a sidecar's destination":   {service{Sidecar: &service{Port: 9, Proxy: proxyFor("pay")}}, "pay"},
		"a proxy's destination":     {service{Kind: catalog.KindProxy, Port: 9, Proxy: proxyFor("pay")}, "pay"},
		"a sidecar's name":          {service{Sidecar: &service{Port: 9, Name: "pay"}}, "pay"},
		"a stray sidecar":           {service{ID: "lost"}, "pay"},
	} {
		c.def.Name = "web"
		register := func(owners ...string) error {
			rights := catalog.NewRights("a", false, writerOf(owners...))
			return authorizedChange{state: restoredAgent(), by: rights, node: "n"}.AddService(c.def)
		}
		denied := new(catalog.Denied)
		require.ErrorAs(t, register("web", "web-sidecar-proxy"), &denied, name)
		require.NoError(t, register("web", "web-sidecar-proxy", c.other), name)
	}
}

func TestSidecarMayHaveThePermissionInItsOwnToken(t *testing.T) {
	t.Parallel()
	a := remembering(t)
	visit(a, "for pay", false, writerOf("web-sidecar-proxy", "pay"))
	visit(a, "for db", false, writerOf("web-sidecar-proxy", "db"))
	register := func(token string) error {
		return visit(a, "for web", false, writerOf("web", "web-sidecar-proxy")).Change(within(t),
			func(s endpoint.AgentState) error {
				return s.AddService(local.ServiceDefinition{Name: "web", Port: 1, Sidecar: &local.ServiceDefinition{Port: 2,
					Proxy: proxyFor("pay"), Token: []byte(catalog.Fingerprint(token))}})
			})
	}
	denied := new(catalog.Denied)
	require.ErrorAs(t, register("for db"), &denied)
	require.NoError(t, register("for pay"))
}
