package catalog

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"time"

	"concord/internal/field"
)

// HistoryRecord is one change (/v1/history).
type HistoryRecord struct {
	// Index is that of the write. A transaction's records have the same one.
	Index uint64
	// Time is when the leader took the write in. It never goes back.
	Time time.Time
	// Kind is key, service, check, node, entry, policy, role, token, auth-method, binding-rule, leader, snapshot or
	// history.
	Kind string
	// Name is the key or prefix, the service, the check's ID, the node, KIND/NAME of a config entry, the name of an ACL
	// object, or a token's accessor.
	Name string
	// Op is create, update or delete; for keys also lock, unlock, delete-tree or revert. Other kinds have elect,
	// restore, enable and purge. many stands for the changes of a write that are too many to record.
	Op string
	// Node is that of a service or a check.
	Node string `json:",omitempty"`
	// Service is that of an instance, a check or a config entry.
	Service string `json:",omitempty"`
	// ID is that of a service instance or an ACL object.
	ID string `json:",omitempty"`
	// Status is a check's new status.
	Status string `json:",omitempty"`
	// Output is the beginning of a check's new output.
	Output string `json:",omitempty"`
	// Cause is expiry, session ended, replication, login or logout, if the change followed from that.
	Cause string `json:",omitempty"`
	// Accessor is that of the write's token. Like Agent and Address it needs operator:read.
	Accessor string `json:",omitempty"`
	// Agent is the node that received the write.
	Agent string `json:",omitempty"`
	// Address is the client's. It is empty if the agent made the write itself.
	Address string `json:",omitempty"`
	OldValue
	// Count is how many wanted keys a delete-tree or a revert has changed, how many values a purge has removed, or
	// how many changes a many stands for.
	Count uint64 `json:",omitempty"`
	// Keys are the first 100 of these keys.
	Keys []HistoryKey `json:",omitempty"`

	place uint32 // within its command
}

// HistoryKey is a key that a delete-tree or a revert has changed.
type HistoryKey struct {
	Name string
	// Op is create, update or delete.
	Op string
	OldValue
}

// OldValue is the subject of a record before the change.
type OldValue struct {
	// Old has the JSON of the subject's own endpoint, and for a check its Status and Output. A new subject has none.
	Old json.RawMessage `json:",omitempty"`
	// Omitted says why Old is missing: it was purged, is secret, or is too large.
	Omitted string `json:",omitempty"`
}

func (v *OldValue) fields(c *field.Coder) {
	if c.Bytes((*[]byte)(&v.Old)); c.Reading() && !json.Valid(v.Old) { // or no response with it could be encoded
		v.Old = nil
	}
	c.String(&v.Omitted)
}

func (r *HistoryRecord) Fields(c *field.Coder) {
	c.Uint64(&r.Index)
	describeTime(c, &r.Time)
	for _, text := range []*string{&r.Kind, &r.Name, &r.Op, &r.Node, &r.Service, &r.ID, &r.Status, &r.Output, &r.Cause,
		&r.Accessor, &r.Agent, &r.Address} {
		c.String(text)
	}
	r.fields(c)
	c.Uint64(&r.Count)
	field.List(c, &r.Keys, field.Value)
}

func (k *HistoryKey) Fields(c *field.Coder) {
	c.String(&k.Name)
	c.String(&k.Op)
	k.fields(c)
}

// record returns a row as clients see it.
func (l *lister) record(row *historyRow, origin bool) *HistoryRecord {
	r := &HistoryRecord{Index: row.index, Time: row.moment().Time, Kind: HistoryKinds[row.kind], Name: row.text(textName),
		Op: historyOps[row.op], Node: row.text(textNode), Service: row.text(textService), ID: row.text(textID),
		Status: row.text(textStatus), Output: row.text(textOutput), Cause: row.text(textCause),
		OldValue: l.oldValue(row), place: binary.BigEndian.Uint32(row.key[rowKeySize-4:])}
	if origin {
		r.Agent = row.text(textAgent)
		r.Accessor, r.Address = row.author()
	}
	if row.op == opPurge || row.op.groups() && row.flags&rowPurged != 0 {
		r.Count = row.number
	}
	return r
}

func (l *lister) oldValue(row *historyRow) OldValue {
	switch l.values += len(row.old); {
	case row.flags&(rowPurged|rowTooLarge) == rowPurged && !row.op.groups():
		return OldValue{Omitted: "purged"}
	case row.flags&rowPurged != 0, len(row.old) > 0 && l.values > 3*pageBytes:
		return OldValue{Omitted: "too large"}
	case len(row.old) == 0 && row.kind == kindEntry && row.op != opCreate:
		return OldValue{Omitted: "secret"}
	case len(row.old) == 0:
		return OldValue{}
	}
	text, err := json.Marshal(l.r.oldSubject(row))
	l.r.fail(err)
	return OldValue{Old: text}
}

// oldSubject decodes the old value of a row. Links to policies and roles keep their IDs, because those may be gone.
func (r *reader) oldSubject(row *historyRow) any {
	old := bytes.Clone(row.old)
	switch row.kind {
	case kindKey:
		e, err := decodeEntry(row.text(textName), old)
		r.fail(err)
		return &e
	case kindCheck:
		status, output, _, _ := CutRecord(old)
		return struct{ Status, Output string }{string(status), string(output)}
	case kindService:
		return read[NodeService](r, old)
	case kindNode:
		return read[Node](r, old)
	case kindEntry:
		return read[ConfigEntry](r, old)
	case kindPolicy:
		return read[Policy](r, old)
	case kindRole:
		return read[Role](r, old)
	case kindToken:
		return read[Token](r, old)
	case kindAuthMethod:
		return read[AuthMethod](r, old)
	}
	return read[BindingRule](r, old)
}
