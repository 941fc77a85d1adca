package health

import (
	"slices"

	"concord/catalog"
)

// Summary is the verdict on a datacenter. Its size does not grow with the catalog.
type Summary struct {
	Services []*Service // the first services of each status that have a reason, the most urgent first
	Nodes    []Node     // the first nodes of each status but passing, the most urgent first
	Counts   Counts     // how many there are of each status, also of those that are not listed
	Unseen   []string   // a sentence for each thing that the verdict could not take into account
}

// Node is the verdict on a node.
type Node struct {
	Name string // the name of the node
	Verdict
}

// Counts count things by their status.
type Counts struct {
	Nodes     map[Status]int // the number of nodes of each status
	Services  map[Status]int // the number of services of each status
	Instances map[Status]int // the number of instances of each status
	Checks    map[Status]int // the number of checks of each status
}

// MaxListed bounds the services and the nodes of one status in a Summary.
const MaxListed = 20

// Summarize judges all nodes and services. The caller knows what is Unseen.
func (v View) Summarize(nodes []*catalog.NodeOverview) *Summary {
	n := Counts{map[Status]int{}, map[Status]int{}, map[Status]int{}, map[Status]int{}}
	sum := &Summary{Services: []*Service{}, Nodes: []Node{}, Counts: n}
	for _, o := range nodes {
		own := v.Node(o)
		if n.Nodes[own.Status]++; own.Cause != nil && n.Nodes[own.Status] <= MaxListed {
			sum.Nodes = append(sum.Nodes, Node{o.Node.Node, own.Verdict()})
		}
		for _, j := range v.Instances(o) {
			n.Instances[j.Status]++
		}
		for i := range o.Checks {
			n.Checks[Judge(o.Checks[i:i+1], v.OnlyPassing).Status]++
		}
	}
	slices.SortStableFunc(sum.Nodes, func(a, b Node) int { return a.Status.Compare(b.Status) })
	listed := map[Status]int{}
	for _, s := range v.Services(nodes) {
		if n.Services[s.Status]++; s.Reason != nil && listed[s.Status] < MaxListed {
			sum.Services = append(sum.Services, s)
			listed[s.Status]++
		}
	}
	return sum
}
