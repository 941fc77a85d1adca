package raftstudy

// history has the operations on one key, and notices the first response that is not linearizable. A search for an order
// after each response would be too slow, and none is needed if each value is written once (Gibbons and Korach, "Testing
// Shared Memories", 1997). A value precedes another if one of its operations ended before one of the other's began. The
// history is linearizable unless two values precede each other.
type history struct {
	clock      int // counts the starts and ends of operations
	versions   map[string]*version
	ended      []*version  // those of the operations that have ended, without immediate repetitions
	operations []operation // the writes that have begun, and the reads that have ended
}

// operation is far smaller than a linearizability.Op, because a run may have millions.
type operation struct {
	request      uint64
	value        string
	start, end   int // end is 0 until a write has succeeded
	client, host int32
	read         bool
}

// version is a write, with the reads that have returned its value.
type version struct {
	write               int // in operations
	firstEnd, lastStart int
	place               int // in ended, as of firstEnd
	refused             bool
}

// initialValue is that of a key before its first write, as an explanation shows it.
const initialValue = `""`

func newHistory() *history {
	initial := &version{firstEnd: 1}
	return &history{clock: 1, versions: map[string]*version{initialValue: initial}, ended: []*version{initial}}
}

// tick returns the time of an operation's start or end.
func (h *history) tick() int {
	h.clock++
	return h.clock
}

// begin gives an operation its start.
func (h *history) begin(op *operation) {
	if op.start = h.tick(); !op.read {
		h.versions[op.value] = &version{write: len(h.operations), lastStart: op.start}
		h.operations = append(h.operations, *op)
	}
}

// refuse notes the promise that a write has no effect, and tells whether the history is still linearizable.
func (h *history) refuse(write operation) bool {
	v := h.versions[write.value]
	v.refused = true
	return v.firstEnd == 0
}

// end notes that an operation has written or read its value, and tells whether the history is still linearizable.
func (h *history) end(op operation) bool {
	v := h.versions[op.value]
	if op.end = h.tick(); op.read {
		h.operations = append(h.operations, op)
	} else {
		h.operations[v.write] = op
	}
	switch {
	case v == nil || v.refused:
		return false
	case v.firstEnd == 0:
		v.firstEnd, v.place = op.end, len(h.ended)
	}
	v.lastStart = max(v.lastStart, op.start)
	for _, other := range h.ended[v.place:] {
		if other != v && other.firstEnd < v.lastStart && v.firstEnd < other.lastStart {
			return false
		}
	}
	if h.ended[len(h.ended)-1] != v {
		h.ended = append(h.ended, v)
	}
	return true
}
