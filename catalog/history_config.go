package catalog

import (
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Founding marks the state of a cluster that began with a release that has the history, and not by an upgrade or a
// migration. Such a cluster has it on by default.
type Founding struct{ RaftIndex }

var foundingKey = key(tableConfig, "founding")

func (*Founding) Fields(c *field.Coder) { needsSince(c, SinceHistory, true) }

func (f *Founding) restore(a *applier) (refusal string) {
	a.setRecord(foundingKey, f)
	return ""
}

func (r *reader) founded() bool {
	_, ok := r.get(foundingKey)
	return ok
}

// TendHistory is the leader's upkeep of the history. It always drops the records that are older than MaxAge.
type TendHistory struct {
	// Found marks a new cluster. It is the first command in its log.
	Found bool
	// Elected records that the command's agent has become the leader.
	Elected bool
	// Limit bounds each budget from now on, because the disks are full. The LargestBudget ends that, and 0 changes nothing.
	Limit uint64
}

func (t *TendHistory) Fields(c *field.Coder) {
	c.Bool(&t.Found)
	c.Bool(&t.Elected)
	c.Since(SinceHistoryLimit)
	c.Uint64(&t.Limit)
}

func (*TendHistory) validate() error                { return nil }
func (*TendHistory) prepare() error                 { return errLeaderOnly }
func (*TendHistory) home() Home                     { return HomeHere }
func (*TendHistory) permit(*applier, *Rights) error { return errLeaderOnly }

func (t *TendHistory) apply(a *applier) Result {
	if t.Found && !a.founded() {
		(&Founding{a.now()}).restore(a)
		a.touch(Topic{Kind: TopicHistoryConfig})
		a.reconfigure()
	}
	if a.recording == nil {
		return Result{}
	}
	if t.Limit != 0 {
		a.limitBudgets(t.Limit)
	}
	if a.expireAge(); t.Elected {
		a.note(recordedChange{kind: kindLeader, op: opElect, name: a.origin.Agent})
	}
	return Result{OK: true}
}

// AboutHistory tells whether only servers that know SinceHistory can answer a query.
func AboutHistory(q Query) bool {
	switch q.(type) {
	case *HistoryConfigQuery, *HistoryStatusQuery, *HistoryQuery, *PastQuery, *RevertQuery:
		return true
	}
	return false
}

// HistoryConfig tells whether a datacenter records its changes.
type HistoryConfig struct {
	Enabled bool
	// Founded tells that the cluster began with a release that has the history, and was neither upgraded nor migrated.
	Founded bool
}

func (h *HistoryConfig) Fields(c *field.Coder) {
	c.Bool(&h.Enabled)
	c.Bool(&h.Founded)
}

// HistoryConfigQuery reads a *HistoryConfig. Any token may.
type HistoryConfigQuery struct{}

func (*HistoryConfigQuery) Fields(*field.Coder)           {}
func (*HistoryConfigQuery) topics() []Topic               { return []Topic{{Kind: TopicHistoryConfig}} }
func (*HistoryConfigQuery) effort() Effort                { return Kept }
func (*HistoryConfigQuery) redact(_ *redactor, v any) any { return v }

func (q *HistoryConfigQuery) run(r *reader) Answer {
	_, on := r.get(key(tableHistoryHead))
	return r.answer(q, &HistoryConfig{Enabled: on, Founded: r.founded()})
}

// HistoryStatus says what the history has.
type HistoryStatus struct {
	Enabled bool
	historySettings
	// Horizon is the earliest moment at which keys can be read, and to which they can be reverted.
	Horizon Moment
	// Budgets divide MaxBytes, so that changes of one kind cannot push out those of another.
	Budgets []HistoryBudget
}

// HistoryBudget is the share of the history for some kinds of records.
type HistoryBudget struct {
	// Kinds are those of its records.
	Kinds []string
	// Bytes is the size of its records, and MaxBytes its share of the entry's.
	Bytes, MaxBytes uint64
	// Oldest is the time of its oldest record.
	Oldest time.Time `json:",omitzero"`
}

func (s *HistoryStatus) Fields(c *field.Coder) {
	c.Bool(&s.Enabled)
	c.Record(&s.historySettings)
	c.Record(&s.Horizon)
	field.List(c, &s.Budgets, field.Value)
}

func (b *HistoryBudget) Fields(c *field.Coder) {
	c.Strings(&b.Kinds)
	c.Uint64(&b.Bytes)
	c.Uint64(&b.MaxBytes)
	describeTime(c, &b.Oldest)
}

// Overdue tells whether a record is older than MaxAge.
func (s *HistoryStatus) Overdue(now time.Time) bool {
	for _, b := range s.Budgets {
		if !b.Oldest.IsZero() && now.Sub(b.Oldest) >= time.Duration(s.MaxAge) {
			return true
		}
	}
	return false
}

// HistoryStatusQuery reads a *HistoryStatus. It cannot be watched.
type HistoryStatusQuery struct{}

func (*HistoryStatusQuery) Fields(*field.Coder) {}
func (*HistoryStatusQuery) topics() []Topic     { return nil }
func (*HistoryStatusQuery) effort() Effort      { return Light }

func (*HistoryStatusQuery) redact(s *redactor, v any) any {
	return s.demand(v, acl.Operator, acl.Read, "")
}

func (*HistoryStatusQuery) run(r *reader) Answer {
	h := r.history()
	if h == nil {
		return Answer{Value: &HistoryStatus{}, Index: r.topicIndex(Topic{Kind: TopicHistoryConfig})}
	}
	s := &HistoryStatus{Enabled: true, historySettings: h.historySettings, Horizon: h.horizon}
	for _, b := range budgets {
		usage := HistoryBudget{Kinds: b.kinds(), Bytes: h.used(b.queues...), MaxBytes: h.room(b)}
		for _, q := range b.queues {
			r.scanRows(q, h.expired[q].Index+1, lastIndex, func(row *historyRow) bool {
				if t := row.moment().Time; usage.Oldest.IsZero() || t.Before(usage.Oldest) {
					usage.Oldest = t
				}
				return false
			})
		}
		s.Budgets = append(s.Budgets, usage)
	}
	return Answer{Value: s, Index: h.newest.Index}
}

// HistoryBounds returns MaxBytes and the present budget for keys, or zeros if the history is off. It reads no record,
// so that a damaged one keeps no state from opening.
func HistoryBounds(view View) (all, keys uint64, err error) {
	r := reader{view: view}
	if head := find[historyHead](&r, key(tableHistoryHead)); head != nil {
		all, keys = head.MaxBytes, (&history{historyHead: *head}).room(keyBudget)
	}
	return all, keys, r.err
}
