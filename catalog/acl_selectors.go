package catalog

import "concord/catalog/acl"

// A client learns whether records were dropped from its answer. If it selects by metadata or tags, that would tell it
// whether a hidden record matches its guess. So it then learns only whether its permissions could drop any.

// selectedNodes notes that a query selects nodes by their metadata.
func (s *redactor) selectedNodes(meta map[string]string) {
	s.dropped = s.dropped || len(meta) > 0 && !s.readsAll(acl.Node)
}

// selected notes that a query selects instances or checks by tags or by the metadata of their nodes. All of them are of
// one service; empty: of any.
func (s *redactor) selected(meta map[string]string, tags []string, service string) {
	if len(meta) == 0 && len(tags) == 0 {
		return
	}
	services := s.readsAll(acl.Service) || service != "" && s.Allows(acl.Service, acl.Read, service)
	s.dropped = s.dropped || !services || !s.readsAll(acl.Node)
}

// ownInstances is the service that all instances of an answer are of; empty: proxies or gateways stand for it.
func ownInstances(service string, proxied bool) string {
	if proxied {
		return ""
	}
	return service
}
