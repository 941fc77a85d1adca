package sim

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
	"concord/sim/virtual"
	"concord/transport"
)

// These faults take an image of a server, and later put the server back to that image. docs/fault-model.md assumes
// honest disks and one machine for each ID, unless a witness of a later state reaches the server before it votes or
// acknowledges. So a server goes back only after some server has shown that it is such a witness. From then on the server
// gets no message of Raft but those that prove the rollback, until it has stored that it went back.

// image is a server's disks at a moment.
type image struct {
	of        *Host
	id        string
	disk      *disk
	witnessed bool // a message to the server has proved that it came further
}

// takeImage returns nil if no witness could ever expose a rollback to this moment.
func (h *Host) takeImage() *image {
	d := h.disk
	if h.state != hostUp || h.doomed || h.leaving || d.unaware || d.synced.last() == 0 || d.state.spare != nil {
		return nil
	}
	// Honest disks: a server that can lead alone, or campaigns without a pre-vote, waits for no witness.
	st, _ := h.node.RaftStatus()
	if st.ConfigIndex > d.onDisk() || h.w.Options.canLead(st.Config, []raft.ID{st.ID}) || h.started.Raft.Without&raft.PreVote != 0 {
		return nil
	}
	i := &image{of: h, id: h.id, disk: d.duplicate()}
	h.images = append(h.images, i)
	return i
}

// duplicate returns a disk with what is durable on this one.
func (d *disk) duplicate() *disk {
	c, from := newDisk(d.h), *d
	if p, ok := d.state.current.(*pebbleDisk); ok { // only one store can be open on its files
		from.state = &stateDisk{current: &pebbleDisk{fs: p.fs.CrashClone(vfs.CrashCloneCfg{})}}
	}
	d.h.w.checks.verify("storage", c.copyFrom(&from))
	d.h.w.checks.verify("storage", c.logs.keepTestimony(d.logs.fs))
	c.synced, c.hard, c.lostTail, c.before, c.state.dropped = d.synced.clone(), d.hard, d.lostTail, d.before, d.state.dropped
	c.marked.index = d.marked.index
	return c
}

// lacks tells whether an entry proves that the disk went back.
func (d *disk) lacks(had raft.Position) bool {
	return d.hard.Admission.Before(had) && !d.synced.has(had.Index, had.Term)
}

// awaitsWitness sees each message that arrives, and tells whether the message is lost because it proves no rollback.
func (h *Host) awaitsWitness(e *transport.Envelope) bool {
	if e.Class != transport.Raft || len(h.images) == 0 && !h.disk.unaware {
		return false
	}
	m, _ := wire.DecodeRaft(e.Payload)
	for _, i := range h.images {
		i.witnessed = i.witnessed || i.disk.lacks(m.Reached)
	}
	return h.disk.unaware && !h.disk.lacks(m.Reached)
}

// afterWitness calls then after a while, once one of the servers may go back to its image, or the faults are over.
func (n *nemesis) afterWitness(after time.Duration, images []*image, then func()) {
	n.w.After(after, "image", -1, func() {
		if n.over || slices.ContainsFunc(images, func(i *image) bool { return i.witnessed && n.w.mayLoseData(i.of) }) {
			then()
		} else {
			n.afterWitness(100*ms, images, then)
		}
	})
}

// isUsable ends the wait for a witness, and tells whether a machine may start from the image.
func (i *image) isUsable() bool {
	h := i.of
	h.images = slices.DeleteFunc(h.images, func(o *image) bool { return o == i })
	// The promise "keyring" does not hold for a member that forgets a key.
	sameKeys := bytes.Equal(i.disk.files[node.SavedKeyring], h.disk.files[node.SavedKeyring])
	return i.witnessed && h.id == i.id && sameKeys && !h.w.nemesis.over
}

// putBack gives a server the disks of its image, and leaves it down.
func (n *nemesis) putBack(r *prng.Rand, i *image) bool {
	h := i.of
	if !i.isUsable() || h.abandoned || !n.w.mayLoseData(h) {
		return false
	}
	h.crash("goes back to an image")
	n.w.checks.loses(h)
	h.disk, h.doomed = i.disk, false
	h.disk.unaware = true
	if r.Chance(1, 3) { // random crashes seldom hit the time before its admission
		h.disk.onNoticed = func() { h.later(r.Duration(0, 5*ms), "crash", func() { n.crashSoon(r, h) }) }
	}
	n.heal = append(n.heal, func() { n.w.After(witnessPatience, "heal", h.index, func() { n.giveUpWitness(i) }) })
	return true
}

func (n *nemesis) crashSoon(r *prng.Rand, h *Host) {
	if !n.over {
		n.crashFor(r, h, 10*ms, 500*ms)
	}
}

// witnessPatience is how long after the faults a server may still wait for a witness.
const witnessPatience = 15 * second

// giveUpWitness empties a disk whose witnesses have all lost their testimony, or have removed the server. Progress is
// promised only with a witness.
func (n *nemesis) giveUpWitness(i *image) {
	if h := i.of; h.disk == i.disk && h.disk.unaware {
		n.w.cover("no witness is left")
		h.crash("wiped")
		n.w.checks.loses(h)
		h.disk = newDisk(h)
		h.restart()
	}
}

// revert takes images of one server or of all, and later starts as many from their images as may lose their data. The
// other servers may lose power at that moment, so that only their stored testimony is left.
func (n *nemesis) revert(r *prng.Rand) string {
	servers := n.w.hosts[:n.w.Options.Servers]
	chosen := permutation(r, len(servers))
	if r.Chance(1, 2) {
		chosen = chosen[:1]
	}
	var images []*image
	var names []string
	for _, k := range chosen {
		if i := servers[k].takeImage(); i != nil {
			images, names = append(images, i), append(names, i.of.name)
		}
	}
	if len(images) == 0 {
		return ""
	}
	n.afterWitness(r.Duration(0, 3*second), images, func() {
		images = slices.DeleteFunc(images, func(i *image) bool { return !n.putBack(r, i) })
		for _, i := range images {
			n.w.cover("a disk goes back")
			n.lasts(r, 50*ms, 2*second, i.of.restart)
		}
		if len(images) > 0 && r.Chance(1, 4) {
			n.powerLoss(r)
		}
	})
	return strings.Join(names, ", ")
}

// oldCopy starts an image of a server at another address, in the server's place or beside it.
func (n *nemesis) oldCopy(r *prng.Rand) string {
	h := n.anyServer(r)
	i := h.takeImage()
	if i == nil {
		return ""
	}
	n.afterWitness(r.Duration(0, 3*second), []*image{i}, func() {
		if r.Chance(1, 2) {
			n.startBeside(r, i)
		} else if n.putBack(r, i) {
			n.w.cover("an old copy takes a server's place")
			n.move(r, h, (*Host).remove)
		}
	})
	return h.name
}

// startBeside runs a copy as a twin. The checkers follow only the original, so the copy stays for so short a time that
// nobody makes it a voter.
func (n *nemesis) startBeside(r *prng.Rand, i *image) {
	h := i.of
	if !i.isUsable() || h.state != hostUp || h.leaving || h.copied || n.waitsFor(h) {
		return
	}
	t := h.newTwin(true)
	t.id, t.name, t.disk, h.copied = h.id, h.name, i.disk, true
	t.disk.h, t.disk.unaware = t, true
	n.w.cover("an old copy runs beside its original")
	d := r.Duration(500*ms, 2*second)
	if r.Chance(2, 3) { // a copy that meets its original stops
		n.cutAll(r, d, d, "the two machines of "+h.name+" apart", []link{h.linkTo(t), t.linkTo(h)})
	}
	t.restart()
	n.lasts(r, d, d, func() {
		t.remove()
		h.copied = false
	})
}

// revertVM puts a server back to an image with its memory and its clocks. A node's memory cannot be copied. So the node
// stands still from the moment of the image, and a new process on a duplicate of the disks plays the time that is undone.
// A leader therefore never goes back within its own term.
func (n *nemesis) revertVM(r *prng.Rand) string {
	h := n.victim(r)
	if !h.server || h.state != hostUp || h.loop != nil {
		return ""
	}
	n.freezeWhenIdle(r, h, h.epoch)
	return h.name
}

func (n *nemesis) freezeWhenIdle(r *prng.Rand, h *Host, epoch int) {
	if h.epoch != epoch || h.state != hostUp || n.over {
		return
	}
	if h.tasks > 0 || len(h.queued) > 0 { // these would end with the process
		n.w.After(r.Duration(0, 5*ms), "revert-vm", h.index, func() { n.freezeWhenIdle(r, h, epoch) })
		return
	}
	i := h.takeImage()
	if i == nil {
		return
	}
	vm := *h
	vm.services = maps.Clone(h.services)
	vm.clock.Change(n.w.Now(), 0, 0)
	vm.wall.Change(n.w.Now(), 0, 0)
	i.disk, h.disk = h.disk, i.disk
	h.crash("restarts after an image of its VM")
	n.lasts(r, 10*ms, 200*ms, h.restart)
	n.afterWitness(r.Duration(500*ms, 4*second), []*image{i}, func() {
		// The checkers know a host by one name and address, and follow one fault of its clocks at a time.
		i.witnessed = i.witnessed && h.name == vm.name && h.gossip == vm.gossip && h.lease.wrongUntil != never
		if n.putBack(r, i) {
			n.thaw(r, h, &vm)
		} else {
			i.disk.crash()
		}
	})
}

// thaw lets the node of an image go on. Later its wall clock is corrected.
func (n *nemesis) thaw(r *prng.Rand, h, vm *Host) {
	n.w.cover("a VM goes back")
	n.w.checks.safety.Start(h.observedAs(), "")
	h.endSpan("down")
	h.epoch++
	h.state, h.born, h.wake, h.busy, h.leaving = hostUp, n.w.Now(), never, 0, false
	h.node, h.started, h.role, h.view, h.inherited = vm.node, vm.started, vm.role, vm.view, vm.inherited
	h.points, h.workers, h.reads, h.trusts, h.services = vm.points, vm.workers, vm.reads, vm.trusts, vm.services
	h.clock, h.wall, h.waiting = vm.clock, vm.wall, map[uint64]func(*wire.Response){}
	h.lease.wrongTerm, h.lease.wrongUntil = h.role.term, never
	h.setClocks(h.drift, 1000)
	n.w.net.reset(h)
	epoch, lease := h.epoch, h.started.Raft.LeaseTimeout
	n.lasts(r, 0, 2*second, func() {
		h.lease.wrongUntil = n.w.Now() + lease
		if h.epoch == epoch {
			h.wall = virtual.NewClock()
		}
	})
}

// restarting is the preset "restarts". Its runs are short, and no disk goes back or is lost, so no server may ever take
// itself for rolled back.
func restarting(seed uint64) Options {
	r := prng.New(seed).Fork("options/restarts")
	o := base("restarts", seed, r)
	o.Agents, o.Clients, o.Watchers, o.History, o.HistoryByDefault = 0, 2, 0, false, false
	o.Duration = r.Duration(6*second, 10*second)
	for _, kind := range []string{"crash", "crash-leader", "crash-writing", "power-loss", "move"} {
		o.Faults.Every[kind] = r.Duration(2*second, 4*second)
	}
	return o
}

var moveFault = faultKind{"move", 2 * second, 6 * second, (*nemesis).moveServer}

func (n *nemesis) moveServer(r *prng.Rand) string {
	h := n.anyServer(r)
	if h.state != hostUp {
		return ""
	}
	n.move(r, h, (*Host).remove)
	return h.name
}
