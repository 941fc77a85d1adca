package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// Backups is what a cluster knows of its backups.
type Backups struct {
	// Time is when the last backup was completed. It is missing if there was none.
	Time time.Time `json:",omitzero"`
	// Index is the index of that backup.
	Index uint64 `json:",omitempty"`
	// Agent is the name of the agent that it was downloaded from.
	Agent string `json:",omitempty"`
	// Interval is how often a backup is expected. It is missing if there is no schedule.
	Interval entry.Span `json:",omitzero"`
	// Since is when the schedule began.
	Since     time.Time `json:",omitzero"`
	RaftIndex `json:"-"`
}

func (b *Backups) Fields(c *field.Coder) {
	describeTime(c, &b.Time)
	c.Uint64(&b.Index)
	c.String(&b.Agent)
	c.Int64((*int64)(&b.Interval))
	describeTime(c, &b.Since)
}

// Overdue tells whether the next backup is late by half an interval, which leaves time for a slow save or a retry.
func (b *Backups) Overdue(now time.Time) bool {
	interval := time.Duration(b.Interval)
	return interval > 0 && now.Sub(cmp.Or(b.Time, b.Since))-interval > interval/2 && now.Sub(b.Since) > interval/2
}

// NoteBackup records a completed backup, or the interval at which backups are expected.
type NoteBackup struct {
	// Time is the present time.
	Time time.Time
	// Index is that of the backup; 0: the command sets Interval instead.
	Index uint64
	Agent string
	// Interval 0 ends the schedule.
	Interval time.Duration
}

func (n *NoteBackup) Fields(c *field.Coder) {
	describeTime(c, &n.Time)
	c.Uint64(&n.Index)
	c.String(&n.Agent)
	c.Int64((*int64)(&n.Interval))
}

// maxAgentName bounds NoteBackup.Agent.
const maxAgentName = 512

func (n *NoteBackup) validate() error {
	switch {
	case n.Interval < 0:
		return errors.New("the interval of backups must not be negative")
	case len(n.Agent) > maxAgentName:
		return fmt.Errorf("the name of the agent has more than %d bytes", maxAgentName)
	}
	return nil
}

func (*NoteBackup) prepare() error                      { return nil }
func (*NoteBackup) home() Home                          { return HomeHere }
func (*NoteBackup) permit(_ *applier, by *Rights) error { return by.Need(acl.ACL, acl.Write, "") }

// apply ignores a backup that is no newer than the last one, such as a stale backup from a server that is cut off.
func (n *NoteBackup) apply(a *applier) Result {
	b := a.backups()
	switch {
	case n.Index >= a.index:
		return Result{Err: fmt.Sprintf("this cluster has saved no snapshot with the index %d", n.Index)}
	case n.Index > b.Index:
		b.Time, b.Index, b.Agent = n.Time, n.Index, n.Agent
	case n.Index != 0 || n.Interval == time.Duration(b.Interval):
		return Result{OK: true}
	case n.Interval == 0:
		b.Interval, b.Since = 0, time.Time{}
	default:
		b.Interval, b.Since = entry.Span(n.Interval), cmp.Or(b.Since, n.Time)
	}
	b.RaftIndex = a.now()
	a.setRecord(backupsKey, b)
	return Result{OK: true}
}

func (r *reader) backups() *Backups { return cmp.Or(find[Backups](r, backupsKey), &Backups{}) }

// BackupsQuery reads *Backups. It cannot be watched.
type BackupsQuery struct{}

func (*BackupsQuery) Fields(*field.Coder) {}
func (*BackupsQuery) topics() []Topic     { return nil }
func (*BackupsQuery) effort() Effort      { return Light }

func (*BackupsQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Operator, acl.Read, "") }

func (*BackupsQuery) run(r *reader) Answer {
	b := r.backups()
	return Answer{Value: b, Index: max(1, b.ModifyIndex)}
}
