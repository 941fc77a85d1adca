package sim

import (
	"slices"

	"concord/agent/node"
	"concord/transport"
)

// inboxLimit is that of agent/node/runner.
const inboxLimit = 16384

// unread is what waits in a connection, because its reader waits for room in a mailbox. So a probe cannot overtake the
// writes of its own agent. Only a crowd fills a mailbox.
type unread struct {
	from   transport.Addr
	conn   uint64
	inputs []unreadInput
}

type unreadInput struct {
	priority node.Priority
	f        func()
}

// read takes a message from a connection.
func (l *eventLoop) read(e *transport.Envelope, f func()) {
	in := unreadInput{node.PriorityOf(e), f}
	switch i := slices.IndexFunc(l.unread, func(u *unread) bool { return u.from == e.From && u.conn == e.Conn }); {
	case i >= 0:
		l.unread[i].inputs = append(l.unread[i].inputs, in)
	case l.isFull(in.priority):
		l.h.w.cover("fleet: a connection waits for a full mailbox")
		l.unread = append(l.unread, &unread{e.From, e.Conn, []unreadInput{in}})
	default:
		l.put(in.priority, 0, f)
	}
}

func (l *eventLoop) isFull(p node.Priority) bool {
	return len(l.mailboxes[p])-l.taken[p] >= l.h.crowd.share(inboxLimit)
}

// readOn lets the waiting readers go on in turn. One that has filled a mailbox again goes behind the others.
func (l *eventLoop) readOn() {
	var still, again []*unread
	for _, u := range l.unread {
		had := len(u.inputs)
		for ; len(u.inputs) > 0 && !l.isFull(u.inputs[0].priority); u.inputs = u.inputs[1:] {
			l.put(u.inputs[0].priority, 0, u.inputs[0].f)
		}
		if len(u.inputs) == had {
			still = append(still, u)
		} else if len(u.inputs) > 0 {
			again = append(again, u)
		}
	}
	l.unread = append(still, again...)
}
