package endpoint

import (
	"cmp"
	"slices"

	"concord/catalog"
)

// importedService is a service that another cluster shows to this one.
type importedService struct {
	Service    string
	SourcePeer string // is the name of the cluster that has the service
}

func listImportedServices(q *request) (any, error) {
	all := []catalog.Query{&catalog.PeeringsQuery{}}
	if q.call.MinIndex > 0 {
		peers, err := q.call.Peers()
		if err != nil {
			return nil, err
		}
		for _, peer := range peers {
			all = append(all, &catalog.ImportedQuery{Peer: peer})
		}
	}
	if err := q.call.Combine(all...); err != nil {
		return nil, err
	}
	peerings, err := q.call.Read(all[0])
	if err != nil {
		return nil, err
	}
	list := []importedService{}
	for _, p := range peerings.([]*catalog.Peering) {
		shown, err := q.call.Read(&catalog.ImportedQuery{Peer: p.Name})
		if err != nil {
			return nil, err
		}
		for _, i := range shown.([]*catalog.Imported) {
			list = append(list, importedService{i.Service, p.Name})
		}
	}
	slices.SortStableFunc(list, func(a, b importedService) int { return cmp.Compare(a.Service, b.Service) })
	return list, nil
}
