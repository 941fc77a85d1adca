package archive

import (
	"concord/catalog"
	"concord/catalog/entry"
)

// markers are the index records and the system metadata by which Consul interprets the other records. DESIGN.md lists
// all that it reads.
type markers struct {
	bootstrapped, authority, intentions bool
}

const (
	bootstrapIndex = "acl-token-bootstrap"
	serialIndex    = "connect-ca-builtin-serial"
)

// metadata is a record of Consul's system metadata. Consul before 1.9 exits if it meets one.
type metadata struct{ Key, Value string }

// placeholder travels in the index records that are meant for Consul. Stored archives have it, and a restore tells them
// from Consul's by it.
var placeholder = catalog.ConfigEntry{Kind: entry.Bound, Name: "(placeholder)",
	Text: `{"Kind":"` + entry.Bound + `","Name":"(placeholder)"}`}

func (i *index) forConsul() bool { return i.RateLimit != nil && *i.RateLimit == placeholder }

// isTableIndex tells whether a record is an index that Consul itself has written.
func (t taken) isTableIndex() bool {
	var i index
	return t.Type == kindIndex && len(t.all) == 0 && t.err == nil && decode(t.Value, &i) == nil && !i.forConsul()
}

// note takes the key of a row, and its record if it has one.
func (m *markers) note(k []byte, p catalog.Portable) {
	switch v := p.(type) {
	case nil:
		m.bootstrapped = m.bootstrapped || catalog.ClosesBootstrap(k)
	case *catalog.Token: // Any token closes the bootstrap in a restore into Concord, too.
		m.bootstrapped = m.bootstrapped || v.AccessorID != catalog.AnonymousID
	case *catalog.Authority:
		m.authority = true
	case *catalog.ConfigEntry:
		m.intentions = m.intentions || v.Kind == "service-intentions"
	}
}

// emit gives out the records. The archive's index is above each serial number that Consul has used, because each took
// a log entry. It is also no earlier reset index, which a forgotten file may still name.
func (m *markers) emit(at uint64, emit func(kind byte, v any) error) (err error) {
	if m.bootstrapped {
		err = emit(kindIndex, &index{Key: bootstrapIndex, Value: at, RateLimit: &placeholder})
	}
	if m.authority && err == nil {
		err = emit(kindIndex, &index{Key: serialIndex, Value: at, RateLimit: &placeholder})
	}
	if m.intentions && err == nil {
		err = emit(kindMetadata, &metadata{"intention-format", "config-entry"})
	}
	return err
}
