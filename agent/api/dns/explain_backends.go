package dnsapi

import (
	"context"
	"fmt"

	"concord/agent/wire"
	"concord/catalog"
)

// backendFunc is a backend without a quick path.
type backendFunc func(*wire.Request) *wire.Response

func (f backendFunc) Do(_ context.Context, req *wire.Request) *wire.Response { return f(req) }
func (backendFunc) Quick(*wire.Request) *wire.Response                       { return nil }

func healthQuery(req *wire.Request) *catalog.HealthServiceQuery {
	if req.Read == nil {
		return nil
	}
	query := req.Read.Query
	if peer, ok := query.(*catalog.PeerQuery); ok {
		query = peer.Query
	}
	q, _ := query.(*catalog.HealthServiceQuery)
	return q
}

func instancesResponse(list []*catalog.CheckServiceNode) *wire.Response {
	return &wire.Response{Answer: &catalog.Answer{Value: list}}
}

// memo makes each read of instances once.
type memo struct {
	Backend
	reads map[string]*memoized
}

type memoized struct {
	response  *wire.Response
	instances map[[2]string]*catalog.CheckServiceNode // by node and ID
}

func (m *memo) Do(ctx context.Context, req *wire.Request) *wire.Response {
	return m.read(ctx, req).response
}

func (m *memo) read(ctx context.Context, req *wire.Request) *memoized {
	q := healthQuery(req)
	if q == nil {
		return &memoized{response: m.Backend.Do(ctx, req)}
	}
	key := fmt.Sprintf("%q %T %v %#v", req.Datacenter, req.Read.Query, req.Read.Consistency, *q)
	if m.reads[key] == nil {
		r := &memoized{m.Backend.Do(ctx, req), map[[2]string]*catalog.CheckServiceNode{}}
		if r.response.Code == wire.OK && r.response.Answer != nil {
			for _, i := range r.response.Answer.Value.([]*catalog.CheckServiceNode) {
				r.instances[[2]string{i.Node.Node, i.Service.ID}] = i
			}
		}
		if m.reads == nil {
			m.reads = map[string]*memoized{}
		}
		m.reads[key] = r
	}
	return m.reads[key]
}

// only is the backend with all other instances removed.
func (m *memo) only(i *catalog.CheckServiceNode) Backend {
	return backendFunc(func(req *wire.Request) *wire.Response {
		ctx, cancel := context.WithTimeout(context.Background(), req.Timeout)
		defer cancel()
		r := m.read(ctx, req)
		if r.response.Code != wire.OK || healthQuery(req) == nil {
			return r.response
		}
		resp := instancesResponse(nil)
		if found := r.instances[[2]string{i.Node.Node, i.Service.ID}]; found != nil {
			resp = instancesResponse([]*catalog.CheckServiceNode{found})
		}
		resp.LastContact = r.response.LastContact
		return resp
	})
}
