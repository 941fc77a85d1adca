package forward

// A retry can reach the leader while the first attempt still waits to be committed, and so has no receipt yet. The
// retry then waits until the first attempt has ended, and is routed again.

// run is the part of a call that concerns the leader while it works on the write.
type run struct {
	running    bool
	duplicates []*Call
}

// deduplicate keeps a leader from beginning with a write twice. It reports false if the write is new. A new leader
// cannot know that until it has the receipts of all earlier terms.
func (f *Forwarder) deduplicate(c *Call, v View) bool {
	switch first := f.running[c.Write.ID]; {
	case !v.CaughtUp:
		f.hold(c)
	case first != nil:
		first.run.duplicates = append(first.run.duplicates, c)
		f.enter(c, duplicate, c.Deadline)
	default:
		return f.host.Server.Replay(c)
	}
	return true
}

func (f *Forwarder) startRunning(c *Call, v View) {
	if c.Write.HasID() && v.CaughtUp {
		f.running[c.Write.ID], c.run.running = c, true
	}
}

func (f *Forwarder) stopRunning(c *Call) {
	if !c.run.running {
		return
	}
	if f.running[c.Write.ID] == c {
		delete(f.running, c.Write.ID)
	}
	for _, d := range c.run.duplicates {
		f.step(d, firstEnded, input{})
	}
	c.run = run{}
}

// onFirstEnded holds a duplicate until the next tick, so that the first attempt gets its response first.
func (f *Forwarder) onFirstEnded(c *Call, _ input) {
	c.state = held
	f.held.add(c)
	f.WakeSoon()
}

// Running reports whether a leader has found that a write is new, and has begun with it.
func (c *Call) Running() bool { return c.run.running }

// MayPropose reports whether a write is still known to be new. It is not if this server has stepped down since.
func (f *Forwarder) MayPropose(c *Call) bool { return !c.Write.HasID() || f.running[c.Write.ID] == c }

// OnStepDown notes that this server no longer leads. Another leader may now apply the writes that are running here.
func (f *Forwarder) OnStepDown() { clear(f.running) }
