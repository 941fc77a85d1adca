package catalog

import (
	"crypto/sha256"
	"slices"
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

// Subtract drops the policies and roles that a replica has already, and counts those that it must write or delete.
func (c *ACLChanges) Subtract(replica *ACLChanges) (differing int) {
	c.Policies = lacking(c.Policies, replica.Policies, func(p *Policy) string { return string(body(encode(p))) })
	c.Roles = lacking(c.Roles, replica.Roles, func(r *Role) string { return string(body(encode(r))) })
	return len(c.Policies) + len(c.Roles) + len(lacking(replica.There, c.There, itself))
}

// Subtract drops the entries that a replica has already, and counts those that it must write or delete.
func (c *ConfigChanges) Subtract(replica *ConfigChanges) (differing int) {
	c.Entries = lacking(c.Entries, replica.Entries, func(e *ConfigEntry) string { return e.Text })
	c.Entries = slices.DeleteFunc(c.Entries, func(e ConfigEntry) bool { return homeOfEntry(e.Kind) == HomeHere })
	return len(c.Entries) + len(lacking(replica.There, c.kept(), itself))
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
