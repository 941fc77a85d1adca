package clusterid

import (
	"slices"
	"strings"
)

// Continues tells whether the cluster has had the data of another one: it is that cluster, or has recovered it.
func (id ID) Continues(other ID) bool {
	return other != "" && (id == other || id.Replaces(other) || id.Unnamed() == other)
}

// Owns tells whether the snapshots of a cluster count as this cluster's own. formers are the clusters that this one was
// rebuilt from, or replaces. So it does with the pool in which it was formed.
func (id ID) Owns(saved ID, formers []string) bool {
	heir := saved != "" && strings.Contains(string(id), "+") && saved.Root() == id.Root()
	return heir || id.Continues(saved) ||
		slices.ContainsFunc(formers, func(former string) bool { return ID(former).Continues(saved) })
}

// Name is the part of the ID that the cluster itself has chosen. It needs no escaping in a URL.
func (id ID) Name() string {
	name, _, _ := id.parts()
	return name
}
