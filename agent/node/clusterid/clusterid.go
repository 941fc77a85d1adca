// Package clusterid defines the ID of a cluster, which includes its lineage. It is the name in raft.Configuration, and
// Raft stores it as opaque text.
package clusterid

import (
	"hash/fnv"
	"regexp"
	"slices"
	"strings"
)

// ID identifies a cluster. A, B and C stand for random names:
//
//	A      a new cluster
//	/A     A was recovered, and no leader has committed a new name yet
//	B/A    the successor of A, by a recovery
//	C/B/A  a recovery of a recovery
//	B+A    a new cluster, formed in the gossip pool of A after its servers had left
//
// All of these share the gossip pool of A. The empty ID is that of a cluster that is not known yet.
type ID string

// Any stands for every cluster in the setting replaces_cluster. It is the ID of none.
const Any ID = "any"

// Covers tells whether the receiver, a value of replaces_cluster, gives up a cluster.
func (id ID) Covers(lost ID) bool { return lost != "" && (id == lost || id == Any) }

// maxAncestors bounds the predecessors in an ID, because it has to fit into a gossip tag. It keeps the first one, and
// the latest ones.
const maxAncestors = 4

// MaxLength is more than the length of any valid ID.
const MaxLength = 128

// parts splits an ID. The name is empty while it is pending.
func (id ID) parts() (name string, ancestors []string, root string) {
	chain, root, rooted := strings.Cut(string(id), "+")
	names := strings.Split(chain, "/")
	if !rooted {
		root = names[len(names)-1]
	}
	return names[0], names[1:], root
}

// Pending tells whether the cluster was recovered and has no name yet.
func (id ID) Pending() bool { return strings.HasPrefix(string(id), "/") }

// Named tells whether the ID is final.
func (id ID) Named() bool { return id != "" && !id.Pending() }

// HasAncestors tells whether the cluster is the result of a recovery.
func (id ID) HasAncestors() bool { return strings.Contains(string(id), "/") }

// Heir tells whether the cluster was formed in the pool of another one, without its data.
func (id ID) Heir() bool { return !id.HasAncestors() && strings.Contains(string(id), "+") }

// Root is the name of the cluster that began the gossip pool.
func (id ID) Root() string {
	_, _, root := id.parts()
	return root
}

// Pool is the number of the gossip pool, which each packet carries; 0 for the empty ID.
func (id ID) Pool() uint64 {
	if id == "" {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(id.Root())) // never fails
	return max(1, h.Sum64())
}

// Recovered is the ID after a recovery. Recovering again before it is named changes nothing.
func (id ID) Recovered() ID {
	if !id.Named() {
		return id
	}
	name, ancestors, root := id.parts()
	ancestors = append([]string{name}, ancestors...)
	if len(ancestors) > maxAncestors {
		ancestors = slices.Delete(ancestors, maxAncestors-1, len(ancestors)-1)
	}
	pending := "/" + strings.Join(ancestors, "/")
	if ancestors[len(ancestors)-1] != root {
		pending += "+" + root
	}
	return ID(pending)
}

// WithName is the ID of a new cluster or of a successor. The receiver is its predecessor, pending or not, or empty.
func (id ID) WithName(name string) ID { return ID(name) + id.Recovered() }

// HeirNamed is the ID of a new cluster in the pool of the receiver, if that is not empty.
func (id ID) HeirNamed(name string) ID {
	if id == "" {
		return ID(name)
	}
	return ID(name + "+" + id.Root())
}

// Unnamed is the ID before WithName.
func (id ID) Unnamed() ID {
	if i := strings.IndexByte(string(id), '/'); i >= 0 {
		return id[i:]
	}
	return ""
}

// Replaces tells whether the cluster is a successor of the other one, by one or more recoveries.
func (id ID) Replaces(other ID) bool {
	if !id.HasAncestors() || !other.Named() {
		return false
	}
	_, ancestors, _ := id.parts()
	name, _, _ := other.parts()
	return slices.Contains(ancestors, name)
}

// Supersedes tells which of two IDs with one root stands for their pool. Agents that know no cluster tell only the
// root. Between clusters without an order, all agents make the same choice.
func (id ID) Supersedes(other ID) bool {
	root := ID(id.Root())
	return id.Named() && id != root && other.Root() == string(root) && !other.Replaces(id) &&
		(other == root || !other.Named() || id.Replaces(other) || id > other)
}

// Valid tells whether the ID has the form of those that servers choose.
func (id ID) Valid() bool { return len(id) < MaxLength && form.MatchString(string(id)) }

var form = regexp.MustCompile(`^[0-9a-f]{16}(/[0-9a-f]{16})*(\+[0-9a-f]{16})?$`)

// Matches tells whether two IDs may be those of one cluster. An empty one matches any. A pending one matches the
// successors of its predecessors, since one of them may be the name that it is about to learn.
func (id ID) Matches(other ID) bool {
	if id == other || id == "" || other == "" {
		return true
	}
	if id.Named() && other.Named() || id.Replaces(other) || other.Replaces(id) {
		return false
	}
	_, ours, _ := id.parts()
	_, theirs, _ := other.parts()
	return slices.ContainsFunc(ours, func(name string) bool { return slices.Contains(theirs, name) })
}
