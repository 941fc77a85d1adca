package forward

import (
	"concord/agent/wire"
	"concord/transport"
)

// sendToDatacenter forwards a call to a server of another datacenter. It refuses a call that came from another
// datacenter, whose sender is mistaken about this one. Only a command on its way to the primary gets one more hop, and
// so does a detour.
func (f *Forwarder) sendToDatacenter(c *Call) {
	c.needs = c.Req.Level()
	target, hops := f.host.Remote.Pick(f.now, c.Req.Datacenter, f.host.Server.Distance, f.ableFor(c)), c.Req.Hops
	if target == "" || hops > maxHops || hops == maxHops && c.Home != HomePrimary && !f.fromServer(c) || f.isDown(c) {
		f.respond(c, noPath())
		return
	}
	if f.refuseUnreadable(c, target) {
		return
	}
	f.watchSilence(c)
	f.send(c, f.nextHop(c, target))
}

// nextHop is the target itself, unless this server reaches no server of its datacenter. The call then takes a detour
// through another server of this one. So a secondary replicates as long as one of its servers reaches the primary.
func (f *Forwarder) nextHop(c *Call, target transport.Addr) transport.Addr {
	local, datacenter := f.host.Local, c.Req.Datacenter
	if local.Len() < 2 {
		return target
	}
	if f.host.Remote.Unreachable(datacenter) && c.Req.Hops < maxHops && !f.fromServer(c) {
		local.Pick(f.now) // it may shuffle the list, which must happen before this server is moved to its end
		local.Failed(f.Addr)
		able := f.ableFor(c)
		if via := local.PickAmong(f.now, able); able(via) {
			target = via
		}
	}
	for _, server := range f.host.Remote.Probes(f.now, datacenter) {
		if server != target { // a probe that breaks the connection would leave the outcome of a write unknown
			f.Probe(server, datacenter, func(*wire.Response) {})
		}
	}
	return target
}

// isDetour reports whether this server sends a request for another datacenter to a server of its own.
func (f *Forwarder) isDetour(to transport.Addr, req *wire.Request) bool {
	return f.crosses(req) && f.host.Local.Has(to)
}

// sendToNextRemote tries the next server of another datacenter, after one did not take a call. Once all have had their
// turn, it pauses first.
func (f *Forwarder) sendToNextRemote(c *Call) {
	f.host.Server.Resync(c.Req.Datacenter, c.attempt.target)
	if c.retries.remote++; c.retries.remote%(f.host.Remote.Count(c.Req.Datacenter)+1) == 0 {
		f.Retry(c)
		return
	}
	f.route(c)
}
