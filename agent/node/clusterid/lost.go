package clusterid

import (
	"slices"
	"strings"
)

// Lost lists the clusters whose data is missing from the one that has taken their place. They are separated by commas,
// and the first one is the oldest.
type Lost string

// maxLost bounds the list, which keeps the first cluster and the latest ones.
const maxLost = 8

// First is the cluster that had the data before any was lost; empty: none is lost.
func (l Lost) First() ID {
	first, _, _ := strings.Cut(string(l), ",")
	return ID(first)
}

// Has tells whether a cluster is in the list.
func (l Lost) Has(id ID) bool {
	return id != "" && slices.Contains(strings.Split(string(l), ","), string(id))
}

// After is the list once one cluster has taken the place of another.
func (l Lost) After(from, to ID) Lost {
	switch {
	case from == "" || to.SharesData(from):
		return l
	case l == "":
		return Lost(from)
	case to.SharesData(l.First()):
		return ""
	}
	all := append(strings.Split(string(l), ","), string(from))
	if len(all) > maxLost {
		all = slices.Delete(all, 1, 2)
	}
	return Lost(strings.Join(all, ","))
}

// SharesData tells whether two clusters go back to one bootstrap, so that at most recoveries lie between them.
func (id ID) SharesData(other ID) bool { return id.founder() == other.founder() }

func (id ID) founder() string {
	name, ancestors, _ := id.parts()
	if len(ancestors) == 0 {
		return name
	}
	return ancestors[len(ancestors)-1]
}
