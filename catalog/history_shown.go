package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"concord/catalog/acl"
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
	// Output is the beginning of a check's new output. Once the check has another output, it needs write permission.
	Output string `json:",omitempty"`
	// Cause is expiry, session ended, replication, login, logout or undo, if the change followed from that.
	Cause string `json:",omitempty"`
	// Accessor is that of the write's token. Like Agent and Address it needs operator:read.
	Accessor string `json:",omitempty"`
	// Author is the description of that token, also if it was deleted since. It needs ?authors and acl:read.
	Author string `json:",omitempty"`
	// Agent is the node that received the write.
	Agent string `json:",omitempty"`
	// Address is the client's. It is empty if the agent made the write itself.
	Address string `json:",omitempty"`
	OldValue
	NewValue
	// Registration brings a deleted service or node back. It needs ?diff.
	Registration *Registration `json:",omitempty"`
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
	NewValue
}

// OldValue is the subject of a record before the change.
type OldValue struct {
	// Old has the JSON of the subject's own endpoint, and for a check its Status and Output. A new subject has none.
	Old json.RawMessage `json:",omitempty"`
	// Omitted says why Old is missing: it was purged, is secret, is too large, or needs write permission.
	Omitted string `json:",omitempty"`
}

func (v *OldValue) fields(c *field.Coder) {
	describeJSON(c, &v.Old)
	c.String(&v.Omitted)
}

func describeJSON(c *field.Coder, text *json.RawMessage) {
	if c.Bytes((*[]byte)(text)); c.Reading() && !json.Valid(*text) { // or no response with it could be encoded
		*text = nil
	}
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
	r.newFields(c)
	c.String(&r.Author)
	field.Optional(c, &r.Registration)
}

func (k *HistoryKey) Fields(c *field.Coder) {
	c.String(&k.Name)
	c.String(&k.Op)
	k.fields(c)
	k.newFields(c)
}

// record returns a row as clients see it.
func (l *lister) record(row *historyRow, origin bool) *HistoryRecord {
	r := &HistoryRecord{Index: row.index, Time: row.moment().Time, Kind: HistoryKinds[row.kind], Name: row.text(textName),
		Op: historyOps[row.op], Node: row.text(textNode), Service: row.text(textService), ID: row.text(textID),
		Status: row.text(textStatus), Output: l.output(row), Cause: row.text(textCause),
		OldValue: l.oldValue(row), place: row.position().place}
	if origin {
		r.Agent = row.text(textAgent)
		r.Accessor, r.Address = row.author()
	}
	if row.op == opPurge || row.op.groups() && row.flags&rowPurged != 0 {
		r.Count = row.number
	}
	if l.Diff && r.Old != nil && row.isDeregistration() {
		r.Registration = l.r.registration(row)
	}
	return r
}

// output is the new output of a check, if the client may read the past or the check still has that output.
func (l *lister) output(row *historyRow) string {
	text := row.text(textOutput)
	if text == "" || l.readsPast(row) {
		return text
	}
	if now, _ := l.r.check(fold(row.text(textNode)), fold(row.text(textName))); now != nil &&
		now.ServiceName == row.text(textService) && strings.HasPrefix(now.Output, text) {
		return text
	}
	return ""
}

// Why a record lacks a value.
const (
	omittedDenied  = "needs write permission"
	omittedPurged  = "purged"
	omittedLarge   = "too large"
	omittedSecret  = "secret"
	omittedUnknown = "unknown"
)

// whyPurged says why a row with the flag rowPurged has no value.
func (r *historyRow) whyPurged() string {
	if r.flags&rowTooLarge != 0 || r.op.groups() {
		return omittedLarge
	}
	return omittedPurged
}

func (l *lister) oldValue(row *historyRow) OldValue {
	switch l.values += len(row.old); {
	case row.flags&rowPurged != 0:
		return OldValue{Omitted: row.whyPurged()}
	case len(row.old) > 0 && row.kind != kindCheck && !l.readsPast(row):
		l.values -= len(row.old)
		return OldValue{Omitted: omittedDenied}
	case len(row.old) > 0 && l.values > maxPageValues:
		return OldValue{Omitted: omittedLarge}
	case len(row.old) == 0 && row.kind == kindEntry && row.op != opCreate:
		return OldValue{Omitted: omittedSecret}
	case row.kind == kindCheck && len(row.old) > 0:
		return l.oldResult(row)
	}
	return OldValue{Old: l.r.subjectJSON(row.kind, row.text(textName), row.oldRecord(), row)}
}

// oldResult is the old value of a check. The status is no secret, because the earlier record has it too.
func (l *lister) oldResult(check *historyRow) OldValue {
	former, left := l.formerService(check)
	if left && !l.reads(acl.Service, former) {
		return OldValue{}
	}
	old := l.r.subject(kindCheck, "", check.old).(checkResult)
	if !l.readsPast(check) || left && !l.writes(acl.Service, former) {
		old.Output = ""
	}
	text, _ := json.Marshal(old)
	return OldValue{Old: text}
}

// formerService returns the service from which the write of a check's row has taken its instance. Such a row has the new
// service's name, but its old value is from the former one.
func (l *lister) formerService(check *historyRow) (service string, left bool) {
	if l.rights == nil || len(check.texts[textID]) == 0 {
		return "", false
	}
	instance := func(row *historyRow) [2]string { return [2]string{fold(row.text(textNode)), fold(row.text(textID))} }
	if l.leftAt != check.index {
		l.leftAt, l.left = check.index, map[[2]string]string{}
		l.r.scanRows(queueServices, check.index, check.index, func(row *historyRow) bool {
			if row.kind == kindService && row.op == opDelete {
				l.left[instance(row)] = row.text(textService)
			}
			return true
		})
	}
	service, left = l.left[instance(check)]
	return service, left
}

// subjectJSON shows the record of a subject; nil if there is none. replaced is the row that has the record as its old
// value, or nil for a present record.
func (r *reader) subjectJSON(kind historyKind, name string, record []byte, replaced *historyRow) json.RawMessage {
	if len(record) == 0 {
		return nil
	}
	subject := r.subject(kind, name, bytes.Clone(record))
	if e, isKey := subject.(*DirEntry); isKey && replaced != nil {
		e.TTL = TTL(replaced.number)
	} else if isKey {
		e.TTL = r.keyTTL(e)
	}
	text, err := json.Marshal(subject)
	r.fail(err)
	return text
}

// checkResult is what the history has of a check.
type checkResult struct{ Status, Output string }

// shownLink has the present name of a policy or a role, or only its ID if it is gone.
type shownLink struct {
	ID   string
	Name string `json:",omitempty"`
}

func shownLinks(links []Link, nameOf func(id string) (string, bool)) (out []shownLink) {
	for _, l := range links {
		name, _ := nameOf(l.ID)
		out = append(out, shownLink{l.ID, name})
	}
	return out
}

// subject decodes the record of a subject, without its secrets.
func (r *reader) subject(kind historyKind, name string, record []byte) any {
	switch kind {
	case kindKey:
		e, err := decodeEntry(name, record)
		r.fail(err)
		return &e
	case kindCheck:
		status, output, _, _ := CutRecord(record)
		return checkResult{string(status), string(output)}
	case kindService:
		return read[NodeService](r, record)
	case kindNode:
		return read[Node](r, record)
	case kindEntry:
		return read[ConfigEntry](r, record)
	case kindPolicy:
		return read[Policy](r, record)
	case kindRole:
		role := cmp.Or(read[Role](r, record), &Role{})
		return struct {
			*Role
			Policies []shownLink `json:",omitempty"`
		}{role, shownLinks(role.Policies, r.policyName)}
	case kindToken:
		t := cmp.Or(read[Token](r, record), &Token{})
		t.SecretID = ""
		return struct {
			*Token
			Policies, Roles []shownLink `json:",omitempty"`
		}{t, shownLinks(t.Policies, r.policyName), shownLinks(t.Roles, r.roleName)}
	case kindAuthMethod:
		return cmp.Or(read[AuthMethod](r, record), &AuthMethod{}).shown(false)
	}
	return read[BindingRule](r, record)
}
