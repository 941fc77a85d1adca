package rpc

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"concord/agent/mesh/follow"
	"concord/catalog"
	"concord/catalog/acl"
)

// A transparent proxy names no upstreams. It asks which services it may call.
func init() {
	serves(map[string]method{
		"Internal.IntentionUpstreams": watches("Services", func(c *call, l *lookup) (any, error) {
			others := []lister{{&catalog.InstancesQuery{Mesh: true}, namesIn(follow.InMesh)}}
			for _, kind := range follow.Routing {
				others = append(others, lister{&catalog.ConfigEntriesQuery{Kind: kind}, namesIn(follow.EntryNames)})
			}
			return c.callable(l.ServiceName, append(others, terminated, destinations), func(n [][]string) []string {
				behind, outside := n[len(others)], n[len(others)+1]
				behind = slices.DeleteFunc(behind, func(name string) bool { return slices.Contains(outside, name) })
				return append(slices.Concat(n[:len(others)]...), behind...)
			})
		}),
		"Internal.IntentionUpstreamsDestination": watches("Services", func(c *call, l *lookup) (any, error) {
			return c.callable(l.ServiceName, []lister{destinations}, func(n [][]string) []string { return n[0] })
		}),
		// The services of other clusters have no virtual addresses here, so a proxy has to name them.
		"Internal.PeeredUpstreams": watches("Services", func(c *call, _ *lookup) (any, error) {
			_, err := c.Read(&catalog.TrustQuery{})
			return []peeredName{}, err
		}),
	})
}

// lister is a query whose answer names services.
type lister struct {
	query catalog.Query
	names func(any) []string
}

var (
	terminated = lister{&catalog.ConfigEntriesQuery{Kind: catalog.KindTerminatingGateway},
		namesIn(follow.BehindGateways)}
	destinations = lister{&catalog.ConfigEntriesQuery{Kind: "service-defaults", Destinations: true},
		namesIn(func(all []*catalog.ConfigEntry) []string { return slices.Collect(maps.Keys(follow.Outside(all))) })}
)

func namesIn[T any](names func([]T) []string) func(any) []string {
	return func(v any) []string { return names(v.([]T)) }
}

// callable are the services that the intentions let one call, of those that are chosen from some lists.
func (c *call) callable(source string, listers []lister, choose func([][]string) []string) (any, error) {
	if source == "" {
		return nil, errors.New("Must provide a service name")
	}
	own := &catalog.IntentionsQuery{Source: source}
	queries := []catalog.Query{own}
	for _, l := range listers {
		queries = append(queries, l.query)
	}
	if err := c.Combine(queries...); err != nil {
		return nil, err
	}
	intentions, err := readList[*catalog.Intention](c, own)
	if err != nil {
		return nil, err
	}
	var lists [][]string
	for _, l := range listers {
		// A new service wakes all proxies. So those that see the same answer find its names once.
		text, err := c.Derived(l.query, "names", func(v any) []byte {
			return []byte("\x00" + strings.Join(l.names(v), "\x00"))
		})
		if err != nil {
			return nil, err
		}
		lists = append(lists, strings.Split(string(text), "\x00"))
	}
	rights, err := c.Rights()
	if err != nil {
		return nil, err
	}
	all := choose(lists)
	slices.Sort(all)
	return serviceNames(slices.DeleteFunc(slices.Compact(all), func(name string) bool {
		return name == "" || strings.EqualFold(name, source) || !rights.Allows(acl.Service, acl.Read, name) ||
			!follow.MayCall(intentions, name, c.config().OpenMesh())
	})), nil
}
