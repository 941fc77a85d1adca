package sim

import (
	"fmt"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	lin "concord/linearizability"
)

// lockClient takes locks with sessions of its own, keeps them for a while, and gives them back. Others want the same
// locks. It knows that it has a lock until it gives it back, or until sessionLasts has passed since it last asked
// for a renewal.
type lockClient struct {
	loop
	id      int
	count   int
	node    bool          // sessionNode is registered
	session string        // "": it has none
	held    string        // the key that it knows to be locked
	token   uint64        // its LockIndex
	until   time.Duration // when its session may end
	delay   time.Duration // for how long others cannot get its lock then
	ending  string        // a session that it destroys, until that is certain
	since   time.Duration // when that one may have ended
}

const (
	lockClientCount = 3
	lockCount       = 2
	sessionNode     = "lockers" // no fault takes it away, nor the sessions on it
	lockPrefix      = "lock"
	sessionTTL      = 1700 * ms
	// sessionLasts is twice the TTL, less what the leader's clock may gain before it notices.
	sessionLasts = 2 * sessionTTL * 88 / 100
)

func lockClients(w *World) (all []actor) {
	for id := range lockClientCount {
		x := &lockClient{id: id}
		x.loop = w.newLoop("locker", "locker-"+strconv.Itoa(id), 10*ms, second, x.next)
		all = append(all, x)
	}
	return all
}

func (x *lockClient) stop() {
	x.loop.stop()
	x.ended(x.session, x.until, 0)
	x.ended(x.ending, x.since, 0)
}

// next does what comes next: a session, a lock, a look at it, and the end of either.
func (x *lockClient) next() {
	switch {
	case !x.node:
		x.do(&catalog.Register{Node: sessionNode, Address: "192.0.2.2"}, func(r *catalog.Result) { x.node = r.OK })
	case x.ending != "":
		x.destroy()
	case x.session == "":
		x.begin()
	case x.until-x.w.Now() < sessionLasts/2 && x.rng.Chance(3, 4):
		x.renew()
	case x.held == "":
		x.lock()
	case x.rng.Chance(1, 2):
		x.look()
	case x.rng.Chance(1, 3):
		x.write()
	case x.rng.Chance(1, 2):
		x.unlock()
	default:
		until := x.until
		if x.end(x.delay); x.rng.Chance(1, 3) {
			x.ended(x.ending, until, 0)
			x.ending = "" // only the TTL ends the session of a client that crashes
		}
		x.later()
	}
}

// do asks any agent for a command, and goes on. done is called if it is certain that the command was carried out.
func (x *lockClient) do(c catalog.Command, done func(*catalog.Result)) {
	x.ask(command(c), func(resp *wire.Response) { done(resp.Result) })
}

func (x *lockClient) ask(req *wire.Request, done func(*wire.Response)) {
	x.w.askAny(x.rng, req, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			done(resp)
		}
		x.later()
	})
}

// onLock asks for a change of a lock, and notes it for the search for an order of all of them.
func (x *lockClient) onLock(kind lin.LockKind, c *catalog.KVWrite, done func(*catalog.Result)) {
	op := lin.LockOp{Kind: kind, Key: c.Key, Session: c.Session, Call: x.w.Now()}
	x.w.askAny(x.rng, command(c), func(resp *wire.Response) {
		op.Return = x.w.Now()
		switch {
		case resp.Code == wire.Unknown:
			op.Outcome = lin.Unknown
			x.w.lockOps = append(x.w.lockOps, op)
		case resp.Code == wire.OK && resp.Result.Err == "": // else the session has ended
			if op.Outcome, op.Token = lin.Failed, resp.Result.LockIndex; resp.Result.OK {
				op.Outcome = lin.Done
			}
			x.w.lockOps = append(x.w.lockOps, op)
			done(resp.Result)
		}
		x.later()
	})
}

// ended notes that a session has ended between two times. 0: it ends at any later time.
func (x *lockClient) ended(session string, from, to time.Duration) {
	if session == "" {
		return
	}
	op := lin.LockOp{Kind: lin.EndSession, Session: session, Outcome: lin.Done, Call: from, Return: to}
	if to == 0 {
		op.Outcome = lin.Unknown
	}
	for key := range lockCount {
		op.Key = lockPrefix + strconv.Itoa(key)
		x.w.lockOps = append(x.w.lockOps, op)
	}
}

func (x *lockClient) begin() {
	x.count++
	id := fmt.Sprintf("%08d-0000-4000-8000-%012d", x.id, x.count)
	asked, delay := x.w.Now(), x.rng.Duration(0, time.Second)
	s := catalog.Session{ID: id, Node: sessionNode, Behavior: catalog.BehaviorRelease, TTL: sessionTTL.String(),
		LockDelay: delay}
	if x.rng.Chance(1, 3) {
		s.Behavior = catalog.BehaviorDelete
	}
	x.do(&catalog.CreateSession{Session: s}, func(r *catalog.Result) {
		if r.OK && x.w.Now() < asked+sessionLasts {
			x.session, x.delay = id, delay
			x.lasts(asked + sessionLasts)
		}
	})
}

// lasts notes until when the session cannot end, unless it is renewed.
func (x *lockClient) lasts(until time.Duration) {
	id := x.session
	x.until = max(x.until, until)
	x.w.At(until, x.event, -1, func() {
		if x.session == id && x.until <= x.w.Now() {
			x.w.cover("session given up")
			x.end(x.delay)
		}
	})
}

func (x *lockClient) renew() {
	asked, id := x.w.Now(), x.session
	x.ask(&wire.Request{Procedure: &wire.RenewSession{ID: id}}, func(resp *wire.Response) {
		if x.session != id {
			return // it may have ended meanwhile
		}
		if len(resp.Answer.Value.([]*catalog.Session)) == 0 {
			x.w.fail("locks", "session %s ended %v before its time", id, x.until-x.w.Now())
			return
		}
		x.lasts(asked + sessionLasts)
	})
}

// destroy ends the session that is of no more use. Other parts of the same client renew it at about that moment.
func (x *lockClient) destroy() {
	id := x.ending
	soon := func(f func()) { x.w.After(x.rng.Duration(0, 300*ms), x.event, -1, f) }
	for range x.rng.IntN(3) {
		soon(func() {
			x.w.askAny(x.rng, &wire.Request{Procedure: &wire.RenewSession{ID: id}}, func(*wire.Response) {})
		})
	}
	soon(func() {
		x.do(&catalog.DestroySession{ID: id}, func(*catalog.Result) {
			x.ended(id, x.since, x.w.Now())
			x.checkEnded(id)
			soon(func() { x.checkEnded(id) })
			x.ending = ""
		})
	})
}

// checkEnded checks that a session which was destroyed cannot be renewed.
func (x *lockClient) checkEnded(id string) {
	x.w.askAny(x.rng, &wire.Request{Procedure: &wire.RenewSession{ID: id}}, func(resp *wire.Response) {
		if resp.Code == wire.OK && len(resp.Answer.Value.([]*catalog.Session)) > 0 {
			x.w.fail("locks", "session %s was renewed after its end", id)
		}
	})
}

func (x *lockClient) lock() {
	key, id := lockPrefix+strconv.Itoa(x.rng.IntN(lockCount)), x.session
	x.onLock(lin.Acquire, &catalog.KVWrite{Op: catalog.KVLock, Key: key, Session: id}, func(r *catalog.Result) {
		if r.OK && x.session == id {
			x.held, x.token = key, r.LockIndex
			x.w.cover("lock acquired")
			x.w.checks.verify("locks", x.w.checks.locks.Acquired(key, id, r.LockIndex, x.w.Now()))
		}
	})
}

// write writes to the resource that the lock protects. The write may be late: the client may have stood still after it
// had looked at its lock.
func (x *lockClient) write() {
	key, id, token := x.held, x.session, x.token
	x.w.After(x.rng.Duration(0, 3*sessionLasts), x.event, -1, func() {
		x.w.checks.verify("locks", x.w.checks.locks.Write(key, id, token))
	})
	x.later()
}

// look reads the lock that it holds.
func (x *lockClient) look() {
	key, id := x.held, x.session
	x.ask(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}}}, func(resp *wire.Response) {
		if x.session == id {
			x.w.checks.verify("locks", x.w.checks.locks.Read(key, resp.Answer.Value.(*catalog.DirEntry)))
		}
	})
}

// unlock gives the lock back. If that is not certain it may still come into force later, so the session is of no more
// use: it would lose the lock again after it got it.
func (x *lockClient) unlock() {
	key, id := x.held, x.session
	x.end(0)
	x.onLock(lin.Release, &catalog.KVWrite{Op: catalog.KVUnlock, Key: key, Session: id}, func(*catalog.Result) {
		if x.until > x.w.Now() {
			x.session, x.ending = id, ""
			x.lasts(x.until)
		}
	})
}

// end gives the session up. Others can get its lock after a delay.
func (x *lockClient) end(delay time.Duration) {
	if x.held != "" {
		x.w.checks.locks.Releasing(x.held, x.w.Now()+delay)
	}
	x.session, x.held, x.ending, x.since = "", "", x.session, x.w.Now()
}

// missed looks at the leader's state: a session that is gone holds nothing, and in the end all are gone.
func (x *lockClient) missed() string {
	entries, err := x.w.readLeader(&catalog.KVListQuery{Prefix: lockPrefix})
	if err != nil {
		return err.Error()
	}
	sessions, err := x.w.readLeader(&catalog.SessionsQuery{})
	if err != nil {
		return err.Error()
	}
	left := sessions.Value.([]*catalog.Session)
	x.w.checks.verify("locks", x.w.checks.locks.State(entries.Value.([]*catalog.DirEntry), left))
	if len(left) > 0 && x.over {
		return fmt.Sprintf("%d sessions are left that nobody renews", len(left))
	}
	return ""
}
