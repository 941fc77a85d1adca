package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/api/admission"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

const (
	// firstFlooder is the number of the first flood's client, above those of all others.
	firstFlooder = 2000
	// floodKeys is how many keys a flood overwrites.
	floodKeys = 4
)

// flooder makes the writes of a Flood.
type flooder struct {
	Flood
	*overload
	id      int
	rng     *prng.Rand
	host    *Host
	count   int
	open    int           // writes without a response
	served  time.Duration // when a write last succeeded, or none was open
	failure string        // of the last write that failed
}

// hostsFromLeader lists the leader, the followers and the client agents, in the order of Flood.Host.
func (w *World) hostsFromLeader(leader *Host) []*Host {
	others := slices.DeleteFunc(slices.Clone(w.hosts), func(h *Host) bool { return h == leader })
	return append([]*Host{leader}, others...)
}

func (x *flooder) begin() {
	x.served = x.w.Now()
	for range x.Writers {
		x.writeInTurn()
	}
	if x.Every > 0 {
		x.writeOnTime()
	}
}

// writeInTurn is a closed loop: the next write follows the response. After a failure it pauses, as Retry-After asks.
func (x *flooder) writeInTurn() {
	if !x.floods() {
		return
	}
	x.write(func(ok bool) {
		pause := x.rng.Duration(0, ms)
		if !ok {
			pause = x.rng.Duration(second/2, 3*second/2)
		}
		x.w.After(pause, "flood", -1, x.writeInTurn)
	})
}

// writeOnTime is an open loop: the next write comes whatever has become of the others.
func (x *flooder) writeOnTime() {
	if x.floods() {
		x.write(func(bool) {})
		x.w.After(x.rng.Duration(x.Every/2, x.Every*3/2), "flood", -1, x.writeOnTime)
	}
}

// write waits for admission at its agent. A client that still waits when the flood ends gives up.
func (x *flooder) write(then func(ok bool)) {
	var from wire.Origin
	if x.id > 0 { // the first flood is one caller with the ordinary clients of its agent, whose writes then queue too
		from.Address = fmt.Sprintf("2001:db8::%x", x.id)
	}
	x.open++
	x.admit(x.host, from, x.Bytes, func() *wire.Request { return x.nextWrite(from) }, func(resp *wire.Response) {
		x.open--
		if resp.Code == wire.OK {
			x.w.cover("flood: a write succeeded")
			x.w.stats.Writes++
			x.served = x.w.Now()
			x.goodput += x.w.Options.writeCost(x.Bytes)
		} else if resp != admission.Canceled {
			x.w.cover("flood: a write failed: " + kindOfLine(resp.Err))
			x.failure = resp.Err
		}
		then(resp.Code == wire.OK)
	})
}

// nextWrite returns nil if the client has given up.
func (x *flooder) nextWrite(from wire.Origin) *wire.Request {
	if x.host.state != hostUp || !x.floods() {
		return nil
	}
	x.count++
	value := fmt.Appendf(make([]byte, 0, x.Bytes), "%d.%d", firstFlooder+x.id, x.count)
	req := command(&catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprintf("flood/%d/%d", x.id, x.count%floodKeys),
		Value: value[:max(len(value), x.Bytes)]})
	req.Origin = from
	return req
}
