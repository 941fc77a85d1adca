package catalog

import (
	"errors"
	"slices"

	"concord/catalog/entry"
)

// historyEntryKeys returns the range of keys that has the config entry of the history, and no other row.
func historyEntryKeys() (from, to []byte) {
	from = entryKey(entry.KindHistory, entry.HistoryName)
	return from, append(slices.Clip(from), 0)
}

// HistoryChangedAfter tells whether the config entry of the history was written after an index.
func HistoryChangedAfter(view View, index uint64) (bool, error) {
	r := reader{view: view}
	e := r.configEntry(entry.KindHistory, entry.HistoryName)
	return e != nil && e.ModifyIndex > index, r.err
}

// MergedHistory is what MergeHistory has done.
type MergedHistory struct {
	// Enabled and Saved tell whether the history will be on, and whether the archive had it on.
	Enabled, Saved bool
	// Added are the excluded prefixes that the winning side lacked. Lost are those for which its list has no room.
	Added, Lost []string
	// Needs is the number that a server must know to have the rows.
	Needs uint8
}

// MergeHistory decides the history's settings in the state of an archive, which is about to replace the present state.
// They are the present settings if keep is set, and otherwise the archive's. In both cases the keys stay out of the
// history that either side excludes. index is that of the archive.
func MergeHistory(txn Txn, index uint64, present View, keep bool) (m MergedHistory, err error) {
	a, now := applier{reader: reader{view: txn}, txn: txn, index: max(1, index), unwatched: true}, reader{view: present}
	other, saved := now.historyEntry(), a.historyEntry()
	if m.Saved = a.wantedHistory() != nil; keep {
		if other = saved; saved == nil && m.Saved {
			other = entry.DefaultHistory()
		}
		a.adoptHistory(&now)
	}
	if m.Enabled = a.wantedHistory() != nil; other != nil && (m.Enabled || a.historyEntry() != nil) {
		m.Added, m.Lost = a.exclude(other.ExcludePrefixes)
	}
	if e := a.configEntry(entry.KindHistory, entry.HistoryName); e != nil {
		m.Needs = Needs(e)
	}
	if a.founded() {
		m.Needs = max(m.Needs, SinceHistory)
	}
	return m, errors.Join(a.err, now.err)
}

func (r *reader) historyEntry() *entry.History {
	stored := r.configEntry(entry.KindHistory, entry.HistoryName)
	if stored == nil {
		return nil
	}
	e, _ := stored.Entry().(*entry.History)
	return e
}

// adoptHistory copies the rows that decide the history's settings.
func (a *applier) adoptHistory(from *reader) {
	entryKey, _ := historyEntryKeys()
	for _, k := range [][]byte{foundingKey, entryKey} {
		if value, ok := from.get(k); ok {
			a.set(k, value)
		} else {
			a.delete(k)
		}
	}
}

// exclude adds prefixes to the entry of the history, as far as they are missing and fit.
func (a *applier) exclude(prefixes []string) (added, lost []string) {
	e := a.historyEntry()
	if e == nil {
		e = entry.DefaultHistory()
	}
	e.Name, e.CreateIndex, e.ModifyIndex, e.Hash = entry.HistoryName, 0, 0, 0
	for _, prefix := range prefixes {
		switch {
		case hasAnyPrefix(prefix, e.ExcludePrefixes):
		case len(e.ExcludePrefixes) < entry.MaxExcluded:
			e.ExcludePrefixes, added = append(e.ExcludePrefixes, prefix), append(added, prefix)
		default:
			lost = append(lost, prefix)
		}
	}
	if len(added) > 0 {
		merged, err := NewConfigEntry(e)
		if a.fail(err); err == nil {
			a.putConfigEntry(merged, a.configEntry(entry.KindHistory, entry.HistoryName))
		}
	}
	return added, lost
}
