package swim

import "time"

// Absence says why a name is not among the members.
type Absence uint8

const (
	// Unmet says nothing of the member: this node has just begun, or has no room for all members.
	Unmet Absence = iota
	// Unheard counts as failed: a live member would have met this node by now. It may be behind a partition.
	Unheard
	// Forgotten: the member was pruned, or it failed and did not come back in time.
	Forgotten
)

// Absence tells why the named member is not among those of Members.
func (n *Node) Absence(now time.Duration, name string) Absence {
	n.advance(now)
	age := n.now - n.identity.born
	switch {
	case n.members.get(name) != nil:
		return Forgotten
	case n.members.len()+1 >= n.cfg.MaxMembers || age < 2*max(n.cfg.PushPullInterval, n.cfg.ReconnectInterval):
		return Unmet
	case age < n.cfg.ReconnectTimeout:
		return Unheard
	}
	return Forgotten
}
