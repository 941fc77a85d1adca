package catalog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strings"
	"time"

	"concord/catalog/entry"
	"concord/internal/field"
)

// recorder is the applier's part for the history.
type recorder struct {
	recording *history // nil: it is off
	origin    Origin
	// changeTime is the ModifyTime or StatusSince of what the command changes; zero while the history is off.
	changeTime   time.Time
	cause        string // of the whole command
	changes      []recordedChange
	spending     spending
	rehearsing   bool  // the changes are only weighed
	keyFlags     uint8 // of the next changes of keys, as is keyCause
	keyCause     string
	tree         TreeDeletion // the last one
	reconfigured bool         // the entry.History has changed
}

// recordedChange is a record of the command at hand. The applier collects them, so a failed transaction leaves none.
type recordedChange struct {
	kind   historyKind
	op     historyOp
	flags  uint8
	place  uint32 // within the command
	number uint64 // as in historyRow
	old    []byte

	name, node, service, id, status, output, cause string
}

// leavesGap tells whether a change stands for keys that have no rows.
func (c *recordedChange) leavesGap() bool {
	return c.kind == kindKey && c.op.groups() && c.flags&rowPurged != 0
}

// texts are those of the row of a change.
func (a *applier) texts(c *recordedChange) [textCount]string {
	texts := [textCount]string{textName: c.name, textNode: c.node, textService: c.service, textID: c.id,
		textStatus: c.status, textOutput: c.output}
	if c.flags&rowBelow == 0 {
		texts[textCause], texts[textAgent], texts[textAddress] = cmp.Or(c.cause, a.cause), a.origin.Agent, a.origin.Address
		if a.by != nil {
			texts[textAccessor] = a.by.Accessor
		}
	}
	return texts
}

// encodeRow puts the row of a change into the buffer, without its end.
func (a *applier) encodeRow(c *recordedChange, old []byte) []byte {
	texts := a.texts(c)
	row := historyRow{time: a.origin.Time.UnixNano(), kind: c.kind, op: c.op, flags: c.flags, number: c.number, old: old}
	a.buffer = appendRow(a.buffer[:0], &row, &texts)
	return a.buffer
}

func (a *applier) rowSize(c *recordedChange) uint64 {
	return uint64(rowKeySize + len(a.encodeRow(c, nil)) + len(c.old))
}

// queueOf is the queue for the command's rows in the budget that begins with another one.
func (a *applier) queueOf(first queue) queue {
	if first == queueKeys {
		return a.spending.keys.queue(a.recording)
	}
	return first
}

// writeRecords writes the changes of the command.
func (a *applier) writeRecords() {
	h := a.recording
	write := func(q queue, place uint32, value []byte, size uint64) {
		h.end[q] += size
		setRowEnd(value, h.end[q])
		a.set(binary.BigEndian.AppendUint32(rowKey(q, a.index), place), value)
	}
	for i := range a.changes {
		c := &a.changes[i]
		if first := c.kind.queue(); a.origin.Limited || !a.spending.budgets[first].dropped {
			value := a.encodeRow(c, c.old)
			write(a.queueOf(first), c.place, value, uint64(rowKeySize+len(value)))
		}
		if c.leavesGap() {
			a.addGap(historyGap{prefix: c.name, until: a.moment()})
		}
	}
	if lost := a.spending.lost; lost != nil { // or a list of past keys would lack them as if they were purged
		a.addGap(historyGap{prefix: *lost, until: a.moment()})
	}
	for first, s := range a.spending.budgets {
		if s.dropped && !a.origin.Limited { // an empty row with their size stands in for them, until expireBytes deletes it
			write(a.queueOf(queue(first)), 0, a.encodeRow(&recordedChange{}, nil), s.bytes)
		}
	}
	h.newest, a.topics = a.moment(), append(a.topics, Topic{Kind: TopicHistory})
}

// causeOf explains the changes of a command that does not name their subjects.
func causeOf(cmd Command) string {
	switch cmd := cmd.(type) {
	case *Guarded:
		return causeOf(cmd.Command)
	case *EndKeys, *EndTokens:
		return "expiry"
	case *CopyACL, *CopyConfigEntries:
		return "replication"
	case *Undo:
		return causeUndo
	case *Login:
		return "login"
	case *Logout:
		return "logout"
	}
	return ""
}

const causeUndo = "undo"

// opOf is the operation that leads from one state of a subject to another.
func opOf(existed, exists bool) historyOp {
	switch {
	case !existed:
		return opCreate
	case !exists:
		return opDelete
	}
	return opUpdate
}

// noteKey records the change of a key, before its TTL ends. old is nil for a new key, and now for a deleted one.
func (a *applier) noteKey(name string, old *storedEntry, now *DirEntry) {
	if a.recording == nil || a.recording.excludes(name) {
		return
	}
	c := recordedChange{op: opOf(old != nil, now != nil), name: name, flags: a.keyFlags, cause: a.keyCause}
	if old != nil {
		c.old, c.number = old.record, a.ttlOf(name, old.ModifyIndex)
	}
	if c.op == opUpdate && old.Session != now.Session {
		if c.op = opLock; now.Session == "" {
			c.op = opUnlock
		}
	}
	a.note(c)
}

// ttlOf returns the TTL of a version of a key, 0 if it has none.
func (a *applier) ttlOf(name string, modified uint64) uint64 {
	if !a.recording.ttls {
		return 0
	}
	if t := find[KeyTTL](&a.reader, key(tableKeyTTLs, name)); t != nil && t.Written == modified {
		return uint64(t.TTL)
	}
	return 0
}

// TreeDeletion counts the keys of a recursive deletion.
type TreeDeletion struct {
	Keys uint64
	// Recorded is how many of them the history has. It lacks excluded keys, and all of a tree that is too large for it.
	Recorded uint64
}

func (t *TreeDeletion) Fields(c *field.Coder) {
	c.Uint64(&t.Keys)
	c.Uint64(&t.Recorded)
}

// noteTree records the deletion of a tree as one record, with its keys below it.
func (a *applier) noteTree(prefix string) {
	h := a.recording
	if h == nil {
		return
	}
	var below []recordedChange
	a.tree = TreeDeletion{}
	size, room := uint64(0), h.room(keyBudget)/4*3
	a.scan(key(tableKV, prefix), func(k, record []byte) bool {
		if a.tree.Keys++; h.excludes(string(k[1:])) {
			return true
		}
		if size += uint64(minRowSize + len(k) + len(record)); size <= room {
			below = append(below, recordedChange{op: opDelete, flags: rowBelow, name: string(k[1:]), old: bytes.Clone(record)})
		}
		return true
	})
	group := recordedChange{op: opDeleteTree, name: prefix, number: a.tree.Keys}
	if size > room {
		below, group.flags = nil, rowPurged
	}
	if size > 0 {
		a.note(group)
	}
	for _, c := range below {
		c.number = a.ttlOf(c.name, decoded(&a.reader, c.old, entryModifyIndex))
		a.note(c)
	}
	a.tree.Recorded = uint64(len(below))
}

// noteRecord records the change of a subject whose old value is a record. That is nil for a new subject.
func noteRecord[T any, P recordOf[T]](a *applier, c recordedChange, old P, exists bool) {
	if a.recording == nil {
		return
	}
	if c.op = opOf(old != nil, exists); old != nil {
		c.old = encode(old)
	}
	a.note(c)
}

func nodeChange(name string) recordedChange {
	return recordedChange{kind: kindNode, name: name, node: name}
}

func serviceChange(node string, s *NodeService) recordedChange {
	return recordedChange{kind: kindService, name: s.Service, node: node, service: s.Service, id: s.ID}
}

// noteService records the write of an instance. Permissions go by the service's name, so an instance that changes
// its name has a record for each.
func (a *applier) noteService(node string, old, now *NodeService) {
	if old != nil && old.Service != now.Service {
		if a.recording != nil {
			checks := a.checks(key(tableChecks, fold(old.Service), fold(node), fold(old.ID)))
			a.noteDeregistration(serviceChange(node, old), old, checks)
		}
		old = nil
	}
	noteRecord(a, serviceChange(node, now), old, true)
}

// maxRecordedOutput bounds each of the two outputs in the record of a check.
const maxRecordedOutput = 256

// noteCheck records a change of a check's status. A check that does not exist counts as passing, as it does for its
// service.
func (a *applier) noteCheck(old, now *HealthCheck) {
	status := func(c *HealthCheck) string {
		if c == nil {
			return HealthPassing
		}
		return c.Status
	}
	if a.recording == nil || status(old) == status(now) {
		return
	}
	cut := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxRecordedOutput)], "") }
	c, of := recordedChange{kind: kindCheck, op: opOf(old != nil, now != nil)}, old
	if now != nil {
		if of, c.status, c.output = now, cut(now.Status), cut(now.Output); c.output == "" {
			c.output = cut(now.Notes) // the reason of a maintenance
		}
	}
	if old != nil && old.ServiceName == of.ServiceName { // or the reader may lack the permission for it
		c.old = AppendRecord(nil, []byte(cut(old.Status)), []byte(cut(old.Output)))
	}
	c.name, c.node, c.service, c.id = of.CheckID, of.Node, of.ServiceName, of.ServiceID
	a.note(c)
}

// noteEntry records the change of a config entry, unless the servers have only updated what they write themselves. A
// certificate's record lacks the old value, which has a private key.
func (a *applier) noteEntry(old, now *ConfigEntry) {
	e := now
	if e == nil {
		e = old
	}
	a.reconfigured = a.reconfigured || e.Kind == entry.KindHistory
	if a.recording == nil || e.Kind == entry.Bound || old != nil && now != nil && old.Text == now.Text {
		return
	}
	c := recordedChange{kind: kindEntry, name: e.Kind + "/" + e.Name}
	if k, err := entry.Find(e.Kind); err == nil && entrySubject(k.Read, e.Name) != "" {
		c.service = e.Name
	}
	if c.op = opOf(old != nil, now != nil); old != nil && !isSecretEntry(c.name) {
		c.old = encode(old)
	}
	a.note(c)
}

// isSecretEntry tells whether the history shows no value of the config entry KIND/NAME.
func isSecretEntry(name string) bool { return strings.HasPrefix(name, "inline-certificate/") }

// noteToken records the change of a token, without its secret.
func (a *applier) noteToken(accessor string, old *Token, exists bool) {
	if old != nil && a.recording != nil {
		public := *old
		public.SecretID, old = "", &public
	}
	noteRecord(a, recordedChange{kind: kindToken, name: accessor, id: accessor}, old, exists)
}

// noteAuthMethod records the change of an auth method, without its secrets.
func (a *applier) noteAuthMethod(name string, old *AuthMethod, exists bool) {
	if old != nil && a.recording != nil {
		old = old.shown(false)
	}
	noteRecord(a, recordedChange{kind: kindAuthMethod, name: name}, old, exists)
}
