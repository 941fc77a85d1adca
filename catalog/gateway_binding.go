package catalog

import (
	"time"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// BindingsQuery finds the entries about API gateways that no longer say how things are, as they should be:
// []*ConfigEntry. One without a text should not be there.
type BindingsQuery struct{ Now time.Time }

func (q *BindingsQuery) Fields(c *field.Coder) { describeTime(c, &q.Now) }

func (*BindingsQuery) topics() (all []Topic) {
	for _, kind := range entry.BoundBy {
		all = append(all, Topic{Kind: TopicConfigEntries, Name: kind})
	}
	return all
}

func (*BindingsQuery) effort() Effort { return Light }

func (*BindingsQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Mesh, acl.Write, "") }

func (q *BindingsQuery) run(r *reader) Answer {
	list, there := []*ConfigEntry{}, map[string]bool{}
	for _, e := range entry.Bind(&entryState{reader: r, read: map[string]entry.Entry{}}, q.Now) {
		now, err := NewConfigEntry(e)
		if err == nil {
			now.Status, err = entry.StatusOf(e)
		}
		if err != nil {
			r.fail(err)
			break
		}
		old := r.configEntry(now.Kind, now.Name)
		if there[string(now.key())] = true; old != nil {
			if now.Status != "" { // the rest is the client's
				now.Text = old.Text
			}
			now.RaftIndex = old.RaftIndex
		}
		if old == nil || *old != *now {
			list = append(list, now)
		}
	}
	for _, e := range r.configEntries(entry.Bound) {
		if !there[string(e.key())] {
			list = append(list, &ConfigEntry{Kind: e.Kind, Name: e.Name, RaftIndex: e.RaftIndex})
		}
	}
	return r.answer(q, list)
}

// BindGateways changes entries to what a BindingsQuery found. One that was written meanwhile stays as it is.
type BindGateways struct{ Entries []ConfigEntry }

func (b *BindGateways) Fields(c *field.Coder) { field.List(c, &b.Entries, inCommand) }

func (*BindGateways) validate() error                { return nil }
func (*BindGateways) prepare() error                 { return errLeaderOnly }
func (*BindGateways) home() Home                     { return HomeHere }
func (*BindGateways) permit(*applier, *Rights) error { return errLeaderOnly }

func (b *BindGateways) apply(a *applier) Result {
	for i := range b.Entries {
		e := &b.Entries[i]
		old := a.configEntry(e.Kind, e.Name)
		switch {
		case lastChange(old) != e.ModifyIndex:
		case e.Text == "" && old != nil:
			a.deleteConfigEntry(old)
		case e.Text != "":
			a.putConfigEntry(e, old)
		}
	}
	return Result{OK: true}
}
