package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/protocol"
	"concord/raft"
)

// A server's ID is its first address, a separator and a random number. It is kept in the log, so a server that loses
// its votes loses its ID with them, and comes back as another server. The ID of a nonvoter that stays one ends with a
// suffix, so that every leader knows.
const (
	idSeparator    = "#"
	nonvoterSuffix = "-nonvoter"
)

func randomName(env *protocol.Env) string { return fmt.Sprintf("%016x", env.Rand.Uint64()) }

func newID(env *protocol.Env, nonvoter bool) raft.ID {
	id := raft.ID(string(env.Self) + idSeparator + randomName(env))
	if nonvoter {
		id += nonvoterSuffix
	}
	return id
}

func staysNonvoter(id raft.ID) bool { return strings.HasSuffix(string(id), nonvoterSuffix) }

func firstAddress(id raft.ID) addr {
	return addr(id[:max(0, strings.LastIndex(string(id), idSeparator))])
}

// directory has the addresses of the servers. A server's own messages are newer than the configuration, and need no
// leader: a whole cluster can move at once.
type directory map[raft.ID]addr

func (d directory) of(id raft.ID) addr {
	if a, moved := d[id]; moved {
		return a
	}
	return firstAddress(id)
}

// all returns the addresses of the voters or the nonvoters, sorted.
func (d directory) all(c raft.Configuration, suffrage raft.Suffrage) (list []addr) {
	for _, member := range c.Servers {
		if member.Suffrage == suffrage {
			list = append(list, d.of(member.ID))
		}
	}
	slices.Sort(list)
	return list
}

// at returns the members at an address. There are two if a server has moved to the address of a dead one.
func (d directory) at(c raft.Configuration, address addr) (members []raft.Server) {
	for _, member := range c.Servers {
		if d.of(member.ID) == address {
			members = append(members, member)
		}
	}
	return members
}

// heard notes the address of a message's sender, and tells whether it is a new one.
func (d directory) heard(id raft.ID, address addr) (moved bool) {
	last, known := d[id]
	if last != address {
		d[id] = address
	}
	return last != address && (known || address != firstAddress(id))
}

// learn takes the addresses of other servers that a configuration changes, or that are not known yet. Followers do not
// hear from each other.
func (d directory) learn(before, after raft.Configuration, self raft.ID) {
	for _, member := range after.Servers {
		old, stays := before.Server(member.ID)
		if _, known := d[member.ID]; member.ID != self && (!known || stays && old.Address != member.Address) {
			d.heard(member.ID, recordedAddress(member))
		}
	}
}

// recordedAddress is a member's address according to the leader, which hears from all.
func recordedAddress(member raft.Server) addr {
	return cmp.Or(addr(member.Address), firstAddress(member.ID))
}

func (d directory) forget(removed []raft.ID) {
	maps.DeleteFunc(d, func(id raft.ID, _ addr) bool { return slices.Contains(removed, id) })
}
