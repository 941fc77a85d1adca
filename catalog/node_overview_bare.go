package catalog

// bareOverview lists all nodes with nothing but the names and IDs of their instances, and the names, states and instances
// of their checks. It decodes no whole record, and leaves these in the order of their services.
func (r *reader) bareOverview() []*NodeOverview {
	list, byPart := []*NodeOverview{}, map[string]*NodeOverview{}
	r.scan(key(tableNodes), func(k, _ []byte) bool {
		o := &NodeOverview{Node: &Node{}}
		part, _ := splitParts(k)
		list, byPart[string(part)] = append(list, o), o
		return true
	})
	var id, name, status, other []byte
	r.scan(key(tableServices), func(k, record []byte) bool {
		r.leadingTexts(record, &other, &id, &name)
		if _, node := splitParts(k); byPart[string(node)] != nil {
			o := byPart[string(node)]
			o.Services = append(o.Services, &NodeService{ID: string(id), Service: string(name)})
		}
		return true
	})
	r.scan(key(tableChecks), func(k, record []byte) bool {
		r.leadingTexts(record, &other, &other, &name, &status, &other, &other, &id)
		if _, node := splitParts(k); byPart[string(node)] != nil {
			o := byPart[string(node)]
			o.Checks = append(o.Checks, &HealthCheck{Name: string(name), Status: string(status), ServiceID: string(id)})
		}
		return true
	})
	return list
}
