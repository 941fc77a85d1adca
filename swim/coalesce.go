package swim

import (
	"cmp"
	"slices"
	"time"

	"concord/internal/tick"
)

// Coalescer delays user events that were fired with Coalesce, so that handlers see only the last event of a burst. For
// each event name it keeps the event with the highest Lamport time, or several events if they share that time. It is
// for drivers that run handlers; the Node itself delivers every event.
type Coalescer struct {
	period, quiescent time.Duration
	latest            map[string][]UserEvent
	flush, quiet      time.Duration // the burst ends at the first at the latest, and at the second unless more events come
}

// maxCoalesced bounds the names held back. Events of further names are not held back.
const maxCoalesced = 1024

// NewCoalescer returns a Coalescer. A burst ends when no event has arrived for the duration quiescent, and at the
// latest when period has passed since its first event. With a period of 0, no event is delayed.
func NewCoalescer(period, quiescent time.Duration) *Coalescer {
	return &Coalescer{period: period, quiescent: quiescent, latest: make(map[string][]UserEvent)}
}

// Add reports whether the Coalescer has taken over the event. If the result is false, the caller must handle the event
// at once.
func (c *Coalescer) Add(now time.Duration, e UserEvent) bool {
	if !e.Coalesce || c.period <= 0 {
		return false
	}
	known := c.latest[e.Name]
	if known == nil && len(c.latest) >= maxCoalesced {
		return false
	}
	if len(c.latest) == 0 {
		c.flush = now + c.period
	}
	c.quiet = now + c.quiescent
	switch {
	case known == nil || e.LTime > known[0].LTime:
		c.latest[e.Name] = []UserEvent{e}
	case e.LTime == known[0].LTime && len(known) < crowd:
		c.latest[e.Name] = append(known, e)
	}
	return true
}

// NextDeadline returns when the burst ends, or Never if there is no burst.
func (c *Coalescer) NextDeadline() time.Duration {
	if len(c.latest) == 0 {
		return tick.Never
	}
	return min(c.flush, c.quiet)
}

// Due returns the events of a burst that has ended, in the order of their Lamport times, and forgets them.
func (c *Coalescer) Due(now time.Duration) []UserEvent {
	if now < c.NextDeadline() {
		return nil
	}
	var due []UserEvent
	for _, list := range c.latest {
		due = append(due, list...)
	}
	clear(c.latest)
	slices.SortFunc(due, func(a, b UserEvent) int {
		return cmp.Or(cmp.Compare(a.LTime, b.LTime), cmp.Compare(a.Name, b.Name), cmp.Compare(a.From, b.From), cmp.Compare(a.Number, b.Number))
	})
	return due
}
