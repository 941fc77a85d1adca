package forward

import (
	"cmp"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/replica/receipts"
)

// The first agent dates a write with a position that was committed before any attempt can have been applied. A leader
// whose receipts reach back to that position knows whether the write is new. Any position that the agent has heard of
// is safe, so clocks only help to choose one that is recent enough.

// positionUsedFor is how long an agent uses a position. One that has passed two agents leaves half of the receipts'
// time for retries. None is better than an old one, because a write without a position can still get one after a loss.
const positionUsedFor = receipts.Retention / 4

// positions are the last ones that servers have told this agent.
type positions struct {
	heard map[string]heardPosition // by datacenter
	// primary is the datacenter to which servers have passed a write that was meant for another one.
	primary string
}

type heardPosition struct {
	wire.Position
	at time.Duration // by Elapsed
}

func (f *Forwarder) destination(c *Call) string { return cmp.Or(c.Req.Datacenter, f.Datacenter) }

func (f *Forwarder) learnPosition(c *Call, resp *wire.Response) {
	p := resp.Position
	if p.Index == 0 {
		return
	}
	f.positions.heard[p.Datacenter] = heardPosition{p, f.elapsed()}
	if c.Write.HasID() && p.Datacenter != f.destination(c) {
		f.positions.primary = p.Datacenter
	}
}

// positionIn returns the most recent position in a datacenter's log. Its index is 0 if there is no recent one.
func (f *Forwarder) positionIn(datacenter string, v View) wire.Position {
	home := f.isServer() && datacenter == f.Datacenter
	if home && v.Leads {
		return f.host.Server.Position()
	}
	p, known := f.positions.heard[datacenter]
	if home {
		fresh := f.host.Server.Fresh()
		if at := f.elapsed() - (f.now - fresh); fresh != 0 && at > p.at {
			p, known = heardPosition{f.host.Server.Position(), at}, true
		}
	}
	if !known || f.elapsed()-p.at > positionUsedFor {
		return wire.Position{Datacenter: datacenter}
	}
	return p.Position
}

// date gives a write of this agent its positions for the next attempt. Once an attempt may have been applied, they never
// change. A missing one may still be added, because the leader of that datacenter has refused the attempts without it.
func (f *Forwarder) date(c *Call, v View) {
	if c.relayed || !c.Write.HasID() {
		return
	}
	var after []wire.Position
	retried := f.Age(c) > 0
	if retried {
		after = slices.DeleteFunc(slices.Clone(c.Write.After), func(p wire.Position) bool { return p.Index == 0 })
	}
	c.Write.After = after
	for _, datacenter := range [...]string{f.destination(c), f.positions.primary} {
		if datacenter != "" && c.Write.In(datacenter).Datacenter == "" {
			p := f.positionIn(datacenter, v)
			p.Added = retried
			c.Write.After = append(c.Write.After, p)
		}
	}
}

// AskForPosition takes back a write that this leader cannot date. The refusal tells its first agent a position.
func (f *Forwarder) AskForPosition(c *Call) {
	if c.relayed {
		f.RefuseLate(c)
		return
	}
	f.holdBriefly(c)
}

// lacksPosition tells whether a refusal has a position that a relayed write needs. Only its first agent may add that.
func lacksPosition(c *Call, resp *wire.Response) bool {
	return len(c.Write.After) > 0 && resp.Position.Index != 0 && c.Write.In(resp.Position.Datacenter).Index == 0
}
