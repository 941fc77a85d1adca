package raftstudy

import "fmt"

// history checks that the responses of a protocol are linearizable, as they arrive. The lab's search cannot cope with
// hundreds of concurrent requests, and none is needed if each value is written once (Gibbons and Korach, "Testing Shared
// Memories", 1997). A value precedes another if one of its operations ended before one of the other's began. The
// history is linearizable unless two values precede each other.
type history struct {
	clock    int // counts the starts and ends of operations
	versions map[string]*version
	ended    []*version // those of the operations that have ended, without immediate repetitions
}

// version is a write, with the reads that have returned its value.
type version struct {
	value               string
	firstEnd, lastStart int
	place               int // in ended, as of firstEnd
	refused             bool
}

func newHistory() *history {
	initial := &version{firstEnd: 1}
	return &history{clock: 1, versions: map[string]*version{"": initial}, ended: []*version{initial}}
}

// tick returns the time of an operation's start or end.
func (h *history) tick() int {
	h.clock++
	return h.clock
}

// offer notes a write that has just begun.
func (h *history) offer(value string) {
	h.versions[value] = &version{value: value, lastStart: h.clock}
}

// refuse notes the promise that a write has no effect.
func (h *history) refuse(value string) error {
	v := h.versions[value]
	if v.refused = true; v.firstEnd > 0 {
		return fmt.Errorf("the write of %q was refused after a read had returned it", value)
	}
	return nil
}

// end notes that an operation has written or read a value.
func (h *history) end(start int, value string) error {
	v := h.versions[value]
	switch {
	case v == nil:
		return errUnwritten(value)
	case v.refused:
		return fmt.Errorf("a read returned %q, whose write was refused", value)
	case v.firstEnd == 0:
		v.firstEnd, v.place = h.tick(), len(h.ended)
	}
	v.lastStart = max(v.lastStart, start)
	for _, other := range h.ended[v.place:] {
		if other != v && other.firstEnd < v.lastStart && v.firstEnd < other.lastStart {
			return fmt.Errorf("a read returned %q, although %q had replaced it before the read began", value, other.value)
		}
	}
	if h.ended[len(h.ended)-1] != v {
		h.ended = append(h.ended, v)
	}
	return nil
}

func errUnwritten(value string) error {
	return fmt.Errorf("a read returned %.40q, which no client has written", value)
}
