package httpapi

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
	if q.minIndex > 0 {
		peers, err := q.peers()
		if err != nil {
			return nil, err
		}
		for _, peer := range peers {
			all = append(all, &catalog.ImportedQuery{Peer: peer})
		}
	}
	if err := q.combine(all...); err != nil {
		return nil, err
	}
	peerings, err := q.read(all[0])
	if err != nil {
		return nil, err
	}
	list := []importedService{}
	for _, p := range peerings.([]*catalog.Peering) {
		shown, err := q.read(&catalog.ImportedQuery{Peer: p.Name})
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
