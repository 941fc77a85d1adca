package catalog

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"concord/catalog/entry"
	"concord/catalog/level"
)

// The agent that is asked for a backup makes the archive of the servers' rows. If it runs an earlier release, the
// servers send the rows in the form that it reads (DESIGN.md).

// ArchiveLevel is that of the last release that added something to archives. Earlier agents cannot restore all of them.
const ArchiveLevel = level.Concord3

// rowLevel is that of the last release that added something to the rows of the state.
const rowLevel = level.Concord4

// ErrOldReader says that an agent's release would lose a part of the state in an archive.
var ErrOldReader = errors.New("the agent's release is too old for this cluster's snapshots")

// ForReader converts the Records of a page for the query's reader. If that is of an earlier release, it leaves out what
// no archive has. If the reader would lose or change anything else, the error is ErrOldReader.
func (q *SnapshotQuery) ForReader(rows []byte) ([]byte, error) {
	if q.Level == 0 || q.Level >= rowLevel {
		return rows, nil
	}
	out := make([]byte, 0, len(rows))
	for len(rows) > 0 {
		k, value, rest, ok := CutRecord(rows)
		if !ok {
			return nil, ErrCorrupt
		}
		p, err := Export(k, value)
		if err != nil {
			return nil, err
		}
		if rows = rest; p == nil {
			continue
		}
		if t, ok := p.(*Token); ok && q.ACLs && q.Level < sinceConsul2 {
			t.Name = "" // a secondary datacenter gets its copy without a name in ACLChanges, too
			value = encode(t)
		}
		value, needs := archived(p, value)
		if needs = max(needs, level.OfTable(k[0])); needs > q.Level {
			c := carrierOf(p)
			if c == nil || q.Level < sinceConsul2 {
				return nil, fmt.Errorf("%w: it would lose %s: use an agent that runs %s or later, such as a server",
					ErrOldReader, titleOfRow(p, k), level.Name(needs))
			}
			k = c.key()
			value, _ = archived(c, nil)
		}
		out = AppendRecord(out, k, value)
	}
	return out, nil
}

// archived is the value of a record's row without the fields that archives lack, and the number that a reader must
// know. The value begins with that number, so a reader that was taken for a later release refuses the row by itself.
func archived(p Portable, value []byte) (_ []byte, needs uint8) {
	switch r := p.(type) {
	case *VirtualAddresses: // the value has no version
		return value, 0
	case *DirEntry:
		if !r.ModifyTime.IsZero() {
			r.ModifyTime = time.Time{}
			value = appendEntry(nil, r)
		}
	case *HealthCheck:
		r.StatusSince = time.Time{}
		value = encode(r)
	case *ConfigEntry: // a reader would drop the parts of the text that it does not know
		value = encode(r)
		value[0] = max(value[0], Needs(r))
	}
	return value, value[0]
}

// titleOfRow names a record for an operator.
func titleOfRow(p Portable, k []byte) string {
	switch r := p.(type) {
	case *ConfigEntry:
		return fmt.Sprintf("the %s config entry %q", r.Kind, r.Name)
	case *Founding:
		return "the mark that the history is on by default"
	case *Token:
		return "fields of the token " + r.AccessorID
	case *Instance:
		return fmt.Sprintf("fields of the service %q on the node %q", r.ID, r.Node)
	case *HealthCheck:
		return fmt.Sprintf("fields of the check %q on the node %q", r.CheckID, r.Node)
	}
	return fmt.Sprintf("fields of the record %s %q", strings.TrimPrefix(fmt.Sprintf("%T", p), "*catalog."), k[1:])
}

// A carrier takes a record through an agent of concord.2. That release copies an entry of the kind rate-limit into an
// archive without reading its text, at a place that Consul ignores. A carrier is such an entry. Its text is no JSON,
// so the releases that cannot unpack it do not store it, and list it as not restored.
const (
	carrierMark  = "carries " // begins the text. The record's kind, a space and its own text follow.
	kindFounding = "founding"
)

// carrierOf returns the carrier of a record; nil: it can have none.
func carrierOf(p Portable) *ConfigEntry {
	var e ConfigEntry
	switch r := p.(type) {
	case *ConfigEntry:
		e = *r
	case *Founding:
		e = ConfigEntry{Kind: kindFounding, Name: kindFounding, RaftIndex: r.RaftIndex}
	default:
		return nil
	}
	e.Kind, e.Text = entry.KindRateLimit, carrierMark+e.Kind+" "+e.Text
	return &e
}

// Unpack returns the record that an entry has carried through an agent of an earlier release, or else the entry.
func Unpack(e *ConfigEntry) Portable {
	carried, is := strings.CutPrefix(e.Text, carrierMark)
	if !is {
		return e
	}
	inner := *e
	if inner.Kind, inner.Text, _ = strings.Cut(carried, " "); inner.Kind == kindFounding {
		return &Founding{e.RaftIndex}
	}
	return &inner
}
