package sim

import (
	"errors"
	"slices"

	"concord/internal/prng"
	"concord/store"
)

// These faults damage a part of a server's data, and leave it the rest. They may strike all servers, because the
// damage passes in the end if no progress is promised with it.
var damageFaultKinds = []faultKind{
	{"state-rot", 2 * second, 8 * second, (*nemesis).rotState},
	{"state-loss", 2 * second, 8 * second, (*nemesis).loseState},
	{"log-loss", 5 * second, 15 * second, (*nemesis).loseLog},
}

// damaging is the preset "damage", in which states are damaged beside whole logs, and logs beside whole states.
// state-rot spoils a block that only a snapshot needs. state-loss makes a state unusable. log-loss takes the log of a
// server whose state may be whole.
//
// The states of all servers may be damaged, and each state must be whole again in the end. If the logs reach back to no
// whole state, the damage disappears again, like a transient read error.
func damaging(seed uint64) Options {
	r := prng.New(seed).Fork("options/damage")
	o := base("damage", seed, r)
	o.Faults.DiskLoss, o.Faults.LossPercent = LoseMinority, r.Uint64N(5)
	o.FlushBytes, o.TrailingLogs = 2048<<r.IntN(3), uint64(5+r.IntN(30))
	for i, k := range damageFaultKinds {
		if every := r.Duration(k.lo, k.hi); seed%2 == uint64(i) || r.Chance(1, 2) {
			o.Faults.Every[k.name] = every
		}
	}
	for _, kind := range []string{"crash", "crash-leader", "crash-writing", "power-loss", "partition", "isolate-leader",
		"pause", "disk-stall", "transfer"} {
		if every := r.Duration(2*second, 8*second); r.Chance(1, 3) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

// rotState spoils a block that only a snapshot needs. The verification finds it after a while.
func (n *nemesis) rotState(r *prng.Rand) string {
	h := n.anyServer(r)
	b := h.disk.state.block
	if b == nil || b.bad || h.disk.synced.last() == 0 {
		return ""
	}
	b.bad = true
	n.lasts(r, 0, 6*second, func() { b.found = true })
	n.passesIfHopeless(b)
	return h.name
}

// loseState makes the states of one or two servers unreadable, so that they set them aside.
func (n *nemesis) loseState(r *prng.Rand) (names string) {
	for range 1 + r.IntN(2) {
		h := n.anyServer(r)
		if s := h.disk.state; s.block != nil && h.state == hostUp && h.hasState() {
			h.crash("its state is unusable")
			s.block.bad = true
			n.passesIfHopeless(s.block)
			h.disk.state = s.setAside()
			n.lasts(r, 50*ms, 2*second, h.restart)
			names += " " + h.name
		}
	}
	return names
}

// loseLog takes a server's log, so that it sets its state aside too, although that may be whole.
func (n *nemesis) loseLog(r *prng.Rand) string {
	h := n.anyServer(r)
	if h.disk.state.block == nil || h.state != hostUp || !n.w.mayLoseData(h) {
		return ""
	}
	h.crash("its log is damaged")
	n.w.checks.loses(h)
	state := h.disk.state.setAside()
	h.disk = newDisk(h)
	h.disk.state = state
	n.lasts(r, 50*ms, 2*second, h.restart)
	return h.name
}

// passesIfHopeless makes a block readable again after the faults, unless the cluster has promised to recover without.
func (n *nemesis) passesIfHopeless(b *block) {
	n.heal = append(n.heal, func() {
		n.w.After(5*second, "heal", -1, func() {
			if n.hopeless = n.hopeless || !n.w.logsReachWholeState(); n.hopeless {
				n.w.cover("no whole state is in reach")
				*b = block{}
			}
		})
	})
}

// logsReachWholeState tells whether some server has a whole state, and a log that each other log continues.
func (w *World) logsReachWholeState() bool {
	servers := w.hosts[:w.Options.Servers]
	return slices.ContainsFunc(servers, func(h *Host) bool {
		if h.state != hostUp || !h.hasState() || h.disk.state.block.bad {
			return false
		}
		st, _ := h.node.RaftStatus()
		return !slices.ContainsFunc(servers, func(o *Host) bool {
			return o.disk.log != nil && o.disk.log.State().Meta.Index > st.CommitIndex
		})
	})
}

// hasState tells whether a running server has a state that its log continues.
func (h *Host) hasState() bool {
	return h.disk.machine.Index() >= max(h.disk.log.State().Meta.Index, 1)
}

// block is a part of a state that may be unreadable.
type block struct{ bad, found bool }

var errBadBlock = errors.New("sim: a block of the state is damaged")

// scan fails a read of all records if the block is bad.
func (b *block) scan(r store.Reader, lo, hi []byte, each func(key, value []byte) bool) error {
	if b.bad && hi == nil {
		b.found = true
		return errBadBlock
	}
	return r.Scan(lo, hi, each)
}

// fragile is a store that has such a block.
type fragile struct {
	store.Store
	*block
}

func (f fragile) Damage() error {
	if f.bad && f.found {
		return errBadBlock
	}
	return nil
}

func (f fragile) NewSnapshot() (store.Snapshot, error) {
	s, err := f.Store.NewSnapshot()
	return fragileSnapshot{s, f.block}, err
}

type fragileSnapshot struct {
	store.Snapshot
	*block
}

func (f fragileSnapshot) Scan(lo, hi []byte, each func(key, value []byte) bool) error {
	return f.scan(f.Snapshot, lo, hi, each)
}

// withBlock gives a store a block, in runs that damage states.
func withBlock(st store.Store, b *block) store.Store {
	if st == nil || b == nil {
		return st
	}
	return fragile{st, b}
}

// setAside returns an empty state that has this one as its spare.
func (s *stateDisk) setAside() *stateDisk {
	return &stateDisk{make: s.make, current: s.make(), block: &block{}, spare: s}
}

// Spare implements machine.SpareKeeper.
func (s *stateDisk) Spare() (store.Store, error) {
	switch {
	case s.spare == nil:
		return nil, nil
	case s.spare.block.bad:
		return nil, errBadBlock
	}
	return s.spare.current.Open()
}
