package swim

import (
	"net/netip"
	"time"
)

const (
	// memberMisses is how many probes of one member in a row must be misses. poolMisses is how many probes of any members
	// in a row show that this member's own UDP is blocked. Packet loss rarely gets so far.
	memberMisses = 2
	poolMisses   = 3
	// warnAgain is how long datagrams must have worked before the next warning.
	warnAgain = time.Hour
)

// fallback detects a firewall that passes TCP and drops UDP. It counts misses: probes that were acknowledged only over
// a stream. The sender then copies datagrams onto a stream, until one of them is acknowledged.
type fallback struct {
	*env
	misses  map[netip.AddrPort]int // in a row, by target
	inARow  int                    // of all targets
	quietTo time.Duration          // no warning until then
}

// isolated reports whether this member exchanges datagrams with nobody.
func (f *fallback) isolated() bool {
	return f.inARow >= poolMisses || f.inARow > 0 && f.stats.PacketsReceived == 0
}

// needsStream reports whether datagrams to an address are known not to arrive.
func (f *fallback) needsStream(to netip.AddrPort) bool {
	return f.isolated() || f.misses[to] >= memberMisses
}

// count takes the acks from a probe that has ended. known is the number of known members.
func (f *fallback) count(p *probe, known int) {
	if p.target == nil {
		return
	}
	c := p.target.claim
	switch {
	case p.datagramAck:
		f.inARow = 0
		delete(f.misses, c.Addr)
	case p.streamAck && f.cfg.has(TCPFallback):
		if f.misses == nil || len(f.misses) > 2*known { // the rest are addresses that members had before
			f.misses = map[netip.AddrPort]int{}
		}
		f.misses[c.Addr]++
		f.inARow++
		f.stats.FallbackAcks++
		if f.needsStream(c.Addr) {
			if f.now >= f.quietTo {
				f.notice(Warn, c.Name, "%s responds over TCP but not over UDP; check firewalls and the network: port %d "+
					"must be open for both. Gossip falls back to TCP, which costs more. Other such members are not reported",
					c.Name, c.Addr.Port())
			}
			f.quietTo = f.now + warnAgain
		}
	}
	p.datagramAck, p.streamAck = false, false
}
