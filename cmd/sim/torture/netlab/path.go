package netlab

import "time"

// path carries the packets from one host to another, in order.
type path struct {
	bytes    int
	inFlight chan delayed
}

// maxInFlight bounds the delayed packets of a path: 24 MB, several times the largest window of Linux's TCP.
const maxInFlight = 16384

type delayed struct {
	data []byte
	due  time.Time
}

// deliver hands each delayed packet to the host when it is due.
func (p *path) deliver(to *Host) {
	for {
		select {
		case packet := <-p.inFlight:
			time.Sleep(time.Until(packet.due))
			to.tun.Write(packet.data) // an error loses the packet
		case <-to.network.closed:
			return
		}
	}
}

// bucket is a token bucket with a queue, like `tc qdisc add tbf burst 32k latency 50ms`.
type bucket struct {
	bytesPerSecond float64
	paidUntil      time.Time
}

const (
	burst        = 32 << 10
	queueLatency = 50 * time.Millisecond
)

// admit returns how long a packet waits in the queue, or false if the queue is full.
func (b *bucket) admit(now time.Time, size int) (time.Duration, bool) {
	if b.bytesPerSecond == 0 {
		return 0, true
	}
	cost := func(bytes int) time.Duration { return time.Duration(float64(bytes) / b.bytesPerSecond * 1e9) }
	wait := max(b.paidUntil.Sub(now), -cost(burst)) + cost(size)
	if wait > queueLatency+cost(burst) {
		return 0, false
	}
	b.paidUntil = now.Add(wait)
	return max(wait, 0), true
}
