package endpoint

import "concord/catalog"

// translateWAN gives the nodes and services of another datacenter the addresses at which this one reaches them, if the
// configuration asks for it. Others share the values, so the changed ones are copies.
func (q *request) translateWAN(from string, v any) any {
	if !q.api.cfg.TranslateWAN || q.call.Caller.Relayed || from == q.api.cfg.Datacenter {
		return v
	}
	switch v := v.(type) {
	case []*catalog.Node:
		return mapped(v, (*catalog.Node).WithWANAddress)
	case []*catalog.ServiceNode:
		return mapped(v, (*catalog.ServiceNode).WithWANAddress)
	case []*catalog.CheckServiceNode:
		return mapped(v, func(i *catalog.CheckServiceNode) *catalog.CheckServiceNode {
			node, service := i.Node.WithWANAddress(), i.Service.WithWANAddress()
			return &catalog.CheckServiceNode{Node: node, Service: service, Checks: i.Checks}
		})
	case *catalog.NodeServices:
		services := make(map[string]*catalog.NodeService, len(v.Services))
		for id, s := range v.Services {
			services[id] = s.WithWANAddress()
		}
		return &catalog.NodeServices{Node: v.Node.WithWANAddress(), Services: services}
	}
	return v
}

func mapped[T any](list []T, f func(T) T) []T {
	out := make([]T, len(list))
	for i, v := range list {
		out[i] = f(v)
	}
	return out
}
