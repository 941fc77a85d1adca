package node

import (
	"cmp"
	"maps"
	"time"

	"concord/wire"
)

// On a slow link a long command is always late. So the server that refuses it keeps it for a while, and the next
// attempt has the ID alone. Only such an attempt, which is in time, makes the server go on.

const (
	// longWrite is the length from which a command is not sent twice without need.
	longWrite = 4 << 10
	// parkedFor and maxParked bound the time and the bytes of the commands that a server keeps.
	parkedFor = 10 * time.Second
	maxParked = 32 << 20
)

type parking struct {
	writes map[parkedAs]parked
	bytes  int
	sweep  time.Duration // when to remove those that have expired
}

type parkedAs struct {
	id    wire.WriteID
	key   wire.Key
	token string
}

type parked struct {
	command    []byte
	datacenter string
	until      time.Duration
}

func parkingOf(c *call) parkedAs {
	as := parkedAs{id: c.write.ID, token: c.req.Token}
	if c.write.Key != nil {
		as.key = *c.write.Key
	}
	return as
}

// park keeps the command of a late call, unless a later hop has it. It returns wire.Response.Parked.
func (n *Node) park(c *call) string {
	p, as, size := &n.calls.parking, parkingOf(c), len(c.req.Command)
	if c.parkedIn != "" {
		return c.parkedIn
	}
	if !c.write.HasID() || size < longWrite || p.bytes+size > maxParked {
		return ""
	}
	p.bytes += size - len(p.writes[as].command)
	p.writes[as] = parked{c.req.Command, c.req.Datacenter, n.now + parkedFor}
	p.sweep = min(p.sweep, n.now+parkedFor)
	return cmp.Or(c.req.Datacenter, n.cfg.Datacenter)
}

// unpark completes a request that has the ID alone, if its command is here.
func (p *parking) unpark(c *call) {
	as := parkingOf(c)
	if w, ok := p.writes[as]; ok {
		delete(p.writes, as)
		p.bytes -= len(w.command)
		c.req.Command, c.req.Datacenter = w.command, w.datacenter
	}
}

func (p *parking) expire(now time.Duration) {
	if now < p.sweep {
		return
	}
	p.bytes, p.sweep = 0, never
	maps.DeleteFunc(p.writes, func(_ parkedAs, w parked) bool {
		if now < w.until {
			p.bytes, p.sweep = p.bytes+len(w.command), now+parkedFor
		}
		return now >= w.until
	})
}
