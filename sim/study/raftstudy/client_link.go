package raftstudy

import (
	"time"

	"concord/sim/virtual"
)

// remoteClients tells whether the clients are on machines of their own. Their requests and responses then take time,
// and the bandwidth of their server. A client's own link has no limit.
func (s *setup) remoteClients() bool { return s.Load.ClientRoundTrip > 0 || s.clientRegions != nil }

// delay draws the time that a request travels, or its response.
func (l *clients) delay(r *request, response bool) time.Duration {
	half := l.c.Load.ClientRoundTrip / 2
	if r.site == nil {
		return half
	}
	there, back := l.c.ways(r.site.region, r.at.index)
	if response {
		return half + back.Draw(l.ways)
	}
	return half + there.Draw(l.ways)
}

// carry takes a request to its server, where it waits for the processor.
func (l *clients) carry(r *request, serve func()) {
	c, h, size := l.c, r.at, l.c.HeaderBytes
	if !r.read {
		size += c.Load.WriteBytes
	}
	l.messages, l.bytes = l.messages+1, l.bytes+size
	arrive := func() {
		if h.down || h.epoch != r.epoch {
			return
		}
		h.input(func() {
			c.drawing.serve(r)
			h.Charge(c.RequestCost + c.OfBytes(size))
			serve()
		})
		h.finishInput()
	}
	if !c.remoteClients() {
		arrive()
		return
	}
	c.After(l.delay(r, false), "request arrives", h.index, func() {
		c.passClientLink(virtual.Link{From: virtual.NoHost, To: h.index}, size, arrive)
	})
}

// reply takes a response with a value of so many bytes to its client. Then it calls arrived, unless that is nil.
func (h *host) reply(r *request, ok bool, valueBytes int, arrived func()) {
	c, size := h.c, valueBytes+h.c.HeaderBytes
	arrive := func() {
		c.clients.messages, c.clients.bytes = c.clients.messages+1, c.clients.bytes+size
		c.drawing.end(r, ok)
		if c.respond(r, ok); arrived != nil {
			arrived()
		}
	}
	h.Charge(c.OfBytes(size))
	if !c.remoteClients() {
		h.effect(0, arrive)
		return
	}
	h.effect(0, func() {
		c.passClientLink(virtual.Link{From: h.index, To: virtual.NoHost}, size, func() {
			c.After(c.clients.delay(r, true), "response", virtual.NoHost, arrive)
		})
	})
}

// passClientLink gives all clients of a server one connection, which takes turns with the connections to the other
// servers. It drops nothing, because each real client would have a queue of its own.
func (c *cluster) passClientLink(l virtual.Link, size int, passed func()) {
	if c.links == nil {
		passed()
		return
	}
	c.push(c.connection(lane{Link: l}), frame{size: size, passed: passed})
}
