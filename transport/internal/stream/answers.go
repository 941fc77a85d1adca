package stream

import (
	"encoding/binary"

	"concord/transport"
)

// Responses go back over the connection of their requests. Many calls share that connection, so a long queue does not
// close it. Either the sender bounds its responses (Respond), or MaxHeld does.

// answerOverhead is the memory of a queued response besides its payload, so that MaxHeld also bounds their number.
const answerOverhead = 128

// answer is a response that waits for its turn.
type answer struct {
	payload []byte
	done    func(open bool) // see Respond
	// Only for a response in parts.
	number  uint32
	written int
}

// held is what the response counts toward MaxHeld.
func (a *answer) held() int {
	if a.done != nil {
		return 0
	}
	return len(a.payload) + answerOverhead
}

// Respond queues a response. tcp.Transport.Respond explains it.
func (t *Transport) Respond(e transport.Envelope, done func(open bool)) {
	t.mu.Lock()
	c := t.inbound[e.Conn]
	t.mu.Unlock()
	if c == nil {
		t.count.dropped.Add(1)
		notify(done, false)
		return
	}
	limit, inParts := t.cfg.MaxFrame, c.parts && len(e.Payload) > partSize
	if inParts {
		limit = maxAnswer
	}
	if len(e.Payload) > limit {
		t.tooLarge(e)
		notify(done, true)
		return
	}
	a := answer{payload: e.Payload, done: done}
	c.waiting.Add(int64(len(a.payload)))
	t.hold(c, a.held())
	if !c.answers.add(a, e.Lane, inParts) {
		t.count.dropped.Add(1)
		t.release(c, false, a)
		return
	}
	c.writer.Do(func() { t.run(func() { t.writeAnswers(c) }) })
}

func notify(done func(open bool), open bool) {
	if done != nil {
		done(open)
	}
}

// release frees responses that are written, or whose connection has ended.
func (t *Transport) release(c *conn, open bool, all ...answer) {
	for i := range all {
		a := &all[i]
		c.waiting.Add(-int64(len(a.payload)))
		t.hold(c, -a.held())
		notify(a.done, open)
	}
}

// Waiting is how many bytes of answers wait for the side that opened a connection.
func (t *Transport) Waiting(conn uint64) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.inbound[conn]; c != nil {
		return int(c.waiting.Load())
	}
	return 0
}

func (t *Transport) writeAnswers(c *conn) {
	for {
		select {
		case <-c.ended:
			return
		case <-c.answers.more:
		}
		whole, large := c.answers.take()
		err := t.writeWhole(c, whole)
		if large != nil {
			if err == nil {
				err = t.writePart(c, large)
			}
			if ended := large.written == len(large.payload); ended || err != nil || !c.answers.putBack(large) {
				t.release(c, ended, *large)
			}
		}
		if err == nil && c.asks.Swap(false) {
			err = writeAll(c, binary.BigEndian.AppendUint32(nil, renewal), t.cfg.WriteTimeout)
		}
		if err != nil {
			if timedOut(err) {
				t.warnUnread(c)
			}
			c.Close()
			return
		}
	}
}

func (t *Transport) writeWhole(c *conn, all []answer) error {
	if len(all) == 0 {
		return nil
	}
	frames := make([][]byte, len(all))
	for i := range all {
		frames[i] = all[i].payload
	}
	err := t.write(c, frames)
	if err == nil {
		c.since.Store(t.now())
	}
	t.release(c, err == nil, all...)
	return err
}

// warnUnread logs once for a connection. The system reports its own timeout either to the reader or to the writer.
func (t *Transport) warnUnread(c *conn) {
	if !c.unread.Swap(true) {
		t.log.Warn("transport: closed a connection whose peer has stopped reading", "from", c.RemoteAddr().String())
	}
}
