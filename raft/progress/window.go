package progress

// flight is a message with entries that is not acknowledged yet.
type flight struct {
	last  uint64 // index of its last entry
	bytes int
}

// window is a ring of the messages on the way, oldest first.
type window struct {
	limit int
	ring  []flight // allocated on first use; a nonvoter far behind needs none
	start int
	count int
	bytes int
}

func (w *window) len() int   { return w.count }
func (w *window) full() bool { return w.count >= w.limit }

func (w *window) add(f flight) {
	if w.ring == nil {
		w.ring = make([]flight, w.limit)
	}
	w.ring[(w.start+w.count)%w.limit] = f
	w.count++
	w.bytes += f.bytes
}

// ackTo forgets the messages that end at or below index: answers are cumulative.
func (w *window) ackTo(index uint64) {
	for w.count > 0 && w.ring[w.start].last <= index {
		w.bytes -= w.ring[w.start].bytes
		w.start = (w.start + 1) % w.limit
		w.count--
	}
}

func (w *window) reset() { w.start, w.count, w.bytes = 0, 0, 0 }
