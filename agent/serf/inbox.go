package serf

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/agent/serf/event"
	"concord/agent/serf/logs"
	"concord/gossip"
	"concord/internal/tick"
	"concord/swim"
)

// maxWaiting bounds the user events and the queries that wait to be handled.
const maxWaiting = 4096

// inbox has the pool's events until work gets to them. It never makes the pool wait. It keeps the latest change of each
// member, and as many user events and queries as it has room for.
type inbox struct {
	mu    sync.Mutex
	batch batch
	ready chan struct{} // holds a token while there is something
}

// batch has the events since work looked last.
type batch struct {
	members     map[string]swim.Event
	users       []swim.UserEvent
	questions   []swim.Question
	keyrings    []gossip.SaveKeyring // the pool has few at a time
	incarnation uint64
	stop        error // another node has this agent's name or ID
	dropped     int
	closed      bool
}

func newInbox() *inbox { return &inbox{ready: make(chan struct{}, 1)} }

func (i *inbox) put(o *gossip.Output) {
	if len(o.Events)+len(o.UserEvents)+len(o.Questions)+len(o.SaveKeyrings) == 0 && o.Incarnation == 0 && o.Stop == nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	b := &i.batch
	for _, e := range o.Events {
		if b.members == nil {
			b.members = map[string]swim.Event{}
		}
		b.members[e.Member.Name] = event.Merge(b.members[e.Member.Name], e)
	}
	for _, e := range o.UserEvents {
		if len(b.users) < maxWaiting {
			b.users = append(b.users, e)
		} else {
			b.dropped++
		}
	}
	for _, q := range o.Questions {
		if len(b.questions) < maxWaiting {
			b.questions = append(b.questions, q)
		} else {
			b.dropped++
		}
	}
	if o.Stop != nil {
		b.stop = o.Stop
	}
	b.keyrings = append(b.keyrings, o.SaveKeyrings...)
	b.incarnation = max(b.incarnation, o.Incarnation)
	i.signal()
}

func (i *inbox) signal() {
	select {
	case i.ready <- struct{}{}:
	default:
	}
}

// close lets work end once it has handled the rest.
func (i *inbox) close() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.batch.closed = true
	i.signal()
}

func (i *inbox) take() batch {
	i.mu.Lock()
	defer i.mu.Unlock()
	b := i.batch
	i.batch = batch{closed: b.closed}
	return b
}

// work handles the pool's events until the inbox is closed. It writes them to the snapshot first, and then delivers
// them, at once or coalesced.
func (a *Agent) work() {
	start := time.Now()
	c := event.NewCoalescer()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-a.inbox.ready:
		case <-timer.C:
		}
		now := time.Since(start)
		b := a.inbox.take()
		a.saveKeyrings(b.keyrings)
		a.remember(&b)
		a.take(now, c, &b)
		if b.stop != nil {
			a.log.Printf(logs.Err, "serf: %v", b.stop)
			if !a.cfg.DisableResolution {
				a.end(1)
			}
		}
		if b.closed {
			now = tick.Never // nothing more will come
		}
		for _, e := range c.Flush(now) {
			a.tell(e)
		}
		if b.closed {
			return
		}
		if at := c.Deadline(); at != tick.Never {
			timer.Reset(max(0, at-time.Since(start)))
		} else {
			timer.Stop()
		}
	}
}

// take delivers the events that are not coalesced.
func (a *Agent) take(now time.Duration, c *event.Coalescer, b *batch) {
	for _, e := range byName(b.members) {
		addr := " " + e.Member.Addr.Addr().Unmap().String()
		if e.Type == swim.EventUpdate {
			addr = ""
		}
		a.log.Printf(logs.Info, "serf: %s: %s%s", serfNames[e.Type], e.Member.Name, addr)
		c.AddMember(now, e)
	}
	for _, e := range b.users {
		if !c.AddUser(now, e) {
			a.tell(event.OfUser(e))
		}
	}
	for _, q := range b.questions {
		a.tell(event.OfQuery(q))
	}
	if b.dropped > 0 {
		a.log.Printf(logs.Warn, "agent: %d user events and queries were dropped: more came than could be handled", b.dropped)
	}
}

// serfNames are the names of membership changes in Serf's log.
var serfNames = map[swim.EventType]string{swim.EventJoin: "EventMemberJoin", swim.EventLeave: "EventMemberLeave",
	swim.EventFailed: "EventMemberFailed", swim.EventUpdate: "EventMemberUpdate", swim.EventReap: "EventMemberReap"}

func byName(events map[string]swim.Event) []swim.Event {
	return slices.SortedFunc(maps.Values(events), func(a, b swim.Event) int { return strings.Compare(a.Member.Name, b.Member.Name) })
}

// remember writes the changes of a batch to the snapshot before it delivers any of them. So a crash may lose an event,
// but no event is delivered twice.
func (a *Agent) remember(b *batch) {
	if a.snap == nil {
		return
	}
	var failed error
	keep := func(err error) {
		if err != nil {
			failed = err
		}
	}
	if b.incarnation != 0 {
		keep(a.snap.SetIncarnation(b.incarnation))
	}
	for _, e := range byName(b.members) {
		switch name := e.Member.Name; {
		case name == a.cfg.NodeName && e.Type == swim.EventLeave:
			keep(a.snap.SetLeft())
		case name != a.cfg.NodeName:
			keep(a.snap.SetMember(e.Member))
		}
	}
	for _, e := range b.users {
		keep(a.snap.SetEventTime(e.LTime))
	}
	for _, q := range b.questions {
		keep(a.snap.SetQueryTime(q.ID.LTime))
	}
	if failed != nil {
		a.log.Printf(logs.Err, "agent: Failed to update the snapshot: %v: a restart may forget members and repeat events", failed)
	}
}
