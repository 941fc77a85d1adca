package endpoint

import (
	"net/http"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// federationState has the mesh gateways of a datacenter. Consul keeps copies of such states. Here the datacenter itself
// responds, so the state is that of the present.
type federationState struct {
	Datacenter                                   string
	MeshGateways                                 []*catalog.CheckServiceNode `json:",omitempty"`
	UpdatedAt                                    time.Time
	PrimaryModifyIndex, CreateIndex, ModifyIndex uint64
}

// federationAnswer is a federationState as Consul responds with it: with what other endpoints say in headers.
type federationAnswer struct {
	State                 *federationState
	Index                 uint64
	LastContact           time.Duration
	KnownLeader           bool
	ConsistencyLevel      string
	NotModified           bool
	Backend               int
	ResultsFilteredByACLs bool
}

// federationStates reads those of some datacenters. Only operators see them.
func (q *request) federationStates(datacenters ...string) ([]*federationState, error) {
	list := make([]*federationState, 0, len(datacenters))
	err := q.forDatacenters(datacenters, &catalog.MeshGatewaysQuery{Whole: true}, func(dc string, resp *wire.Response) {
		index := max(1, resp.Answer.Index)
		list = append(list, &federationState{Datacenter: dc, UpdatedAt: time.Now().UTC(),
			MeshGateways: resp.Answer.Value.([]*catalog.CheckServiceNode), PrimaryModifyIndex: index,
			CreateIndex: index,
			ModifyIndex: index})
	})
	return list, err
}

func listFederationStates(q *request) (any, error) {
	known, err := q.allDatacenters()
	if err != nil {
		return nil, err
	}
	return q.federationStates(known...)
}

func readFederationState(q *request) (any, error) {
	known, err := q.allDatacenters()
	if err != nil {
		return nil, err
	}
	datacenter, exists := q.Arg, slices.Contains(known, q.Arg)
	if !exists {
		datacenter = q.api.cfg.Datacenter // which says whether the client may ask at all
	}
	list, err := q.federationStates(datacenter)
	if err != nil {
		return nil, err
	}
	if !exists {
		q.result.Status = http.StatusNotFound
		return nil, nil
	}
	meta := queryMetaOf(&q.call.Meta)
	return &federationAnswer{State: list[0], Index: list[0].ModifyIndex, LastContact: meta.LastContact,
		KnownLeader: meta.KnownLeader}, nil
}

// listMeshGateways lists the gateways that the client may see, by datacenter.
func listMeshGateways(q *request) (any, error) {
	known, err := q.allDatacenters()
	if err != nil {
		return nil, err
	}
	all := map[string][]*catalog.CheckServiceNode{}
	err = q.forDatacenters(known, &catalog.MeshGatewaysQuery{}, func(dc string, resp *wire.Response) {
		if list := resp.Answer.Value.([]*catalog.CheckServiceNode); len(list) > 0 {
			all[dc] = list
		}
	})
	return all, err
}
