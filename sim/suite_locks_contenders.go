package sim

import (
	"fmt"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// contender competes for a lock that a restore may take away while its session lives on. So, unlike a lockClient, it
// acquires the key again and again, and acts as the holder only for one lock-delay after it last asked.
type contender struct {
	loop
	id, count int
	key       string
	session   *catalog.Session // nil: it has none
	renewed   time.Duration    // when it last asked for the session, or for a renewal, with success
	leads     time.Duration    // until when nobody else may get the key
}

func contenders(w *World) (all []actor) {
	for id := range 5 { // the last one has a key to itself, and so often holds it in both states of a restore
		x := &contender{id: id, key: lockPrefix + strconv.Itoa(id/2)}
		x.loop = w.newLoop("contender", "contender-"+strconv.Itoa(id), 10*ms, 500*ms, x.next)
		all = append(all, x)
	}
	return all
}

func (x *contender) next() {
	switch draw := x.rng.IntN(40); {
	case x.session == nil:
		x.begin()
	case x.w.Now() > x.renewed+sessionTTL/2:
		x.renew()
	case draw == 0: // it crashes, and leaves the session to its TTL
		x.session = nil
		x.later()
	case draw == 1:
		x.ask(command(&catalog.DestroySession{ID: x.session.ID}), func(*wire.Response) { x.session = nil })
	case draw < 12:
		x.release()
	default:
		x.acquire()
	}
}

// ask gives the session up after a failure, because a release that is applied late would free the next lock.
func (x *contender) ask(req *wire.Request, done func(*wire.Response)) {
	asked := x.w.Now()
	x.w.askAny(x.rng, req, func(resp *wire.Response) {
		if resp.Code == wire.OK && !x.w.rebuiltSince(asked) {
			done(resp)
		} else {
			x.session = nil
		}
		x.later()
	})
}

func (x *contender) begin() {
	x.count++
	s := catalog.Session{ID: fmt.Sprintf("%08d-0000-4000-8000-%012d", x.id, x.count), Node: sessionNode,
		TTL: sessionTTL.String(), LockDelay: pick(x.rng, 0, 300*ms, second, 2*second),
		Behavior: pick(x.rng, catalog.BehaviorRelease, catalog.BehaviorRelease, catalog.BehaviorDelete)}
	x.w.askAny(x.rng, command(&catalog.Register{Node: sessionNode, Address: "192.0.2.2"}), func(*wire.Response) {
		x.renewed, x.leads = x.w.Now(), 0
		x.ask(command(&catalog.CreateSession{Session: s}), func(resp *wire.Response) {
			if resp.Result.OK {
				x.session = &s
			}
		})
	})
}

func (x *contender) renew() {
	asked, id := x.w.Now(), x.session.ID
	x.w.checks.renewals[id]++
	x.ask(&wire.Request{Procedure: &wire.RenewSession{ID: id}}, func(resp *wire.Response) {
		switch left := x.renewed + sessionLasts - x.w.Now(); {
		case len(resp.Answer.Value.([]*catalog.Session)) > 0:
			x.renewed = asked
		case left > 0 && !x.w.replacedSince(x.renewed):
			x.w.fail("locks", "session %s ended %v before its time", id, left)
		default:
			x.session = nil
		}
	})
}

func (x *contender) acquire() {
	id, until := x.session.ID, x.w.Now()+x.session.LockDelay
	req := command(pick[catalog.Command](x.rng, &catalog.KVWrite{Op: catalog.KVLock, Key: x.key, Session: id},
		&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnLock, KV: &catalog.DirEntry{Key: x.key, Session: id}}}}))
	x.ask(req, func(resp *wire.Response) {
		if !resp.Result.OK || x.w.Now() >= until {
			return
		}
		token := resp.Result.LockIndex
		if txn := resp.Result.Txn; txn != nil {
			token = txn.Results[0].KV.LockIndex
		}
		x.stepDown()
		x.w.cover("lock acquired")
		x.w.checks.verify("locks", x.w.checks.locks.Acquired(x.key, id, token, x.w.Now()))
		x.w.checks.locks.Releasing(x.key, until)
		x.leads = until
	})
}

func (x *contender) release() {
	x.stepDown()
	x.ask(command(&catalog.KVWrite{Op: catalog.KVUnlock, Key: x.key, Session: x.session.ID}), func(*wire.Response) {})
}

// stepDown ends the time in which nobody else may get the key.
func (x *contender) stepDown() {
	if x.w.Now() < x.leads {
		x.w.checks.locks.Releasing(x.key, 0)
	}
	x.leads = 0
}
