package node

import (
	"fmt"
	"maps"
	"time"

	"concord/catalog"
	"concord/internal/tick"
	"concord/wire"
)

// expiry lets the leader end the records of a table when their time is over. The catalog knows no time, so only the
// leader counts it. A new leader gives each record its full time again: it does not know when the last one began.
type expiry struct {
	timer
	s      *server
	what   string        // the records, for the log
	query  catalog.Query // all records
	list   func(answer any) []ending
	looked time.Duration
	lookAt time.Duration // never: nothing changed since the last look
	queue  tick.Queue[ending]
	begins bool                          // no record is known yet
	newer  map[string]bool               // the records that have changed since a look began; nil: all may have
	ends   map[string]*tick.Item[ending] // by name; nil: the end is proposed, and nothing can stop it
	// created is when the records appeared that no look has found yet. Their time runs from then.
	created  map[string]time.Duration
	restores int // in this leadership
}

// ending is how a record ends.
type ending struct {
	name  string
	after time.Duration
	by    catalog.Command
	// grace doubles after, unless Config.StrictSessionTTL is set.
	grace bool
	// record is what the table has, nil if that may have changed since the last look.
	record any
	// until is when the record ends by the wall clock, whatever leaders do; 0: it lasts for a time.
	until time.Duration
}

const (
	// expiryLook is the least time between two looks at a table, and expiryLookEach is added for each record in it. A
	// record may last longer by as much, and by what the clocks of clients and servers may differ.
	expiryLook     = time.Second
	expiryLookEach = 50 * time.Microsecond
	// expiryRetry is how soon the leader tries again to end a record.
	expiryRetry = time.Second
	// expiryPause is how late the leader may be. After a longer pause it takes it that no client could renew anything.
	expiryPause = time.Second
)

func newExpiry(s *server, what string, query catalog.Query, list func(any) []ending) *expiry {
	return &expiry{timer: timer{never}, s: s, what: what, query: query, list: list, lookAt: never}
}

func (e *expiry) lead(l leadership) {
	now := l.n.now
	*e = *newExpiry(e.s, e.what, e.query, e.list)
	e.at, e.lookAt, e.ends, e.begins = now, now, map[string]*tick.Item[ending]{}, true
	e.created = map[string]time.Duration{}
}

func (e *expiry) follow() { *e = *newExpiry(e.s, e.what, e.query, e.list) }

// changed asks for a look at the table.
func (e *expiry) changed() {
	if e.ends != nil && e.lookAt == never {
		e.lookAt = max(e.s.n.now, e.looked+expiryLook+expiryLookEach*time.Duration(len(e.ends)))
		e.by(e.lookAt)
	}
}

func (e *expiry) tick(l leadership) {
	now := l.n.now
	if now-e.at > expiryPause {
		e.restartAll()
	}
	if e.lookAt <= now {
		e.look(l)
	}
	for {
		x, due := e.queue.Due(now)
		if !due {
			break
		}
		e.end(l, x)
	}
	e.at = min(e.lookAt, e.queue.Next())
}

// restartAll gives all records their full time once more.
func (e *expiry) restartAll() {
	old := e.queue
	e.queue = tick.Queue[ending]{}
	clear(e.created)
	e.logRestart(old.Len())
	for old.Len() > 0 {
		x, _ := old.Due(never)
		item := e.queue.Add(e.s.n.now+e.full(x), x)
		if e.ends[x.name] != nil {
			e.ends[x.name] = item
		}
	}
}

// logRestart says that the records have their full time again. A client may have to wait for a lock for longer then.
func (e *expiry) logRestart(count int) {
	if count > 0 {
		e.s.n.log(Info, "server", e.what+" start their timeouts again in full", "count", count)
	}
}

// full is the time of a record by this server's clock, which may run faster than that of a client.
//
// A session gets twice its TTL, as in Consul, because holders of locks count on it: Patroni asks for half of the time
// that it needs to demote a primary.
func (e *expiry) full(x ending) time.Duration {
	if x.until != 0 {
		return max(0, x.until-e.s.n.wall)
	}
	if x.grace && !e.s.n.cfg.StrictSessionTTL {
		return 2 * x.after
	}
	return x.after + x.after*time.Duration(e.s.n.cfg.Raft.MaxClockDriftPercent)/100
}

// look brings the list of ends in line with the table.
func (e *expiry) look(l leadership) {
	e.lookAt, e.looked, e.newer = never, l.n.now, map[string]bool{}
	restores := e.restores
	l.read(e.query, func(l leadership, resp *wire.Response) {
		if e.restores != restores {
			return
		}
		if resp.Code != wire.OK {
			e.changed()
			return
		}
		there, newer := map[string]bool{}, e.newer
		e.newer = nil
		for _, x := range e.list(resp.Answer.Value) {
			there[x.name] = true
			if newer == nil || newer[x.name] {
				x.record = nil
			}
			if item, known := e.ends[x.name]; !known {
				e.startAt(e.began(x.name), x)
			} else if item != nil && item.Value.until != x.until {
				e.start(l, x)
			} else if item != nil {
				item.Value.record = x.record
			}
		}
		maps.DeleteFunc(e.created, func(_ string, at time.Duration) bool { return at <= e.looked })
		if e.begins {
			e.logRestart(len(there))
			e.begins = false
		}
		for name, item := range e.ends {
			if !there[name] {
				e.queue.Remove(item)
				delete(e.ends, name)
			}
		}
	})
}

// renew gives a record its full time from now on; false if it is too late. Since it was read, the record may have
// changed, so only a look tells what the table has.
func (e *expiry) renew(l leadership, x ending) bool {
	x.record = nil
	if item, known := e.ends[x.name]; known {
		if item == nil {
			return false
		}
		x.record = item.Value.record
	}
	e.start(l, x)
	return true
}

// began is when the time of a new record began. A pause of the leader takes no more than expiryLook from it.
func (e *expiry) began(name string) time.Duration {
	if at, known := e.created[name]; known {
		return max(at, e.s.n.now-expiryLook)
	}
	return e.s.n.now
}

func (e *expiry) start(l leadership, x ending) { e.startAt(l.n.now, x) }

func (e *expiry) startAt(from time.Duration, x ending) {
	e.queue.Remove(e.ends[x.name])
	e.ends[x.name] = e.queue.Add(from+e.full(x), x)
	e.by(e.queue.Next())
}

// current renews a record and returns it, or nil if it may have changed.
func (e *expiry) current(l leadership, name string) any {
	item := e.ends[name]
	if item == nil || item.Value.record == nil {
		return nil
	}
	x := item.Value
	e.start(l, x)
	return x.record
}

// touched notes that a record has changed or is gone.
func (e *expiry) touched(name string) {
	if e.newer != nil {
		e.newer[name] = true
	}
	if item, known := e.ends[name]; item != nil {
		item.Value.record = nil
	} else if !known && e.created != nil {
		e.created[name] = e.s.n.now
	}
}

// replaced starts again as a new leader does. A restore brings records back that have ended, or other versions of them.
func (e *expiry) replaced() {
	if l, leads := e.s.leadership(); leads {
		restores := e.restores + 1
		e.lead(l)
		e.restores = restores
	}
}

func (e *expiry) end(l leadership, x ending) {
	e.ends[x.name] = nil
	restores := e.restores
	l.propose(x.by, l.still(func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK && e.restores == restores {
			e.queue.Add(l.n.now+expiryRetry, x)
			e.by(e.queue.Next())
		}
	}))
}

// sessionEnds are the ends of the sessions that have a TTL.
func sessionEnds(sessions any) (ends []ending) {
	for _, s := range sessions.([]*catalog.Session) {
		if ttl := s.Lifetime(); ttl > 0 {
			end := &catalog.DestroySession{ID: s.ID}
			ends = append(ends, ending{name: s.ID, after: ttl, grace: true, by: end, record: s})
		}
	}
	return ends
}

// lockDelayEnds are the ends of the lock-delays. Those that a session left behind end together.
func lockDelayEnds(delays any) (ends []ending) {
	groups := map[string]*catalog.EndLockDelays{}
	for _, d := range delays.([]*catalog.LockDelay) {
		name := fmt.Sprint(d.CreateIndex, d.Delay)
		if g := groups[name]; g != nil && len(g.Delays) < catalog.MaxLockDelays {
			g.Delays = append(g.Delays, *d)
			continue
		}
		g := &catalog.EndLockDelays{Delays: []catalog.LockDelay{*d}}
		groups[name] = g
		ends = append(ends, ending{name: name + " " + d.Key, after: d.Delay, by: g})
	}
	return ends
}

// keyEnds are the ends of the keys that have a TTL.
func keyEnds(keys any) (ends []ending) {
	for _, k := range keys.([]*catalog.KeyTTL) {
		end := &catalog.EndKeys{Keys: []catalog.KeyTTL{{Key: k.Key, RaftIndex: k.RaftIndex}}}
		ends = append(ends, ending{name: fmt.Sprint(k.CreateIndex, k.Key), after: k.TTL, by: end})
	}
	return ends
}

// tokenEnds are the ends of the tokens that expire. Nobody can use an expired token, even while it is still there.
func tokenEnds(tokens any) (ends []ending) {
	for _, t := range tokens.([]*catalog.Token) {
		ends = append(ends, ending{name: t.AccessorID, by: &catalog.EndTokens{Accessors: []string{t.AccessorID}},
			until: time.Duration(t.ExpirationTime.UnixNano())})
	}
	return ends
}
