package catalog

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/catalog/entry"
)

// A secondary datacenter compares its replicas with the primary's records in two steps. Equal digests show that nothing
// differs. Otherwise it reads the records of both sides.

// digest hashes the records of a query that other datacenters replicate, without their indexes.
func (q *ACLChangesQuery) digest(r *reader) string {
	tables := []byte{tablePolicies, tableRoles}
	if q.Tokens {
		tables = append(tables, tableTokens)
	}
	sum, row := sha256.New(), []byte(nil)
	for _, table := range tables {
		r.scan(key(table), func(k, record []byte) bool {
			if table != tableTokens || q.digests(read[Token](r, record)) {
				row = AppendRecord(row[:0], k, body(record))
				sum.Write(row)
			}
			return r.err == nil
		})
	}
	return string(sum.Sum(nil))
}

func (q *ACLChangesQuery) digests(t *Token) bool {
	return t != nil && !t.Local && (t.ExpirationTime.IsZero() || t.ExpirationTime.After(time.Unix(0, q.Expiring)))
}

// digest leaves out what each datacenter has for itself: its exports, and the status and bindings of gateways.
func (q *ConfigChangesQuery) digest(r *reader) string {
	sum, row := sha256.New(), []byte(nil)
	for _, e := range r.configEntries("") {
		if homeOfEntry(e.Kind) != HomeHere && e.Kind != entry.Bound && q.wants(e.Kind) {
			row = AppendRecord(row[:0], e.key(), []byte(e.Text))
			sum.Write(row)
		}
	}
	return string(sum.Sum(nil))
}

// Subtract reduces all policies and roles of the primary to what a replica needs. It counts those that the replica must
// write or delete.
func (c *ACLChanges) Subtract(replica *ACLChanges, kept KeptThrough) (differing int) {
	c.There = nil
	return subtractGrants(&c.Policies, replica.Policies, kept, &c.There) +
		subtractGrants(&c.Roles, replica.Roles, kept, &c.There)
}

// subtractGrants is Subtract for policies or for roles. It adds the keys of those that are not to be deleted to there.
func subtractGrants[T any, P grantOf[T]](theirs *[]T, own []T, kept KeptThrough, there *[]string) (differing int) {
	surplus, untouched := map[string]P{}, map[string]bool{}
	for i := range own {
		key, _, _ := P(&own[i]).heading()
		surplus[key] = &own[i]
	}
	var writes []T
	for _, record := range *theirs {
		key, _, _ := P(&record).heading()
		mine := surplus[key]
		delete(surplus, key)
		if builtIn := strings.HasPrefix(key[1:], reserved); mine == nil || builtIn || !kept.Keeps(*mine.at()) {
			*there = append(*there, key)
			untouched[key] = mine != nil && sameBody(encode(P(&record)), encode(mine))
		}
		if !untouched[key] {
			writes = append(writes, record)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(surplus)) {
		if kept.Keeps(*surplus[key].at()) {
			*there, untouched[key] = append(*there, key), true
			delete(surplus, key)
		}
	}
	*theirs = append(renewNames[T, P](own, untouched), writes...)
	return len(writes) + len(surplus)
}

// Repair returns the commands by which a replica gets all entries of the primary. It counts those that the replica must
// write or delete.
func (c *ConfigChanges) Repair(replica *ConfigChanges, kept KeptThrough) (_ []*CopyConfigEntries, differing int) {
	needed := ConfigChanges{There: slices.Clone(c.There)}
	var current []ConfigEntry
	former := map[string]bool{}
	for _, e := range replica.Entries {
		if k := string(e.key()); kept.Keeps(e.RaftIndex) {
			needed.There, former[k] = append(needed.There, k), true
		} else {
			current = append(current, e)
		}
	}
	needed.Entries = slices.DeleteFunc(lacking(c.Entries, current, func(e *ConfigEntry) string { return e.Text }),
		func(e ConfigEntry) bool { return homeOfEntry(e.Kind) == HomeHere })
	commands := needed.Commands()
	createAgain(commands, former)
	return commands, len(needed.Entries) + len(lacking(replica.There, needed.kept(), itself))
}

// lacking returns the elements of a list whose content no element of the other one has.
func lacking[T any](list, other []T, content func(*T) string) (rest []T) {
	there := make(map[string]bool, len(other))
	for i := range other {
		there[content(&other[i])] = true
	}
	for i := range list {
		if !there[content(&list[i])] {
			rest = append(rest, list[i])
		}
	}
	return rest
}

func itself(s *string) string { return *s }
