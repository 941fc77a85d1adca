package catalog

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/acl"
	"concord/catalog/internal/some"
	"concord/catalog/level"
)

// destinations are the names that a proxy finds in a list of instances.
func destinations(a Answer) (names []string) {
	for _, i := range a.Value.([]*ServiceNode) {
		if i.ServiceKind == KindProxy {
			names = append(names, i.ServiceProxy.Config().DestinationServiceName)
		} else if i.ServiceConnect.Native {
			names = append(names, i.ServiceName)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readers may read all, some or none of the nodes, and of the services.
func readers() (all []*Rights) {
	grant := func(rules *acl.Rules, kind acl.Resource, prefix string) {
		if prefix != "none" {
			rules.AddPrefix(kind, prefix, acl.Rule{Policy: acl.MayRead})
		}
	}
	for _, node := range []string{"", "none", "n", "N", "n2"} {
		for _, service := range []string{"", "none", "w", "W", "db"} {
			rules := acl.NewRules()
			grant(rules, acl.Node, node)
			grant(rules, acl.Service, service)
			all = append(all, NewRights(idA, false, rules))
		}
	}
	return all
}

// drawMember draws a change of a few instances that share their names, in several spellings.
func drawMember(t *rapid.T) Command {
	r, id := node(pick(t, []string{"n1", "N1", "n2"}, "node")), pick(t, []string{"a", "A", "b"}, "id")
	names := []string{"web", "Web", "db"}
	r.Service = &NodeService{ID: id, Service: pick(t, names, "service"), Port: 1}
	switch rapid.IntRange(0, 7).Draw(t, "change") {
	case 0:
		return &Deregister{Node: r.Node, ServiceID: pick(t, []string{id, id, ""}, "whole")}
	case 1:
		r.Service = nil
	case 2:
		r.Service.Connect.Native = true
	case 3:
	default:
		r.Service.Kind = KindProxy
		r.Service.Proxy = (&ProxyConfig{DestinationServiceName: pick(t, names, "destination")}).Proxy()
	}
	return r
}

// Each token finds the names that the list of all instances shows it, and its watcher misses no change of them. That
// holds before, during and after an upgrade.
func TestMembersAreThoseOfAllInstances(t *testing.T) {
	t.Parallel()
	clients := readers()
	rapid.Check(t, func(t *rapid.T) {
		m, last, q := newMachine(), make([]Answer, len(clients)), &InstancesQuery{Mesh: true}
		format, finished := uint8(level.Concord5), rapid.Uint64Range(10, 30).Draw(t, "upgrade")
		for index := uint64(10); index < 40; index++ {
			if index == finished {
				format = sinceMeshMembers
			}
			cmd := drawMember(t)
			require.NoError(t, Prepare(cmd))
			_, topics := m.applyAt(t, format, index, cmd)
			for _, topic := range []Topic{meshMembers, meshPlaces} {
				_, stored := (&reader{view: m.store}).get(indexKey(topic))
				require.False(t, stored && index < finished, "servers of concord.6 would have another state")
			}
			whole := m.run(t, &InstancesQuery{})
			for i, rights := range clients {
				want, err := Redact(rights, some.Time, &InstancesQuery{}, whole)
				require.NoError(t, err)
				own := AsSeenBy(rights, q)
				got, err := Redact(rights, some.Time, own, m.run(t, own))
				require.NoError(t, err)
				require.Equal(t, destinations(want), destinations(got))
				require.GreaterOrEqual(t, got.Index, last[i].Index)
				if index > 10 && !reflect.DeepEqual(last[i].Value, got.Value) {
					require.Equal(t, index, got.Index)
				}
				if index > 10 && got.Index != last[i].Index {
					var w Watches
					w.Add(1, append(Topics(q), last[i].Also...))
					require.NotEmpty(t, w.Touched(topics), "nobody is woken by %#v", cmd)
				}
				last[i] = got
			}
		}
	})
}

func TestOnlyANewOrLostMemberWakesItsWatchers(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	sidecar := func(at string, port int) *Register {
		r := node(at)
		r.Service = &NodeService{Kind: KindProxy, ID: "proxy", Service: "web-proxy", Port: port,
			Mesh: Mesh{Proxy: (&ProxyConfig{DestinationServiceName: "web"}).Proxy()}}
		return r
	}
	touches := func(cmd Command, want ...Topic) {
		t.Helper()
		require.NoError(t, Prepare(cmd))
		require.ElementsMatch(t, want, slices.DeleteFunc(s.do(cmd), func(topic Topic) bool {
			return topic != meshMembers && topic != meshPlaces
		}))
	}
	touches(sidecar("first", 1), meshMembers, meshPlaces)
	touches(sidecar("first", 2))
	touches(withService("first", "outside"))
	touches(&Deregister{Node: "first", ServiceID: "outside"})
	for i := range 2 * maxWitnesses {
		touches(sidecar(fmt.Sprint("n", i), 1), meshPlaces)
	}
	members, _ := ask[[]*ServiceNode](s, &InstancesQuery{Mesh: true})
	require.Len(t, members, 1)
	for i := range 2 * maxWitnesses {
		touches(&Deregister{Node: fmt.Sprint("n", i)}, meshPlaces)
	}
	touches(&Deregister{Node: "first"}, meshMembers, meshPlaces)
}
