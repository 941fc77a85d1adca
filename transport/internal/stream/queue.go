package stream

import "sync"

// queue holds the messages that wait to be written, within bounds. One goroutine takes from it.
type queue struct {
	maxLen, maxBytes int
	more             chan struct{} // holds a token when there is something to do

	mu           sync.Mutex
	frames       [][]byte
	spare        [][]byte
	count, bytes int  // waiting and being written
	full         bool // the last payload found no room
	untold       bool // others before it found none either
	closed       bool
}

// The outcome of queueing a payload.
const (
	queued    = iota
	noRoom    // and there was some before
	stillNone // as for the one before
	closed    // nothing is taken out any more
)

func newQueue(cfg *Config) queue {
	return queue{maxLen: cfg.QueueLen, maxBytes: cfg.QueueBytes, more: make(chan struct{}, 1)}
}

func (q *queue) add(payload []byte) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch was := q.full; {
	case q.closed:
		return closed
	case q.count >= q.maxLen || q.bytes+len(payload) > q.maxBytes:
		q.full = true
		if was {
			q.untold = true
			return stillNone
		}
		return noRoom
	}
	q.frames = append(q.frames, payload)
	q.count++
	q.bytes += len(payload)
	q.full = false
	q.signal()
	return queued
}

func (q *queue) signal() {
	select {
	case q.more <- struct{}{}:
	default:
	}
}

// take returns everything that waits. Call done with it.
func (q *queue) take() [][]byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	frames := q.frames
	q.frames, q.spare = q.spare, nil
	return frames
}

// done makes room for what was taken. It reports whether add has returned stillNone since the last call.
func (q *queue) done(frames [][]byte) (untold bool) {
	size := payloadBytes(frames)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count -= len(frames)
	q.bytes -= size
	clear(frames)
	if cap(frames) <= 1024 { // do not keep the memory of a burst
		q.spare = frames[:0]
	}
	untold, q.untold = q.untold, false
	return untold
}

func payloadBytes(frames [][]byte) (n int) {
	for _, f := range frames {
		n += len(f)
	}
	return n
}

// empty tells whether nothing waits, and nothing is being written.
func (q *queue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count == 0
}

// closeEmpty closes the queue if nothing waits, and tells whether it did.
func (q *queue) closeEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = q.closed || q.count == 0
	return q.closed
}

// close refuses further payloads, and returns those that waited.
func (q *queue) close() [][]byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	frames := q.frames
	q.frames = nil
	return frames
}
