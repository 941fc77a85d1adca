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
	v, _ := c.Endpoint("GET /v1/catalog/node/{node}", node, nil, nil)
	n, _ := v.(*catalog.NodeServices)
	if n == nil || s == nil || utf8.ValidString(s.Service) && utf8.ValidString(s.ID) {
		return n != nil
	}
	old := n.Services[cmp.Or(s.ID, s.Service)]
	return old != nil && old.Service == s.Service
}
