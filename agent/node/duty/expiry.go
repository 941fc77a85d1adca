package duty

import (
	"fmt"
	"maps"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
)

// Expiry deletes the records of a table when their time is over. The catalog has no clock, so only the leader measures
// that time. A new leader restarts every timeout in full, because it does not know when the last renewal was.
type Expiry struct {
	base
	table
	scanned time.Duration
	scanAt  time.Duration // never: nothing has changed since the last scan
	queue   tick.Queue[timeout]
	first   bool                           // no scan has finished yet
	newer   map[string]bool                // the records that have changed since a scan began; nil: all may have
	timers  map[string]*tick.Item[timeout] // by name; nil: the deletion is proposed, and nothing can stop it
	// created is when the records appeared that no scan has found yet. Their time runs from then.
	created  map[string]time.Duration
	restores int // in this term
	// proposed has the records whose deletion is under way. It outlasts a restore, which may come first in the log.
	proposed map[string]bool
	// expired has the CreateIndex of the records whose timers are nil. A new one may take the name before the next scan.
	expired map[string]uint64
	// unchanged has the tokens that are still as a scan has found them, by fingerprint.
	unchanged map[string]timeout
}

// table is a kind of record that expires.
type table struct {
	what  string        // for the log
	query catalog.Query // reads all records
	list  func(records any) []timeout
}

// timeout says when a record expires, and by which command.
type timeout struct {
	name  string
	after time.Duration
	by    catalog.Command
	// grace doubles after, unless Config.StrictSessionTTL is set.
	grace bool
	// session is the stored record of a session, or nil if that may have changed since the last scan.
	session *catalog.Session
	// until is when the record expires by the wall clock, under any leader; 0: it lasts for a time.
	until time.Duration
	// createIndex tells records of the same name apart. It is 0 if the name does that.
	createIndex uint64
	fingerprint string // of a token's secret; empty for other records
	retry       bool   // an attempt to delete the record has failed
}

const (
	// scanPause is the least time between two scans of a table, and scanPauseEach is added for each record in it. A
	// record may last longer by as much, and by what the clocks of clients and servers may differ.
	scanPause     = time.Second
	scanPauseEach = 50 * time.Microsecond
	// maxLateTick is how late a tick may be. After a longer pause, the leader assumes that no client could renew.
	maxLateTick = time.Second
)

func newExpiry(b base, t table) *Expiry { return &Expiry{base: b.idle(), table: t, scanAt: never} }

func (e *Expiry) Lead(l Leadership) {
	e.Follow()
	e.at, e.scanAt, e.first = l.Now(), l.Now(), true
	e.proposed = map[string]bool{}
	e.timers, e.created = map[string]*tick.Item[timeout]{}, map[string]time.Duration{}
	e.expired, e.unchanged = map[string]uint64{}, map[string]timeout{}
}

func (e *Expiry) Follow() { *e = *newExpiry(e.base, e.table) }

// changed schedules a scan of the table.
func (e *Expiry) changed() {
	if e.timers != nil && e.scanAt == never {
		e.scanAt = max(e.s.Now(), e.scanned+scanPause+scanPauseEach*time.Duration(len(e.timers)))
		e.by(e.scanAt)
	}
}

func (e *Expiry) Tick(l Leadership) {
	now := l.Now()
	if now-e.at > maxLateTick {
		e.restartAll()
	}
	if e.scanAt <= now {
		e.scan(l)
	}
	for {
		x, due := e.queue.Due(now)
		if !due {
			break
		}
		e.expire(l, x)
	}
	e.at = min(e.scanAt, e.queue.Next())
}

// restartAll gives all records their full time once more.
func (e *Expiry) restartAll() {
	old := e.queue
	e.queue = tick.Queue[timeout]{}
	clear(e.created)
	e.logRestart(old.Len())
	for old.Len() > 0 {
		x, _ := old.Due(never)
		item := e.queue.Add(e.s.Now()+e.full(x), x)
		if !x.retry && e.timers[x.name] != nil {
			e.timers[x.name] = item
		}
	}
}

// logRestart explains to an operator why a client may have to wait longer for a lock.
func (e *Expiry) logRestart(count int) {
	if count > 0 {
		e.s.Log(Info, "server", e.what+" start their timeouts again in full", "count", count)
	}
}

// full is the time of a record by this server's clock, which may run faster than that of a client.
//
// A session gets twice its TTL, as in Consul, because holders of locks rely on it: Patroni asks for half of the time
// that it needs to demote a primary.
func (e *Expiry) full(x timeout) time.Duration {
	if x.until != 0 {
		return max(0, x.until-time.Duration(e.s.Wall().UnixNano()))
	}
	if x.grace && !e.cfg.StrictSessionTTL {
		return 2 * x.after
	}
	return x.after + x.after*time.Duration(e.cfg.Raft.MaxClockDriftPercent)/100
}

// scan brings the timers in line with the table.
func (e *Expiry) scan(l Leadership) {
	e.scanAt, e.scanned, e.newer = never, l.Now(), map[string]bool{}
	restores, began := e.restores, e.scanned
	l.Read(e.query, func(l Leadership, resp *wire.Response) {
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
				x.session = nil
			}
			if x.fingerprint != "" && began == e.scanned && newer != nil && !newer[x.fingerprint] {
				e.unchanged[x.fingerprint] = x
			}
			if item, known := e.timers[x.name]; !known {
				e.startAt(e.began(x.name), x)
			} else if item == nil && x.createIndex > e.expired[x.name] {
				e.startAt(l.Now(), x)
			} else if item != nil && item.Value.until != x.until {
				e.startAt(l.Now(), x)
			} else if item != nil {
				item.Value.session = x.session
			}
		}
		maps.DeleteFunc(e.created, func(_ string, at time.Duration) bool { return at <= e.scanned })
		if e.first {
			e.logRestart(len(there))
			e.first = false
		}
		for name, item := range e.timers {
			if !there[name] {
				e.queue.Remove(item)
				delete(e.timers, name)
				delete(e.expired, name)
			}
		}
	})
}

// Renew restarts the timeout of a session that was read from the state, and reports false if it is too late. The
// session may have changed since that read, so it is not kept for Cached.
func (e *Expiry) Renew(l Leadership, s *catalog.Session) bool {
	if e.proposed[s.ID] {
		return false
	}
	for _, x := range sessionTimeouts([]*catalog.Session{s}) {
		x.session = nil
		if item, known := e.timers[x.name]; known {
			if item == nil {
				return false
			}
			x.session = item.Value.session
		}
		e.startAt(l.Now(), x)
	}
	return true
}

// Cached returns a session without a read of the state, or nil if it may have changed.
func (e *Expiry) Cached(id string) *catalog.Session {
	if item := e.timers[id]; item != nil {
		return item.Value.session
	}
	return nil
}

// began is when the time of a new record began. A pause of the leader takes no more than scanPause from it.
func (e *Expiry) began(name string) time.Duration {
	if at, known := e.created[name]; known {
		return max(at, e.s.Now()-scanPause)
	}
	return e.s.Now()
}

func (e *Expiry) startAt(from time.Duration, x timeout) {
	e.queue.Remove(e.timers[x.name])
	e.timers[x.name] = e.queue.Add(from+e.full(x), x)
	e.by(e.queue.Next())
}

// touched notes that a record was created, changed or deleted.
func (e *Expiry) touched(name string) {
	if e.newer != nil {
		e.newer[name] = true
	}
	if item, known := e.timers[name]; item != nil {
		item.Value.session = nil
	} else if !known && e.created != nil {
		e.created[name] = e.s.Now()
	}
}

// restored starts over as a new leader does. A restore brings back expired records, or other versions of them.
func (e *Expiry) restored() {
	if l, leads := e.s.Leadership(); leads {
		restores, proposed := e.restores+1, e.proposed
		e.Lead(l)
		e.restores, e.proposed = restores, proposed
	}
}

func (e *Expiry) expire(l Leadership, x timeout) {
	if x.retry && e.timers[x.name] != nil { // a new record has taken the name
		return
	}
	e.expired[x.name] = x.createIndex
	e.timers[x.name] = nil
	if x.fingerprint != "" {
		e.expireToken(l, x)
	} else {
		e.propose(l, x, x.by, func() {})
	}
}

// propose takes a step towards the deletion of a record. It calls then if that succeeds, and else schedules a retry.
func (e *Expiry) propose(l Leadership, x timeout, cmd catalog.Command, then func()) {
	restores := e.restores
	e.proposed[x.name] = true
	l.Propose(cmd, l.still(func(l Leadership, resp *wire.Response) {
		delete(e.proposed, x.name)
		if resp.Code != wire.OK && e.restores == restores {
			x.retry = true
			e.queue.Add(l.Now()+RetryDelay, x)
			e.by(e.queue.Next())
		} else if e.restores == restores {
			then()
		}
	}))
}

func sessionTimeouts(sessions any) (all []timeout) {
	for _, s := range sessions.([]*catalog.Session) {
		if ttl := s.Lifetime(); ttl > 0 {
			destroy := &catalog.DestroySession{ID: s.ID}
			all = append(all, timeout{name: s.ID, after: ttl, grace: true, by: destroy, session: s, createIndex: s.CreateIndex})
		}
	}
	return all
}

// lockDelayTimeouts groups the lock-delays that one session has left behind, so that one command deletes them.
func lockDelayTimeouts(delays any) (all []timeout) {
	groups := map[string]*catalog.EndLockDelays{}
	for _, d := range delays.([]*catalog.LockDelay) {
		name := fmt.Sprintf("%d %d", d.CreateIndex, d.Delay)
		if g := groups[name]; g != nil && len(g.Delays) < catalog.MaxLockDelays {
			g.Delays = append(g.Delays, *d)
			continue
		}
		g := &catalog.EndLockDelays{Delays: []catalog.LockDelay{*d}}
		groups[name] = g
		all = append(all, timeout{name: name + " " + d.Key, after: d.Delay, by: g})
	}
	return all
}

func keyTimeouts(keys any) (all []timeout) {
	for _, k := range keys.([]*catalog.KeyTTL) {
		remove := &catalog.EndKeys{Keys: []catalog.KeyTTL{{Key: k.Key, RaftIndex: k.RaftIndex}}}
		all = append(all, timeout{name: fmt.Sprintf("%d %s", k.CreateIndex, k.Key), after: k.TTL, by: remove})
	}
	return all
}
