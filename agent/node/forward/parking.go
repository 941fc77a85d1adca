package forward

import (
	"cmp"
	"maps"
	"time"

	"concord/agent/wire"
)

// On a slow link, a long command always arrives late. So the server that refuses it keeps it for a while, and the next
// attempt carries only the ID. That attempt is in time, and makes the server go on with the command.

const (
	// longCommand is the length from which a command is not sent twice without need.
	longCommand = 4 << 10
	// parkedFor and maxParked bound the time and the bytes of the commands that a server keeps.
	parkedFor = 10 * time.Second
	maxParked = 32 << 20
)

type parking struct {
	writes  map[parkingKey]parked
	bytes   int
	sweepAt time.Duration // when to remove those that have expired
}

// parkingKey includes the token, so that no client can have another one's command applied.
type parkingKey struct {
	id    wire.WriteID
	key   wire.Key
	token string
}

type parked struct {
	command    []byte
	datacenter string
	until      time.Duration
}

func newParking() parking { return parking{writes: map[parkingKey]parked{}, sweepAt: never} }

func keyOf(c *Call) parkingKey {
	k := parkingKey{id: c.Write.ID, token: c.Req.Token}
	if c.Write.Key != nil {
		k.key = *c.Write.Key
	}
	return k
}

// park keeps the command of a late call, unless a later hop has it. It returns wire.Response.Parked.
func (f *Forwarder) park(c *Call) string {
	p, k, size := &f.parking, keyOf(c), len(c.Req.Command)
	if c.retries.parkedIn != "" {
		return c.retries.parkedIn
	}
	if !c.Write.HasID() || size < longCommand || p.bytes+size > maxParked {
		return ""
	}
	p.bytes += size - len(p.writes[k].command)
	p.writes[k] = parked{c.Req.Command, c.Req.Datacenter, f.now + parkedFor}
	p.sweepAt = min(p.sweepAt, f.now+parkedFor)
	return cmp.Or(c.Req.Datacenter, f.Datacenter)
}

// unpark completes a request that has only the ID, if its command is here.
func (p *parking) unpark(c *Call) {
	k := keyOf(c)
	if w, ok := p.writes[k]; ok {
		delete(p.writes, k)
		p.bytes -= len(w.command)
		c.Req.Command, c.Req.Datacenter = w.command, w.datacenter
	}
}

func (p *parking) expire(now time.Duration) {
	if now < p.sweepAt {
		return
	}
	p.bytes, p.sweepAt = 0, never
	maps.DeleteFunc(p.writes, func(_ parkingKey, w parked) bool {
		if now < w.until {
			p.bytes, p.sweepAt = p.bytes+len(w.command), now+parkedFor
		}
		return now >= w.until
	})
}
