package catalog

import (
	"slices"
	"strings"
	"time"

	"concord/catalog/entry"
	"concord/internal/field"
)

// The history is a bounded record of changes. DESIGN.md explains it. Its keys are below FirstKey, so it survives a
// restore and is in no archive.
const (
	tableHistoryHead byte = 0x0b // -> historyHead; it exists while the history is on
	tableHistory     byte = 0x0c // queue, index, number within the command -> historyRow
)

// Origin is when and where a command came in. The leader adds it to the log entry.
type Origin struct {
	Time           time.Time
	Agent, Address string
	// Token is the Fingerprint of the client's token, for a restore. Other commands have it in Guarded.
	Token string
	// Limited records the command without old values if those exceed its allowance. Otherwise they would push out all
	// older records, and then expire themselves. Only servers that know SinceAllowance can apply such a command.
	Limited bool
	// Rows spare a revert the scan of the history, and change nothing else (history_locate.go).
	Rows string
	// Checks records a deleted service or node with its checks. Old log entries lack it.
	Checks bool
	// Definitions are those of a deregistered service's checks, from AcceptDefinitions. They need Checks.
	Definitions string
	// NoExpiry leaves the expiry of old records to a later command, because it reads them, and they may be damaged.
	NoExpiry bool
}

// Moment is a point in the history. A request names an index or a time, and the state knows both.
type Moment struct {
	Index uint64
	// Time is the leader's.
	Time time.Time `json:",omitzero"`
}

func (m *Moment) Fields(c *field.Coder) {
	c.Uint64(&m.Index)
	describeTime(c, &m.Time)
}

// IsZero tells whether a request names no moment.
func (m Moment) IsZero() bool { return m.Index == 0 && m.Time.IsZero() }

// before tells whether the moment of a request is before one of the state.
func (m Moment) before(mark Moment) bool {
	if !m.Time.IsZero() {
		return m.Time.Before(mark.Time)
	}
	return m.Index < mark.Index
}

// historySettings are those of an entry.History that is enabled.
type historySettings struct {
	// MaxAge is how long a record is kept.
	MaxAge entry.Span
	// MaxBytes bounds the size of all records.
	MaxBytes uint64
	// ExcludePrefixes are those of the keys that are not recorded.
	ExcludePrefixes []string
}

func (s *historySettings) Fields(c *field.Coder) {
	c.Int64((*int64)(&s.MaxAge))
	c.Uint64(&s.MaxBytes)
	c.Strings(&s.ExcludePrefixes)
}

func (s *historySettings) excludes(key string) bool { return hasAnyPrefix(key, s.ExcludePrefixes) }

func hasAnyPrefix(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

// historyHead says which changes the history has. Only a change of the settings, an expiry or a gap rewrites it.
type historyHead struct {
	historySettings
	begin Moment // when it was turned on
	// horizon is the earliest moment of which the keys are known: the beginning, a restore or the last expiry.
	horizon Moment
	expired [queueCount]expired
	gaps    []historyGap
	// limited tells that a limited command has left a gap. No server then runs a release that refuses every undo in a gap.
	limited bool
	// maxBudget is the TendHistory.Limit in force; 0: none.
	maxBudget uint64
	RaftIndex
}

// expired is the last record that a queue has dropped, and that record's end (historyRow.end).
type expired struct {
	Moment
	end uint64
}

// historyGap says that the keys with a prefix are not known before a moment.
type historyGap struct {
	prefix   string
	until    Moment
	excluded bool // the settings said so; otherwise their change was too large to record
}

func (g *historyGap) Fields(c *field.Coder) {
	c.String(&g.prefix)
	g.until.Fields(c)
	c.Bool(&g.excluded)
}

func (h *historyHead) Fields(c *field.Coder) {
	h.historySettings.Fields(c)
	h.begin.Fields(c)
	h.horizon.Fields(c)
	for q := range queueCount {
		if q == queueDeletions {
			field.List(c, &h.gaps, field.Value)
		}
		if q >= queueDeletions {
			c.Rare()
		}
		h.expired[q].Fields(c)
		c.Uint64(&h.expired[q].end)
	}
	c.Rare()
	c.Bool(&h.limited)
	c.Rare()
	c.Uint64(&h.maxBudget)
}

// history is the head, and what follows from the newest records.
type history struct {
	historyHead
	end    [queueCount]uint64 // of the newest record of each queue
	newest Moment             // of the newest record of all
	ttls   bool               // some key may have a TTL
	dirty  bool               // the head has changed
}

// history returns the state of the history, nil if it is off.
func (r *reader) history() *history {
	head := find[historyHead](r, key(tableHistoryHead))
	if head == nil {
		return nil
	}
	h := &history{historyHead: *head, newest: head.horizon, ttls: r.exists(key(tableKeyTTLs))}
	for q := range queueCount {
		last := head.expired[q]
		if row, ok := r.lastRow(q, lastIndex); ok {
			last = expired{row.moment(), row.end}
		}
		if h.end[q] = last.end; last.Index > h.newest.Index {
			h.newest = last.Moment
		}
	}
	return h
}

// Unused tells whether no command has ever changed a state.
func Unused(view View) (bool, error) {
	r := reader{view: view}
	used := r.existsIn([]byte{FirstKey}, []byte{LastKey})
	return !used, r.err
}

// openHistory prepares a command for recording. Its time is never before that of the newest record.
func (a *applier) openHistory() {
	if a.known == nil || !a.known.historyRead {
		a.recording = a.history()
	} else {
		a.recording = a.known.history
	}
	if a.origin.Time.IsZero() { // the leader did not know yet that the history is on
		a.origin.Time = time.Unix(0, 1).UTC()
	}
	if h := a.recording; h != nil {
		if a.origin.Time.Before(h.newest.Time) {
			a.origin.Time = h.newest.Time
		}
		a.changeTime = a.origin.Time
	}
}

// closeHistory writes the records of a command, and keeps the history within its bounds.
func (a *applier) closeHistory() {
	if a.reconfigured {
		a.reconfigure()
	}
	h := a.recording
	if h != nil && a.spending.places > 0 {
		if a.origin.Limited {
			a.limit()
		}
		before := h.end[queueLarge]
		a.writeRecords()
		a.expireBytes(h.end[queueLarge] - before)
	}
	if h != nil && h.dirty {
		h.dirty, h.RaftIndex = false, a.now()
		a.setRecord(key(tableHistoryHead), &h.historyHead)
	}
	if a.known != nil {
		a.known.history, a.known.historyRead = h, true
	}
}

func (a *applier) moment() Moment { return Moment{a.index, a.origin.Time} }

// wantedHistory returns the settings that the state asks for, nil for no history.
func (r *reader) wantedHistory() *historySettings {
	var e *entry.History
	if stored := r.configEntry(entry.KindHistory, entry.HistoryName); stored != nil {
		e, _ = stored.Entry().(*entry.History)
	} else if r.founded() {
		e = entry.DefaultHistory()
	}
	if e == nil || e.Enabled == nil || !*e.Enabled {
		return nil
	}
	return &historySettings{e.MaxAge, uint64(max(0, e.MaxBytes)), e.ExcludePrefixes}
}

// reconfigure brings the history in line with its settings.
func (a *applier) reconfigure() {
	h, wanted := a.recording, a.wantedHistory()
	switch {
	case h == nil && wanted == nil:
		return
	case wanted == nil:
		a.deleteRange(key(tableHistoryHead), key(tableHistory+1))
		a.recording, a.topics = nil, append(a.topics, Topic{Kind: TopicHistory})
	case h == nil:
		a.recording = &history{historyHead: historyHead{historySettings: *wanted, begin: a.moment(), horizon: a.moment()},
			ttls: a.exists(key(tableKeyTTLs)), dirty: true}
		a.note(recordedChange{kind: kindHistory, op: opEnable})
	default:
		a.changeExclusions(h.ExcludePrefixes, wanted.ExcludePrefixes)
		h.historySettings, h.dirty = *wanted, true
		a.expireAge()
	}
	a.touch(Topic{Kind: TopicHistoryConfig})
}

// changeExclusions purges the values of keys that are now excluded, and marks the past of those that no longer are.
func (a *applier) changeExclusions(was, now []string) {
	for _, prefix := range now {
		if !hasAnyPrefix(prefix, was) {
			a.purge(kindKey, KeyScope{Key: prefix, Prefix: true})
		}
	}
	for _, prefix := range was {
		if !hasAnyPrefix(prefix, now) {
			a.addGap(historyGap{prefix, a.moment(), true})
		}
	}
}

// maxGaps bounds the gaps in the head. Beyond it, the horizon moves past the oldest.
const maxGaps = 64

func (a *applier) addGap(g historyGap) {
	h := a.recording
	h.limited = h.limited || a.origin.Limited
	if h.gaps, h.dirty = append(h.gaps, g), true; len(h.gaps) > maxGaps {
		h.raiseHorizon(h.gaps[0].until)
	}
}

func (h *history) raiseHorizon(to Moment) {
	if to.Index > h.horizon.Index {
		h.horizon, h.dirty = to, true
	}
	h.gaps = slices.DeleteFunc(h.gaps, func(g historyGap) bool { return g.until.Index <= h.horizon.Index })
}

// RecordRestore continues the history in a state that a restore has put in place of another one. The records stay, but
// keys cannot be read at an earlier moment. The restored state decides whether the history is on (MergeHistory).
func RecordRestore(txn Txn, before View, index uint64, origin Origin) error {
	a, old := applier{reader: reader{view: txn}, txn: txn, index: index, unwatched: true}, reader{view: before}
	a.origin = origin
	if t := old.tokenBySecret(origin.Token); t != nil {
		a.by = &Rights{Accessor: t.AccessorID}
	}
	a.openHistory()
	if a.reconfigure(); a.recording != nil {
		a.recording.raiseHorizon(a.moment())
		a.note(recordedChange{kind: kindSnapshot, op: opRestore})
	}
	a.closeHistory()
	a.fail(old.err)
	return a.err
}
