package node

import (
	"reflect"
	"slices"
	"time"

	"concord/agent/wire"
)

// replyWaiters are clients that have the reply to a procedure, and wait until there is another one. So an agent can
// show the servers as they are, and need not ask again and again.
type replyWaiters struct {
	timer   // never: nobody waits
	s       *server
	waiting []*call
	looked  time.Duration // when the replies were compared last
	rested  time.Duration // from when the end of a wait may cause the next look
}

const (
	// lookPause is the least time between two looks for events.
	lookPause = 100 * time.Millisecond
	// pausePerWaiter replaces it for the end of a wait, because a look visits all waiters. So a few end on time.
	pausePerWaiter = 100 * time.Microsecond
	// lookInterval is the longest time. Without an event, only the ends of the logs change.
	lookInterval = 2 * time.Second
)

func newReplyWaiters(s *server) *replyWaiters { return &replyWaiters{timer: timer{never}, s: s} }

// answer ends a call with a reply, unless its client has that one already.
func (o *replyWaiters) answer(c *call, r *wire.Reply) {
	n := o.s.n
	r.Version = r.Digest()
	switch {
	case c.Req.Seen != r.Version:
		n.calls.Respond(c, &wire.Response{Reply: r})
	case c.Origin.Peer != "" && len(o.waiting) >= watchesPerRequest*n.cfg.MaxRequests:
		n.calls.Respond(c, busy())
	default:
		o.park(c)
	}
}

// park keeps a call until the next look, which comes at the latest when its wait ends.
func (o *replyWaiters) park(c *call) {
	o.waiting = append(o.waiting, c)
	o.by(min(o.s.n.now+lookInterval, max(c.BlockUntil, o.s.n.now, o.rested)))
}

// soon makes the server compare the replies, because something has happened.
func (o *replyWaiters) soon() {
	if len(o.waiting) > 0 {
		o.by(max(o.s.n.now, o.looked+lookPause))
	}
}

// tick answers the calls for which there is another reply, and those whose time is over.
func (o *replyWaiters) tick() {
	now, waiting := o.s.n.now, slices.DeleteFunc(o.waiting, (*call).Abandoned)
	o.looked, o.at, o.waiting = now, never, nil
	o.rested = now + min(lookPause, pausePerWaiter*time.Duration(len(waiting)))
	versions := map[reflect.Type]uint64{} // such procedures have no arguments
	for _, c := range waiting {
		p := procedureOf(c.Req)
		version, known := versions[p.arguments]
		if !known {
			version = p.reply(o.s).Digest()
			versions[p.arguments] = version
		}
		if c.Req.Seen == version && now < c.BlockUntil {
			o.park(c)
			continue
		}
		req := *c.Req
		req.Seen, c.Req = 0, &req
		p.do(o.s, c) // it asks for the permission again, which the client may have lost
	}
}

func (o *replyWaiters) lead(leadership) {}

// follow sends the calls that need the leader to the next one.
func (o *replyWaiters) follow() {
	waiting := o.waiting
	o.waiting = nil
	for _, c := range waiting {
		if procedureOf(c.Req).at != atLeader {
			o.waiting = append(o.waiting, c)
			continue
		}
		o.s.n.calls.Retry(c)
	}
}

// cancel forgets the call of a caller that is gone.
func (o *replyWaiters) cancel(token uint64) {
	o.waiting = slices.DeleteFunc(o.waiting, func(c *call) bool { return c.Origin.Token == token })
}
