package catalog

import (
	"errors"
	"slices"

	"concord/internal/field"
)

// tableLasting has what a cluster knows of its own past. No archive has these rows, and each restore carries them over.
// DESIGN.md explains the rules.
var (
	backupsKey = key(tableLasting, "b")
	ledgerKey  = key(tableLasting, "l")
)

func tokenMarkKey(fingerprint string) []byte { return key(tableLasting, "t", fingerprint) }

func lastingRow(k, value []byte) (row, error) {
	switch {
	case slices.Equal(k, backupsKey):
		return localRow[Backups](k, value)
	case slices.Equal(k, ledgerKey):
		return localRow[Ledger](k, value)
	}
	return localRow[tokenMark](k, value)
}

// Ledger describes the restores of a cluster.
type Ledger struct {
	// Unrecorded is the index of the last restore that has marked no tokens; 0: there was none.
	Unrecorded uint64
	// RebuiltFrom has each cluster that this one took over while it had no data.
	RebuiltFrom []Rebuild
	RaftIndex
}

// Rebuild names another cluster by its ID, and the newest restored snapshot of it by its index.
type Rebuild struct {
	Cluster string
	Index   uint64
	// At is the index of the restore that took the cluster over.
	At uint64
	// Undone tells that a state from before that restore has come back.
	Undone bool
}

// maxRebuiltFrom bounds Ledger.RebuiltFrom.
const maxRebuiltFrom = 8

func (l *Ledger) noteRebuild(from Rebuild) {
	i := slices.IndexFunc(l.RebuiltFrom, func(r Rebuild) bool { return r.Cluster == from.Cluster })
	if i < 0 {
		l.RebuiltFrom = append(l.RebuiltFrom[max(0, len(l.RebuiltFrom)+1-maxRebuiltFrom):], from)
		return
	}
	known := &l.RebuiltFrom[i]
	known.Index = max(known.Index, from.Index)
	if known.Undone {
		known.At, known.Undone = from.At, false
	}
}

// noteRewind undoes the rebuilds after an index. Their entries stay, because they prove revocations.
func (l *Ledger) noteRewind(to uint64) {
	for i, r := range l.RebuiltFrom {
		l.RebuiltFrom[i].Undone = r.Undone || to < r.At
	}
}

func (l *Ledger) Fields(c *field.Coder) {
	c.Uint64(&l.Unrecorded)
	field.List(c, &l.RebuiltFrom, field.Value)
}

func (r *Rebuild) Fields(c *field.Coder) {
	c.String(&r.Cluster)
	c.Uint64(&r.Index)
	c.Uint64(&r.At)
	c.Bool(&r.Undone)
}

// LedgerOf returns the ledger of a state whose last restore had an index.
func LedgerOf(view View, restored uint64) (*Ledger, error) {
	r := reader{view: view}
	return r.ledger(restored), r.err
}

func (r *reader) ledger(restored uint64) *Ledger {
	if l := find[Ledger](r, ledgerKey); l != nil {
		return l
	}
	return &Ledger{Unrecorded: restored}
}

// tokenMark says that the cluster had a token at the beginning or the end of a restore.
type tokenMark struct {
	// Dropped tells that a restore has removed the token. Otherwise only a revocation explains its absence.
	Dropped bool
	// Foreign tells that the token came with a snapshot that the cluster does not own.
	Foreign bool
	RaftIndex
}

func (m *tokenMark) Fields(c *field.Coder) {
	c.Bool(&m.Dropped)
	c.Rare()
	c.Bool(&m.Foreign)
}

// WithoutForeign leaves out the tokens that came into a cluster with a snapshot that it does not own.
func WithoutForeign(view View, tokens []*Token) ([]*Token, error) {
	r := reader{view: view}
	own := slices.DeleteFunc(slices.Clone(tokens), func(t *Token) bool { return r.isForeign(Fingerprint(t.SecretID)) })
	return own, r.err
}

func (r *reader) isForeign(fingerprint string) bool {
	mark := find[tokenMark](r, tokenMarkKey(fingerprint))
	return mark != nil && mark.Foreign
}

// Fate is what has become of a token in a cluster.
type Fate uint8

const (
	// Unmarked is a token that the cluster lacks, and did not have at any restore.
	Unmarked Fate = iota
	// Present is a token that the cluster has.
	Present
	// Dropped is a token that a restore has removed.
	Dropped
	// Revoked is a token that was deleted, or has expired.
	Revoked
)

// FateOf looks up a token in a state.
func FateOf(view View, t *Token) (Fate, error) {
	r := reader{view: view}
	return r.fate(Fingerprint(t.SecretID)), r.err
}

func (r *reader) fate(fingerprint string) Fate {
	if _, ok := r.get(key(tableTokenSecrets, fingerprint)); ok {
		return Present
	}
	switch mark := find[tokenMark](r, tokenMarkKey(fingerprint)); {
	case mark == nil:
		return Unmarked
	case mark.Dropped:
		return Dropped
	}
	return Revoked
}

// fingerprints are those of all tokens.
func (r *reader) fingerprints() (all []string) {
	r.scan(key(tableTokenSecrets), func(k, _ []byte) bool {
		all = append(all, string(k[1:]))
		return true
	})
	return all
}

func (a *applier) markToken(fingerprint string, dropped bool) {
	a.setRecord(tokenMarkKey(fingerprint), &tokenMark{dropped, a.isForeign(fingerprint), a.now()})
}

// markRevoked corrects the mark of a token that a restore had dropped, and that was created again and is now deleted.
func (a *applier) markRevoked(fingerprint string) {
	if a.format < SinceLedger {
		return
	}
	if mark := find[tokenMark](&a.reader, tokenMarkKey(fingerprint)); mark != nil && mark.Dropped {
		a.markToken(fingerprint, false)
	}
}

// BeginRestore marks the present tokens, so that the end of the restore recognizes those that are revoked meanwhile.
func BeginRestore(format uint8, txn Txn, index uint64) error {
	if format < SinceLedger {
		return nil
	}
	a := applier{reader: reader{view: txn}, txn: txn, index: index, unwatched: true}
	for _, fingerprint := range a.fingerprints() {
		a.markToken(fingerprint, false)
	}
	return a.err
}

// Succession is the end of a restore, at which one state takes the place of another.
type Succession struct {
	Before View
	// Index is that of the restore, and Former that of the restore before it, or 0.
	Index, Former uint64
	// ReviveTokens lets revoked tokens be valid again.
	ReviveTokens bool
	// Rebuilds is the snapshot, if it belongs into Ledger.RebuiltFrom.
	Rebuilds Rebuild
	// Rewinds is the index of the snapshot, if the cluster has saved it.
	Rewinds uint64
	// Foreign tells that the cluster does not own the snapshot.
	Foreign bool
}

// CarryOver gives the restored state the lasting rows, removes its revoked tokens, and marks all other tokens.
func (s *Succession) CarryOver(format uint8, txn Txn) error {
	if format < SinceLedger {
		return nil
	}
	a, old := applier{reader: reader{view: txn}, txn: txn, index: s.Index, unwatched: true}, reader{view: s.Before}
	var rows [][2][]byte // a scan must not write to its store
	old.scan(key(tableLasting), func(k, value []byte) bool {
		rows = append(rows, [2][]byte{slices.Clone(k), slices.Clone(value)})
		return true
	})
	for _, row := range rows {
		a.set(row[0], row[1])
	}
	for _, fingerprint := range old.fingerprints() {
		a.markToken(fingerprint, true)
	}
	for _, fingerprint := range a.fingerprints() {
		fate := old.fate(fingerprint)
		foreign := old.isForeign(fingerprint) || s.Foreign && fate != Present
		a.setRecord(tokenMarkKey(fingerprint), &tokenMark{Foreign: foreign, RaftIndex: a.now()})
		if t := a.tokenBySecret(fingerprint); t != nil && !s.ReviveTokens && fate == Revoked {
			a.deleteToken(t)
		}
	}
	ledger := old.ledger(s.Former)
	ledger.RaftIndex = a.now()
	if s.Rebuilds.Cluster != "" {
		ledger.noteRebuild(Rebuild{Cluster: s.Rebuilds.Cluster, Index: s.Rebuilds.Index, At: s.Index})
	}
	if s.Rewinds != 0 {
		ledger.noteRewind(s.Rewinds)
	}
	a.setRecord(ledgerKey, ledger)
	return errors.Join(a.err, old.err)
}

// RowRange has the keys in [From, To).
type RowRange struct{ From, To []byte }

// RestoreInputs are the rows of the present state that a restore reads, in their order.
func RestoreInputs() []RowRange {
	from, to := historyEntryKeys()
	return []RowRange{{foundingKey, prefixEnd(foundingKey)}, {key(tableTokens), key(tableRoleNames)}, {from, to},
		{key(tableLasting), key(tableLasting + 1)}}
}
