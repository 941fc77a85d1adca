package event

import (
	"maps"
	"slices"
	"strings"
	"time"

	"concord/internal/tick"
	"concord/swim"
)

// How long events wait for others of their kind. The figures are those of Serf's agent.
const (
	coalescePeriod  = 3 * time.Second
	quiescentPeriod = time.Second
)

// Coalescer holds events back for a moment, so that scripts and clients get only the result of a burst. Of several
// changes of one member they get the last, or none if nothing changed in the end. Of user events with one name, if
// these allow it, they get the one with the highest Lamport time. A burst ends after a second without further events,
// and after three seconds at the latest.
//
// It is a pure state machine: it gets the time, and Deadline says when to call Flush.
type Coalescer struct {
	users          *swim.Coalescer
	latest         map[string]swim.Event
	told           map[string]swim.Event // by member, its last event; an update leaves the type
	quantum, quiet time.Duration         // the end of the burst at the latest, and without further events
}

// NewCoalescer returns an empty one.
func NewCoalescer() *Coalescer {
	return &Coalescer{users: swim.NewCoalescer(coalescePeriod, quiescentPeriod), latest: map[string]swim.Event{}, told: map[string]swim.Event{}}
}

// AddMember takes in a change of membership.
func (c *Coalescer) AddMember(now time.Duration, e swim.Event) {
	if len(c.latest) == 0 {
		c.quantum = now + coalescePeriod
	}
	c.quiet = now + quiescentPeriod
	c.latest[e.Member.Name] = Merge(c.latest[e.Member.Name], e)
}

// Merge returns one event for two changes of a member that wait: the later one. But a member that joined and then
// changed its tags has joined, with its new tags. A script that only looks at joins has to learn of it.
func Merge(earlier, later swim.Event) swim.Event {
	if earlier.Type == swim.EventJoin && later.Type == swim.EventUpdate {
		later.Type = swim.EventJoin
	}
	return later
}

// AddUser takes in a user event, and tells whether it holds it back. If not, deliver it at once.
func (c *Coalescer) AddUser(now time.Duration, e swim.UserEvent) bool { return c.users.Add(now, e) }

// Deadline is when Flush has something, tick.Never if nothing is held back.
func (c *Coalescer) Deadline() time.Duration { return min(c.membersDue(), c.users.NextDeadline()) }

func (c *Coalescer) membersDue() time.Duration {
	if len(c.latest) == 0 {
		return tick.Never
	}
	return min(c.quantum, c.quiet)
}

// Flush returns the events that were held back long enough; with tick.Never, all of them.
func (c *Coalescer) Flush(now time.Duration) []Event {
	var out []Event
	if c.membersDue() <= now {
		out = c.flushMembers()
	}
	for _, e := range c.users.Due(now) {
		out = append(out, OfUser(e))
	}
	return out
}

func (c *Coalescer) flushMembers() []Event {
	byType := map[string][]swim.Member{}
	for name, change := range c.latest {
		if kind, news := c.news(name, change); news {
			byType[kind.String()] = append(byType[kind.String()], change.Member)
		}
	}
	var out []Event
	for _, t := range memberTypes {
		if members := byType[t]; len(members) > 0 {
			slices.SortFunc(members, func(a, b swim.Member) int { return strings.Compare(a.Name, b.Name) })
			out = append(out, Event{Type: t, Members: members})
		}
	}
	clear(c.latest)
	return out
}

// news tells what a change means after the member's last event. It is nothing if the member is in the same state again.
// It is an update if only its tags or its address changed.
func (c *Coalescer) news(name string, change swim.Event) (swim.EventType, bool) {
	before, kind := c.told[name], change.Type
	switch {
	case kind == swim.EventReap:
		delete(c.told, name) // forgotten, so that this stays as small as the pool
		return kind, true
	case kind == swim.EventUpdate:
		change.Type = before.Type
	case kind == before.Type && kind == swim.EventJoin && !same(&before.Member, &change.Member):
		kind = swim.EventUpdate
	case kind == before.Type:
		return kind, false
	}
	c.told[name] = change
	return kind, true
}

func same(a, b *swim.Member) bool { return a.Addr == b.Addr && maps.Equal(a.Tags, b.Tags) }
