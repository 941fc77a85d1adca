package sim

import (
	"strconv"

	"concord/agent/wire"
	"concord/catalog"
)

// bulkWriter writes values of Options.Bulk bytes at the leader, one after the other.
type bulkWriter struct {
	loop
	key   string
	value []byte
	spare bool // see overloads
}

const bulkWriterCount = 4

var bulkWriters = workload{"bulk", makeBulkWriters}

// makeBulkWriters are the workload of the phase with faults. A run in liveness mode starts its own.
func makeBulkWriters(w *World) []actor {
	if w.Options.Liveness > 0 {
		return nil
	}
	return newBulkWriters(w)
}

func newBulkWriters(w *World) (all []actor) {
	if w.Options.Bulk == 0 {
		return nil
	}
	value := make([]byte, w.Options.Bulk)
	copy(value, "bulk.")
	for id := range bulkWriterCount {
		x := &bulkWriter{key: "bulk/" + strconv.Itoa(id), value: value, spare: id > 0}
		x.loop = w.newLoop("bulk", x.key, 100*ms, second, x.next)
		x.steady = w.Options.Liveness > 0
		all = append(all, x)
	}
	return all
}

func (x *bulkWriter) next() {
	leader := x.w.leader()
	if leader == nil || leader.state != hostUp || x.overloads(leader) {
		x.later()
		return
	}
	x.w.bulkBytes += len(x.value)
	leader.request(command(&catalog.KVWrite{Op: catalog.KVSet, Key: x.key, Value: x.value}), func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.w.cover("a large value written")
		}
		x.later()
	})
}

// overloads tells whether this writer pauses in liveness mode, because the only thin server leads. The load is sized
// to leave that server behind as a follower. As the leader it sends each value to all followers, beside heartbeats and
// gossip, and responses wait in the same queue. A forwarded write may be late twice, and so pass that queue four times.
// With a second writer, that can take longer than a probe waits. One still fills most of the link.
func (x *bulkWriter) overloads(leader *Host) bool {
	o := &x.w.Options
	return x.spare && o.Liveness > 0 && o.Network.Thin == 1 && x.w.net.IsThrottled(leader.index)
}

// writesBulk tells whether the run has bulk writers. Liveness mode has them beside any suite.
func (o Options) writesBulk() bool {
	return o.Bulk > 0 && (o.mainSuite().takes("bulk") || o.hasLivenessMode())
}
