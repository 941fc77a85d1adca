package sim

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
	"concord/store"
	"concord/swim"
	"concord/transport"
)

// The faults of identity: which node the others take a node for.

// rename makes a host come back under another name, which sorts before all unchanged names.
func (n *nemesis) rename(r *prng.Rand) string {
	h := n.any(r)
	if h.state != hostUp || h.leaving {
		return ""
	}
	old := h.name
	h.crash("renamed")
	_, base, renamed := strings.Cut(h.name, "_")
	if !renamed {
		base = h.name
	}
	h.name = fmt.Sprintf("a%d_%s", h.epoch, base)
	n.lasts(r, 50*ms, 4*second, h.restart)
	return old + " to " + h.name
}

// twinBase is where the numbers of twins begin, behind those of all hosts.
const twinBase = 1000

// twin starts another server with the ID of a running one, for a moment. It is a copy of the running one's own files,
// or has only the ID, as machines do that are made from one image.
func (n *nemesis) twin(r *prng.Rand) string {
	h := n.anyServer(r)
	if h.state != hostUp || h.leaving || n.waitsFor(h) {
		return ""
	}
	t := h.newTwin(true)
	t.id = h.id
	kind := "a machine with the ID of "
	if r.Chance(1, 2) {
		kind = "a copy of "
		t.disk.files = maps.Clone(h.disk.files)
	}
	if r.Chance(1, 2) {
		t.name = h.name
	}
	t.restart()
	h.copied = true
	n.lasts(r, 200*ms, second, func() {
		t.remove()
		h.copied = false
	})
	return kind + h.name + " as " + t.name
}

// waitsFor tells whether a host has started too recently to get a twin or a namesake.
func (n *nemesis) waitsFor(h *Host) bool {
	return !n.w.Options.Faults.Impatient && n.w.Now()-h.born < 5*second
}

// usurperFaultKinds are the faults of the preset usurper. They need a stable leader, so no other preset has them.
var usurperFaultKinds = []faultKind{{"usurper", 2 * second, 5 * second, (*nemesis).usurper}}

// usurper makes a server's ID appear at another address, unless the last such fault is still under way. Copies
// break the assumption of one machine for each ID, so they come only where the cluster is able to notice them.
func (n *nemesis) usurper(r *prng.Rand) string {
	unsettled := func(h *Host) bool { return h.state != hostUp || h.copied || n.w.Now()-h.born < 2*second }
	if n.w.leader() == nil || slices.ContainsFunc(n.w.hosts[:n.w.Options.Servers], unsettled) {
		return ""
	}
	switch r.IntN(4) {
	case 0:
		return n.cloneBesideOriginal(r)
	case 1:
		return n.moveQuorum(r)
	}
	return n.supersede(r)
}

// cloneBesideOriginal makes gossip give up a running follower, and starts an empty clone, which must get no entries.
func (n *nemesis) cloneBesideOriginal(r *prng.Rand) string {
	h, leader := n.anyServer(r), n.w.leader()
	if h == leader || h.node.LeaderAddr() == "" { // just after a partition, the leader has not heard it either
		return ""
	}
	undo := n.w.net.blockUDP([]*Host{h})
	left := &swim.Update{State: swim.StateLeft, Name: h.name, ID: h.id, Addr: strangerAddr,
		Incarnation: swim.LatestIncarnation(leader.wallTime())}
	for _, to := range n.w.hosts {
		if to != h {
			n.gossipTo(to, left)
		}
	}
	t := h.newTwin(true)
	t.id, t.name, h.copied = h.id, h.name, true
	t.restart()
	n.lasts(r, second, 3*second, func() {
		if t.node != nil {
			if st, _ := t.node.RaftStatus(); st.LastIndex > 0 {
				n.w.fail("votes", "a clone of %s has taken its place, although the original responds", h.name)
			}
		}
		t.remove()
		h.copied = false
		undo()
	})
	return "a clone of " + h.name
}

// moveQuorum restarts a majority of the servers at new addresses. The next leader needs the vote of at least one.
func (n *nemesis) moveQuorum(r *prng.Rand) string {
	servers := n.w.Options.Servers
	var names []string
	for _, i := range permutation(r, servers)[:servers/2+1] {
		h := n.w.hosts[i]
		n.move(r, h, func(old *Host) { old.remove() })
		names = append(names, h.name)
	}
	return "new addresses for " + strings.Join(names, ", ")
}

// supersede lets another machine take a server's place, with an empty disk or with a copy. Then the original returns
// behind a partition, where its vote would complete a second quorum. The checkers follow the host, so that plays the
// new machine, and a twin plays the original.
func (n *nemesis) supersede(r *prng.Rand) string {
	h := n.anyServer(r)
	if !n.w.mayLoseData(h) {
		return ""
	}
	empty := r.Chance(1, 2)
	n.move(r, h, func(original *Host) {
		original.id, original.name, h.copied = h.id, h.name, true
		n.w.checks.verify("storage", original.disk.copyFrom(h.disk))
		if empty {
			n.w.checks.loses(h)
			h.disk = newDisk(h)
		}
		n.awaitVote(r, h, original)
	})
	if empty {
		return "an empty clone takes the place of " + h.name
	}
	return "a copy takes the place of " + h.name
}

// awaitVote calls shareVote once a host has taken its original's place.
func (n *nemesis) awaitVote(r *prng.Rand, h, original *Host) {
	switch {
	case n.over:
		original.remove()
	case n.w.leader() != nil && n.w.allCountOn(h):
		n.shareVote(r, h, original)
	default:
		n.w.After(100*ms, "supersede", h.index, func() { n.awaitVote(r, h, original) })
	}
}

// allCountOn tells whether each server's log has a host as a voter, at its present address.
func (w *World) allCountOn(h *Host) bool {
	return !slices.ContainsFunc(w.hosts[:w.Options.Servers], func(o *Host) bool {
		if o.state != hostUp {
			return true
		}
		st, _ := o.node.RaftStatus()
		v, _ := st.Config.Server(h.raftID())
		return v.Suffrage != raft.Voter || v.Address != string(h.rpc)
	})
}

// shareVote leaves a host and the leader a bare majority, and starts the host's original beside the other servers.
// Clients write on both sides.
func (n *nemesis) shareVote(r *prng.Rand, h, original *Host) {
	servers := n.w.Options.Servers
	near := map[*Host]bool{h: true, n.w.leader(): true}
	for _, i := range permutation(r, servers) {
		if len(near) <= servers/2 {
			near[n.w.hosts[i]] = true
		}
	}
	for _, agent := range n.w.hosts[servers:] {
		near[agent] = r.Chance(1, 2)
	}
	var links []link
	for _, a := range n.w.hosts {
		for _, b := range append(slices.Clone(n.w.hosts), original) {
			if near[a] && !near[b] {
				links = append(links, a.linkTo(b), b.linkTo(a))
			}
		}
	}
	d := r.Duration(3*second, 6*second)
	n.lasts(r, d, d, func() { // before the partition heals, so that no leader readmits it
		original.remove()
		h.copied = false
	})
	n.w.note("the original returns: %s", n.cutAll(r, d, d, "the two machines of "+h.name+" apart", links))
	n.w.cover("a superseded server returns behind a partition")
	original.restart()
}

// move restarts a server at new addresses. Just before that, meanwhile gets a twin, not started, at the old ones. The
// addresses change only when the server's last messages have arrived, because those get their sender on arrival.
func (n *nemesis) move(r *prng.Rand, h *Host, meanwhile func(old *Host)) {
	h.crash("moves")
	epoch := h.epoch
	n.w.After(r.Duration(100*ms, second), "move", h.index, func() {
		if n.over || h.epoch != epoch { // the end of another fault may have started it
			return
		}
		meanwhile(h.takeNewAddresses())
		h.restart()
	})
}

// takeNewAddresses moves a host that is down, and returns a twin, not started, at its old addresses.
func (h *Host) takeNewAddresses() *Host {
	t := h.newTwin(h.server)
	h.swapAddresses(t)
	return t
}

func (h *Host) swapAddresses(o *Host) {
	h.gossip, h.wan, h.outside, o.gossip, o.wan, o.outside = o.gossip, o.wan, o.outside, h.gossip, h.wan, h.outside
	if h.server { // that of a client agent is made from its ID
		h.rpc, o.rpc = o.rpc, h.rpc
	}
	for _, m := range []*Host{h, o} {
		for _, a := range m.addresses() {
			h.w.byAddr[a] = m
		}
	}
}

func (h *Host) addresses() []string { return []string{h.gossip, h.wan, h.outside, string(h.rpc)} }

// copyFrom fills a new disk with the contents of one whose host is down.
func (d *disk) copyFrom(from *disk) error {
	d.files, d.logs.fs = maps.Clone(from.files), from.logs.fs.CrashClone(vfs.CrashCloneCfg{})
	source, err := from.state.current.Open()
	if err != nil {
		return err
	}
	target, err := d.state.current.Open()
	if err != nil {
		return err
	}
	batch := target.NewBatch()
	scanned := source.Scan(nil, nil, func(key, value []byte) bool {
		err = batch.Set(key, value)
		return err == nil
	})
	return errors.Join(scanned, err, batch.Commit(store.NoSync), target.Flush(), d.state.current.Close(),
		from.state.current.Close())
}

// newTwin adds another machine for a while, with the host's settings.
func (h *Host) newTwin(server bool) *Host {
	h.w.twins++
	t := newHost(h.w, twinBase+h.w.twins, server)
	t.place = h.place
	return t
}

// remove takes a machine away.
func (h *Host) remove() {
	h.crash("removed")
	for _, a := range h.addresses() {
		delete(h.w.byAddr, a)
	}
}

// namesake is a machine with the name of another running one.
type namesake struct {
	*Host
	holder *Host
	name   string
	epoch  int // of the holder
	lives  int // how often the servers had started
}

// namesake starts a machine with the name of a running one, and an ID of its own. It is a clone, or an old machine that
// boots again and remembers a high incarnation. A server stays for so short a time that nobody makes it a voter.
func (n *nemesis) namesake(r *prng.Rand) string {
	h := n.any(r)
	if h.state != hostUp || h.leaving || n.waitsFor(h) || n.w.checks.isDisputed(h) {
		return ""
	}
	t := h.newTwin(r.Chance(1, 2))
	t.name = h.name
	kind, most := "a clone of ", 8*second
	if t.server {
		kind, most = "a cloned server of ", 1500*ms
	}
	if r.Chance(1, 2) {
		kind = "an old machine instead of "
		t.disk.files[node.SavedIncarnation] = []byte("1000")
	}
	n.w.checks.dispute(&namesake{Host: t, holder: h, name: h.name, epoch: h.epoch, lives: n.w.serverStarts()})
	t.restart()
	n.lasts(r, 200*ms, most, func() {
		t.remove()
		n.w.checks.endDispute(t)
	})
	return kind + h.name
}

// forge sends a stranger's claim about a server to an unencrypted pool: the server has moved, it has left, or there is
// another one.
func (n *nemesis) forge(r *prng.Rand) string {
	victim, to := n.anyServer(r), n.any(r)
	if n.w.Options.Encrypted || to.state != hostUp {
		return ""
	}
	u := &swim.Update{State: swim.StateAlive, Name: victim.name, ID: victim.id, Addr: strangerAddr, Incarnation: 2 + r.Uint64N(20)}
	what := "that " + victim.name + " has moved"
	switch r.IntN(4) {
	case 0:
		u.Name, what = fmt.Sprintf("a-forged-%d", r.Uint64N(1000)), "another name of "+victim.name
	case 1:
		u.Name, u.ID = fmt.Sprintf("a-forged-%d", r.Uint64N(1000)), fmt.Sprintf("%08x-0000-4000-8000-000000000000", r.Uint64N(1<<32))
		what = "a server named " + u.Name
	case 2:
		u.State, what = swim.StateLeft, "that "+victim.name+" has left"
	}
	if u.Name != victim.name {
		n.w.checks.identity.Forged(u.Name)
	}
	if r.Chance(1, 2) { // as high as possible, so that the server could not refute it
		u.Incarnation = []uint64{1 << 62, swim.LatestIncarnation(to.wallTime())}[r.IntN(2)]
		what += fmt.Sprintf(" (incarnation %d)", u.Incarnation)
	}
	n.gossipTo(to, u)
	return what + ", to " + to.name
}

// strangerAddr is where forged gossip comes from.
var strangerAddr = netip.MustParseAddrPort("10.9.9.9:8301")

// gossipTo delivers a stranger's claim about a server.
func (n *nemesis) gossipTo(to *Host, u *swim.Update) {
	u.From = u.Name
	u.Tags = map[string]string{"role": "consul", "dc": n.w.Datacenter, "id": u.ID, "port": "8300", "build": "sim"}
	p := swim.Packet{Message: swim.Message{Type: swim.MsgGossip, From: u.Name}, Updates: []*swim.Update{u}}
	e := transport.Envelope{From: transport.Addr(strangerAddr.String()), Class: transport.Gossip,
		Payload: wire.AppendPacket(nil, &p)}
	n.w.Trace.Bytes(e.Payload)
	to.input(func() { to.node.OnMessage(e) })
}
