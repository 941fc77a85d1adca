package catalog

import (
	"fmt"
	"slices"
	"strings"
)

// Refreshable tells whether Refresh can answer a query. The others also depend on config entries, or on instances of
// other services.
func Refreshable(q Query) bool {
	of, ok := q.(*HealthServiceQuery)
	return ok && !of.Mesh && !of.Ingress && !of.Merged
}

// Node is the node whose records, services or checks a touched topic is about; empty: none. It may be an ID.
func (t Topic) Node() string {
	if t.Kind == TopicNode || t.Kind == TopicNodeChecks {
		return t.Name
	}
	return ""
}

// Refresh answers a Refreshable query as Run does, but reads only the instances on some nodes. It takes the others
// from an earlier answer. nodes must have Topic.Node of each command that touched one of the query's topics since.
func Refresh(view View, q Query, earlier []*CheckServiceNode, nodes []string) (Answer, error) {
	r, list := &reader{view: view}, slices.Clone(earlier)
	for _, node := range nodes {
		part := fold(node)
		from, _ := slices.BinarySearchFunc(list, part, func(i *CheckServiceNode, part string) int {
			return strings.Compare(fold(i.Node.Node), part)
		})
		to := from
		for to < len(list) && fold(list[to].Node.Node) == part {
			to++
		}
		list = slices.Replace(list, from, to, r.healthOn(q.(*HealthServiceQuery), part)...)
	}
	answer := r.answer(q, list)
	if r.err != nil {
		return Answer{}, fmt.Errorf("catalog: refresh %T: %w", q, r.err)
	}
	return answer, nil
}
