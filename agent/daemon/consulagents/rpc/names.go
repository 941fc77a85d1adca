package rpc

import (
	"cmp"
	"fmt"
	"unicode/utf8"

	"concord/catalog"
)

// checkNames refuses a new node or service whose name is not UTF-8. JSON cannot carry such a name, but MessagePack
// can. An agent may go on to register what is stored.
func (c *call) checkNames(node string, s *catalog.NodeService) error {
	names := []string{node}
	if s != nil {
		names = append(names, s.Service, s.ID)
	}
	for _, name := range names {
		if !utf8.ValidString(name) && !c.isStored(node, s) {
			return fmt.Errorf("the name %q is not valid UTF-8", name)
		}
	}
	return nil
}

// isStored tells whether the catalog has a node, and also its service if that has an invalid name.
func (c *call) isStored(node string, s *catalog.NodeService) bool {
	if s == nil || utf8.ValidString(s.Service) && utf8.ValidString(s.ID) {
		return c.storedNode(node) != nil
	}
	return c.storedService(node, s) != nil
}

func (c *call) storedNode(node string) *catalog.NodeServices {
	v, _ := c.Endpoint("GET /v1/catalog/node/{node}", node, nil, nil)
	n, _ := v.(*catalog.NodeServices)
	return n
}

// storedService is the instance with the ID and the name of another one; nil: the catalog has none.
func (c *call) storedService(node string, s *catalog.NodeService) *catalog.NodeService {
	get := catalog.TxnOp{Verb: catalog.TxnGet, ServiceNode: node, Service: &catalog.NodeService{ID: cmp.Or(s.ID, s.Service)}}
	v, _ := c.Read(&catalog.TxnQuery{Ops: []catalog.TxnOp{get}})
	if found, _ := v.(*catalog.TxnAnswer); found != nil && len(found.Results) == 1 {
		if old := found.Results[0].Service; old.ID == get.Service.ID && old.Service == s.Service {
			return old
		}
	}
	return nil
}
