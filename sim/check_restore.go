package sim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/node/machine"
	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
	lin "concord/linearizability"
	"concord/raft"
)

// past is what operators did to the whole state of a datacenter. It splits the history into epochs, each of which must
// be linearizable by itself. The simulator finds them in the log, and does not trust catalog.Epoch.
type past struct {
	archives []*machinetest.Archive
	results  [][]archived // what restorableResults returned as each archive was saved
	restores []*restore
	clusters []formerCluster // that a rebuild has replaced
	epochs   []epoch         // that restores began in the present cluster
	kept     []string        // records of those clusters that the secondary datacenter must keep
}

// restore is an operator's attempt to restore an archive.
type restore struct {
	id           string
	archive      *machinetest.Archive
	over         bool
	acknowledged time.Duration // 0: never
}

// epoch is the part of a cluster's log from a restore on. The first one of a cluster has no restore.
type epoch struct {
	*restore
	entry, index uint64 // of the last step, in the log and in the catalog
}

// formerCluster is what the history needs of a cluster.
type formerCluster struct {
	until  time.Duration
	epochs []epoch
	placed map[string]uint64
}

// saved adds an archive to the history as a stale read, so it must be a state that once was.
func (w *World) saved(a *machinetest.Archive, from *machine.Machine) {
	results, err := restorableResults(from)
	w.checks.verify("storage", err)
	w.past.archives, w.past.results = append(w.past.archives, a), append(w.past.results, results)
	w.stale = append(w.stale, lin.Op{Kind: lin.List, Got: valuesIn(a), Index: a.Index, Call: w.Now(), Return: w.Now(),
		Outcome: lin.Done})
}

// valuesIn are the keys and instances in an archive that the history is about.
func valuesIn(a *machinetest.Archive) map[string]string {
	values := map[string]string{}
	for _, record := range a.Records {
		switch r := record.(type) {
		case *catalog.DirEntry:
			if strings.HasPrefix(r.Key, "k") {
				values[r.Key] = string(r.Value)
			}
		case *catalog.Instance:
			if strings.HasPrefix(r.ID, service) {
				values[r.ID] = r.Meta["value"]
			}
		}
	}
	return values
}

// rebuilt forgets what the checkers know of the cluster.
func (w *World) rebuilt() {
	w.past.clusters = append(w.past.clusters, formerCluster{w.Now(), w.past.epochs, w.checks.placed})
	w.past.epochs = nil
	w.checks = newCheckers(w)
}

// rebuiltSince tells whether a request of that time may have been answered by another cluster than the present one.
func (w *World) rebuiltSince(at time.Duration) bool {
	return len(w.past.clusters) > 0 && at <= w.past.clusters[len(w.past.clusters)-1].until
}

// replacedSince tells whether a restore or a rebuild may have undone a request of that time.
func (w *World) replacedSince(at time.Duration) bool {
	return w.rebuiltSince(at) || at <= w.checks.holders.LastRestore
}

// applied notes the entry that completes a restore. Later copies of that step change nothing.
func (p *past) applied(e *raft.Entry, r *catalog.Result) {
	_, data := wire.CutOrigin(e.Data)
	if !r.OK || !wire.IsRestore(data) {
		return
	}
	step, _ := wire.DecodeRestore(data)
	x := p.restoreOf(data)
	if step.Step == wire.RestoreEnd && !slices.ContainsFunc(p.epochs, func(e epoch) bool { return e.restore == x }) {
		p.epochs = append(p.epochs, epoch{x, e.Index, r.Index})
	}
}

// restoreOf finds the restore that a command is a step of.
func (p *past) restoreOf(command []byte) *restore {
	step, _ := wire.DecodeRestore(command)
	return p.restores[slices.IndexFunc(p.restores, func(x *restore) bool { return x.id == step.ID })]
}

// entry is the index in the log that belongs to one of the catalog.
func (p *past) entry(index uint64) uint64 {
	for _, e := range slices.Backward(p.epochs) {
		if index >= e.index {
			return index - e.index + e.entry
		}
	}
	return index
}

// index is the catalog's index of the entry that wrote a value; 0: there is none.
func (c *formerCluster) index(value string) uint64 {
	entry := c.placed[value]
	for _, e := range slices.Backward(c.epochs) {
		if entry >= e.entry {
			return entry - e.entry + e.index
		}
	}
	return entry
}

// checkEpochs checks the history of each epoch of each cluster.
func (w *World) checkEpochs() {
	from := time.Duration(0)
	for _, c := range append(w.past.clusters, formerCluster{never, w.past.epochs, w.checks.placed}) {
		ops, stale := c.own(w.history.Ops(), from), c.own(w.stale, from)
		until, replaced := ^uint64(0), never // the index and the time at which the next epoch had begun
		for _, e := range slices.Backward(append([]epoch{{restore: &restore{archive: &machinetest.Archive{}}}}, c.epochs...)) {
			outside := func(op lin.Op) bool { return op.Index < e.index || op.Index >= until }
			part := slices.DeleteFunc(slices.Clone(ops), outside)
			if i := slices.IndexFunc(part, func(op lin.Op) bool { return op.Call > replaced }); i >= 0 {
				w.fail("linearizability", "%v of %s at %v was served from the state that a restore had replaced by %v",
					part[i].Kind, part[i].Key, part[i].Call, replaced)
			}
			w.checkOps(e.history(part), slices.DeleteFunc(slices.Clone(stale), outside), c.index)
			for _, op := range part {
				replaced = min(replaced, op.Return)
			}
			if until = e.index; e.acknowledged != 0 && e.acknowledged < c.until {
				replaced = min(replaced, e.acknowledged)
			}
		}
		from = c.until
	}
}

// own are the operations of a cluster that began at a time, each with its index. If one was under way during a rebuild,
// only the log tells which cluster got it.
func (c *formerCluster) own(all []lin.Op, from time.Duration) (ops []lin.Op) {
	for _, op := range all {
		if op.Outcome != lin.Done || op.Call <= from || op.Return >= c.until {
			if op.Outcome, op.Index = lin.Unknown, c.index(op.Value); op.Kind.Reads() || op.Index == 0 {
				continue
			}
			op.Return = never
		}
		ops = append(ops, op)
	}
	return ops
}

// history lets operations begin with the values of the archive.
func (e *epoch) history(ops []lin.Op) []lin.Op {
	h, values := &lin.History{}, valuesIn(e.archive)
	for i, key := range slices.Sorted(maps.Keys(values)) {
		h.Add(lin.Op{Kind: lin.Put, Key: key, Value: values[key], Index: uint64(i + 1), Outcome: lin.Done,
			Call: time.Duration(2 * i), Return: time.Duration(2*i + 1)})
	}
	for _, op := range ops {
		h.Add(op)
	}
	return h.Ops()
}
