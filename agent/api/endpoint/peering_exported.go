package endpoint

import "concord/catalog"

// exportedService is a service that other clusters may use.
type exportedService struct {
	Service   string
	Consumers struct {
		Peers []string `json:",omitempty"`
	}
}

// listExportedServices asks this datacenter, whichever the client names.
func listExportedServices(q *request) (any, error) {
	q.call.RemoteDC = ""
	v, err := q.call.Read(&catalog.ExportedQuery{})
	if err != nil {
		return nil, err
	}
	list := []*exportedService{}
	for _, e := range v.([]*catalog.Exported) {
		s := &exportedService{Service: e.Service}
		s.Consumers.Peers = e.Peers
		list = append(list, s)
	}
	return list, nil
}
