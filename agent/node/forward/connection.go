package forward

import "concord/agent/wire"

// The transport replaces a stalled connection without a word. Reads or their responses may be stuck in the old one, of
// which probes then tell nothing. So a server names the connection of each probe.

// connection is the one that the blocking stale reads at a source have taken.
type connection struct {
	asked  bool
	number uint64 // the server's; 0: it has not told it yet
}

// askConnection sends a probe right behind the first such read, so that both take the same connection.
func (f *Forwarder) askConnection(c *Call) {
	if !blocksStale(c) || !f.waits(c) {
		return
	}
	s := f.sourceOf(c)
	if s.connection.asked {
		return
	}
	s.connection = connection{asked: true}
	f.askAge(s.addr, s.datacenter, []string{s.datacenter}, func(resp *wire.Response) {
		if resp.Reply != nil && s.connection.number == 0 {
			s.connection.number = resp.Reply.Conn
		}
	})
}

// followConnection repeats those reads if a later probe has taken another connection.
func (f *Forwarder) followConnection(s *source, number uint64) {
	if k := &s.connection; k.asked && k.number != number {
		k.number = number
		f.recallWaiting(s, blocksStale)
	}
}
