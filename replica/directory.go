package replica

import (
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

// directory has the addresses of the servers that have moved. A server's own messages are newer than the
// configuration, and need no leader: a whole cluster can move at once.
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
	if moved = d.of(id) != address; moved {
		d[id] = address
	}
	return moved
}

// learn takes the addresses of the members that have not given one themselves.
func (d directory) learn(c raft.Configuration) {
	for _, member := range c.Servers {
		if _, known := d[member.ID]; !known && member.Address != "" {
			d.heard(member.ID, addr(member.Address))
		}
	}
}

func (d directory) forget(removed []raft.ID) {
	maps.DeleteFunc(d, func(id raft.ID, _ addr) bool { return slices.Contains(removed, id) })
}
