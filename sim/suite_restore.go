package sim

import (
	"fmt"

	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// restoreSuite tests restores of archives, and a primary datacenter that is rebuilt.
//
// Promise: a restore brings back exactly the saved state, clients see a linearizable history between two restores, and a
// secondary datacenter follows the primary.
//
// Workloads: only the actors whose checks know that a restore undoes acknowledged writes.
//
// Faults:
//   - save: an operator takes an archive from any server.
//   - restore: an operator restores any archive of that datacenter.
//   - rebuild: all agents of the primary lose their data, and come back as a new cluster.
//
// Checks: they belong to the engine, because other suites have restores too. The history is split at each restore in
// the log. Each part must be linearizable from the values in its archive, and the parts must not overlap in real time
// (check_restore.go). "restore" compares the restored state with the saved state (check_archive.go), and "replicas" the
// two datacenters (actor_replicas.go).
var restoreSuite = &suite{
	key: "restores",
	workloads: []workload{clients, watchers, {make: entryWriters}, {make: replicaCheckers}, pastUsers,
		{make: useRecorders}, listUsers},
	faults:      restoreFaultKinds,
	lendsFaults: true,
	common:      commonChecks{undoesWrites: true},
}

// restoreFaultKinds replace the whole state of a datacenter.
var restoreFaultKinds = []faultKind{
	{"save", 2 * second, 5 * second, (*nemesis).save},
	{"restore", 4 * second, 12 * second, (*nemesis).restore},
	{"rebuild", 15 * second, 30 * second, (*nemesis).rebuild},
}

// restoring is the preset with two datacenters that operators restore and rebuild.
func restoring(seed uint64) Options {
	r := prng.New(seed).Fork("options/restore")
	o := base("restore", seed, r)
	o.Servers, o.Duration, o.Think, o.Restores = 3, r.Duration(20*second, 40*second), 400*ms, true
	o.Faults.LossPercent, o.ACLs = r.Uint64N(4), r.Chance(2, 3)
	o.drawRemote(r.Fork("remote"))
	if r.Chance(1, 2) { // replication compares everything after a failure, which would hide a restore that it missed
		clear(o.Faults.Every)
	}
	for _, k := range restoreFaultKinds {
		if every := r.Duration(k.lo, k.hi); k.name != "rebuild" || r.Chance(1, 2) {
			o.Faults.Every[k.name] = every
		}
	}
	for _, kind := range []string{"crash", "crash-leader", "crash-writing", "power-loss", "partition", "pause",
		"transfer", "disk-stall", "wipe"} {
		if every := r.Duration(8*second, 20*second); r.Chance(1, 4) {
			o.Faults.Every[kind] = every
		}
	}
	if seed%6 == 5 {
		o.ACLs, o.Remote.StopsTokens, o.Faults.Every["power-loss"] = true, true, 12*second
	}
	if r := r.Fork("no backups"); r.Chance(1, 4) { // only then does a rebuilt primary stay empty
		delete(o.Faults.Every, "save")
		delete(o.Faults.Every, "restore")
		o.Faults.Every["rebuild"] = r.Duration(10*second, 15*second)
	}
	return o
}

// save takes an archive from any server and records that backup, as `snapshot save -stale` does.
func (n *nemesis) save(r *prng.Rand) string {
	h := n.anyServer(r)
	saved := n.w.saveAt(h)
	if saved != "" {
		req := command(&catalog.NoteBackup{Index: n.w.past.archives[len(n.w.past.archives)-1].Index, Agent: h.name})
		req.Trusted = true
		h.request(req, func(*wire.Response) {})
	}
	return saved
}

func (w *World) saveAt(h *Host) string {
	if h.state != hostUp || h.disk.machine.Index() == 0 {
		return ""
	}
	a, err := machinetest.Save(h.disk.machine)
	if err != nil {
		w.fail("storage", "%s cannot save an archive: %v", h.name, err)
		return ""
	}
	w.saved(a, h.disk.machine)
	return fmt.Sprintf("%s at index %d", h.name, a.Index)
}

// restore restores one of the datacenter's archives, perhaps for the second time, or one from before a rebuild.
func (n *nemesis) restore(r *prng.Rand) string {
	past := &n.w.past
	if len(past.archives) == 0 {
		return ""
	}
	a := past.archives[r.IntN(len(past.archives))]
	x := past.newRestore(a)
	n.restoreSteps(r, x, a.Commands(x.id))
	return fmt.Sprintf("%s to index %d", n.w.Datacenter, a.Index)
}

func (p *past) newRestore(a *machinetest.Archive) *restore {
	x := &restore{id: fmt.Sprint("restore-", len(p.restores)), archive: a}
	p.restores = append(p.restores, x)
	return x
}

// restoreSteps repeats each step until it has an outcome.
func (n *nemesis) restoreSteps(r *prng.Rand, x *restore, steps [][]byte) {
	req := &wire.Request{Command: steps[0], Token: catalog.Fingerprint(managementSecret)}
	n.w.askAny(r, req, func(resp *wire.Response) {
		switch {
		case resp.Code == wire.Denied, resp.Code == wire.OK && !resp.Result.OK: // no tokens yet, or another one has begun
			x.over = true
		case resp.Code != wire.OK:
			n.w.After(200*ms, "restore", -1, func() { n.restoreSteps(r, x, steps) })
		case len(steps) > 1:
			n.restoreSteps(r, x, steps[1:])
		default:
			x.over, x.acknowledged = true, n.w.Now()
		}
	})
}

// rebuild deletes the data of all agents of the primary datacenter. They come back as a new cluster, with their names:
// the WAN pool refuses other names until `force-leave -wan`. Often an operator then restores an archive.
func (n *nemesis) rebuild(r *prng.Rand) string {
	w := n.w.worlds[0]
	w.noteKept()
	for _, h := range w.hosts {
		h.crash("rebuilt")
	}
	w.rebuilt()
	for _, h := range w.hosts {
		h.disk = newDisk(h)
		clear(h.services)
		w.nemesis.lasts(r, second, 3*second, h.restart)
	}
	if r.Chance(1, 2) {
		w.nemesis.lasts(r, 3*second, 10*second, func() { w.nemesis.restore(r) })
	}
	return w.Datacenter
}
