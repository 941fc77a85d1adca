package catalog

import (
	"slices"
	"strings"
)

// KeptThrough is an index of a secondary datacenter whose primary has lost its data; 0: it has not. The replicas that
// were created up to that index are from the former primary, and stay although the new one lacks them.
//
// If the new primary has such a record too, one command deletes the replica and creates it again. It is then no longer
// kept, so its deletion is replicated. All releases apply these commands alike.
type KeptThrough uint64

// Keeps tells whether a replica is from the former primary.
func (k KeptThrough) Keeps(replica RaftIndex) bool { return k != 0 && replica.CreateIndex <= uint64(k) }

// KeepsAnonymous tells whether the anonymous token stays as the former primary had it. Every new cluster has one, but
// no operator has chosen that it has no permissions.
func (k KeptThrough) KeepsAnonymous(theirs, own *Token) bool {
	return k != 0 && own.AccessorID == AnonymousID && theirs.Empty() && !own.Empty() &&
		!theirs.CreateTime.Equal(own.CreateTime)
}

// grantOf is a policy or a role.
type grantOf[T any] interface {
	recordOf[T]
	heading() (key, name string, description *string)
}

func (p *Policy) heading() (key, name string, description *string) {
	return grantKey(tablePolicies, p.ID), strings.ToLower(p.Name), &p.Description
}

func (r *Role) heading() (key, name string, description *string) {
	return grantKey(tableRoles, r.ID), strings.ToLower(r.Name), &r.Description
}

// renewNames returns the writes by which policies or roles get their names back, when a command deletes or rewrites a
// namesake. A kept record and one of the new primary may share a name, which finds only the later one.
func renewNames[T any, P grantOf[T]](own []T, untouched map[string]bool) (writes []T) {
	freed := map[string]bool{}
	for i := range own {
		if key, name, _ := P(&own[i]).heading(); !untouched[key] {
			freed[name] = true
		}
	}
	for i, changed := range own {
		if key, name, description := P(&changed).heading(); untouched[key] && freed[name] {
			*description += " " // a write that changes nothing would be skipped
			writes = append(writes, changed, own[i])
		}
	}
	return writes
}

// createAgain makes each command delete those of its entries that have one of some keys, before it writes them. No
// reader sees such an entry missing.
func createAgain(commands []*CopyConfigEntries, keys map[string]bool) {
	there := commands[0].There
	for _, c := range commands {
		deleted := map[string]bool{}
		for i := range c.Entries {
			if k := string(c.Entries[i].key()); keys[k] {
				deleted[k] = true
			}
		}
		if len(deleted) > 0 {
			c.More, c.There = false, slices.DeleteFunc(slices.Clone(there), func(k string) bool { return deleted[k] })
		}
	}
}
