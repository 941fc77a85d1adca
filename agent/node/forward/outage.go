package forward

import (
	"time"

	"concord/transport"
)

// Gossip takes long to find that the servers of another datacenter are gone. Until then, calls wait for HoldTimeout,
// which bridges a restart. That time counts from the start of the outage, so later calls fail at once.

// outage is the time in which a datacenter has refused connections, and has not responded on any path.
type outage struct{ first, last time.Duration }

// OnRefused follows OnPeerLost if nothing listens at the server's port.
func (f *Forwarder) OnRefused(server transport.Addr) {
	datacenter := f.host.Remote.DatacenterOf(server)
	if datacenter == "" || !f.host.Remote.Unreachable(datacenter) {
		return
	}
	o, known := f.outages[datacenter]
	if !known {
		o.first = f.now
	}
	o.last = f.now
	f.outages[datacenter] = o
}

// isDown reports whether a call for another datacenter should wait no longer. The call must have tried each server or a
// detour, and have seen a refusal: itself, or on the detour, because this server then only probes now and then. A write
// on a detour returns to its first server, which may know another one.
func (f *Forwarder) isDown(c *Call) bool {
	datacenter := c.Req.Datacenter
	o, known := f.outages[datacenter]
	tried := c.retries.remote >= f.host.Remote.Count(datacenter) || c.retries.giveUpAt != 0
	return known && tried && (o.last >= c.times.asked || c.retries.pathless) && f.now >= o.first+f.HoldTimeout &&
		f.host.Remote.Unreachable(datacenter) && !(c.Req.Once() && f.fromServer(c))
}
