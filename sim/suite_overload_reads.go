package sim

import (
	"time"

	"concord/agent/node"
	"concord/agent/node/readers"
	"concord/agent/wire"
	"concord/catalog"
)

// Two floods of reads keep the leader's workers busy. Behind either of them, a bystander would wait too long.
const (
	readFloodAddress = "192.0.2.98"
	// longList is how long a list of the flood keeps a worker. No order of a queue would help a lookup behind it.
	longList = 2 * maxBystanderWait
	// largeLookup is the same for a cached result that only takes long to encode, and so shares the workers of lookups.
	largeLookup = maxBystanderWait / 5
)

// floodWithReads starts both floods at a host.
func (o *overload) floodWithReads(h *Host) {
	for range readers.DefaultWorkers + 1 {
		o.readInTurn(h, &catalog.KVKeysQuery{Prefix: "flood/"})
	}
	for range readers.DefaultWorkers * int(longList/largeLookup) {
		o.readInTurn(h, &catalog.ServicesQuery{})
	}
}

func (o *overload) readInTurn(h *Host, q catalog.Query) {
	if h.state != hostUp || !o.floods() {
		return
	}
	req := o.readAtLeader(q)
	req.Origin.Address = readFloodAddress
	h.request(req, func(*wire.Response) { o.w.After(100*ms, "flood", -1, func() { o.readInTurn(h, q) }) })
}

// readAtLeader makes floods and bystanders meet at one server.
func (o *overload) readAtLeader(q catalog.Query) *wire.Request {
	return &wire.Request{At: string(o.leader.rpc), Read: &wire.Read{Query: q, Consistency: wire.Stale}}
}

// floodCost is the time that a read takes because it belongs to a flood.
func floodCost(t *node.ReadTask) time.Duration {
	switch {
	case t.For.Address != readFloodAddress:
		return 0
	case catalog.EffortOf(t.Query) == catalog.Heavy:
		return longList
	}
	return largeLookup
}
