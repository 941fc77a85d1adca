package swim

import (
	"math/bits"
	"time"
)

// reprobe is what a probe tries beside SWIM's indirect pings: a ping over a stream, because a network may lose or block
// only datagrams, and repeats of the first ping.
type reprobe struct {
	digest                 bool // the first ping had one
	streamed, refused      bool // a stream was tried; the host refused it, and the target is suspected already
	datagramAck, streamAck bool // which acks came, also after the first

	repeats   int           // pings that are still to be sent
	repeatSeq uint64        // of all repeats, 0 if there are none
	pause     time.Duration // between two of them
}

// sent reports whether a ping of this probe had the sequence number.
func (p *probe) sent(seq uint64) bool { return seq == p.seq || seq == p.repeatSeq && seq != 0 }

// pingAgain pings the target over a stream, and spreads repeats over the rest of the period: one for each doubling of
// the pool, from 8 members on. Every member passes on each false suspicion and its refutation, so with a fixed share of
// failed probes its load would grow with the pool. Each repeat at least halves that share, up to 29 % of packet loss.
func (n *Node) pingAgain() {
	p, c := &n.probe, n.probe.target.claim
	if p.streamed = n.cfg.has(TCPPings); p.streamed {
		ping := n.ping(c.Name, p.seq)
		if p.digest {
			ping.Digest = n.sync.ownDigest()
		}
		n.net.sendStream(c.Addr, ping, n.net.buddyNotice(p.target))
	}
	if n.cfg.has(Repeats) && p.digest {
		n.sync.left = newsChecks // where packets are lost, gossip misses more members, and so do digests
	}
	if n.cfg.has(Repeats) && n.members.size() >= 8 {
		n.seq++
		p.repeats, p.repeatSeq = bits.Len(uint(n.members.size()/8)), n.seq
		if p.pause = (n.timers.At(timerProbe) - n.now) / time.Duration(p.repeats+1); p.pause > 0 {
			n.timers.Set(timerRepeat, n.now+p.pause)
		}
	}
}

// repeatPing pings the target again, unless it is suspect already: then there is no gossip to save, and it may be
// overloaded. The ping piggybacks no broadcasts, which would be lost on a dead member.
func (n *Node) repeatPing() {
	p := &n.probe
	if !p.active || p.repeats == 0 || p.target.claim.State != StateAlive {
		return
	}
	n.net.emit(Packet{Addr: p.target.claim.Addr, Message: n.ping(p.target.claim.Name, p.repeatSeq)})
	if p.repeats--; p.repeats > 0 {
		n.timers.Set(timerRepeat, n.now+p.pause)
	}
}
