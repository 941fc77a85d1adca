package walk

import (
	"slices"
	"strconv"
	"time"

	"concord/internal/prng"
	"concord/raft"
	"concord/raft/rafttest"
)

// kind is a kind of move, with how often it happens beside the others.
type kind struct {
	weight int
	move   func(*world)
}

// usual are the moves of each walk. They keep the cluster going, and undo faults.
var usual = []kind{
	{16, (*world).proceed}, {8, (*world).awaitRole}, {6, (*world).deliverFirst}, {3, (*world).mend},
	{4, at(leader, propose)}, {6, at(anyone, completeWork)},
}

// optional are the moves of which each walk has about half.
var optional = []kind{
	{4, (*world).deliverAny}, {2, (*world).drop}, {2, (*world).duplicate}, {2, (*world).setTrap}, {2, (*world).partition},
	{2, (*world).pass}, {2, at(anyone, timeOut)}, {1, at(anyone, suspend)}, {1, at(anyone, retime)},
	{3, at(leader, read)}, {3, at(anyone, read)}, {2, at(leader, change)}, {1, at(leader, transfer)},
	{1, at(anyone, crash)}, {1, at(anyone, wipe)}, {1, (*world).interruptRefill},
	{2, at(anyone, slowDown)}, {1, (*world).toggleFlaky},
	{3, at(leader, compact)}, {2, at(anyone, compact)}, {1, at(anyone, hint)}, {1, (*world).toggleLazy},
}

// drawMenu returns the moves of a walk, each as often as its weight.
func drawMenu(r *prng.Rand) []func(*world) { return append(menuOf(usual), drawSome(r, optional)...) }

func menuOf(kinds []kind) (menu []func(*world)) {
	for _, k := range kinds {
		menu = append(menu, slices.Repeat([]func(*world){k.move}, k.weight)...)
	}
	return menu
}

func drawSome(r *prng.Rand, kinds []kind) (menu []func(*world)) {
	for _, k := range kinds {
		menu = append(menu, slices.Repeat([]func(*world){k.move}, k.weight*oneOf(r, 0, 0, 0, 1, 1, 3))...)
	}
	return menu
}

// at returns a move at the server that choose returns, which does nothing if that is down.
func at(choose func(*world) *rafttest.Server, move func(*world, *rafttest.Server)) func(*world) {
	return func(w *world) {
		if s := choose(w); s.Node != nil {
			move(w, s)
			w.after(s)
		}
	}
}

// anyone prefers the server that has had the last input, because that is in the middle of something.
func anyone(w *world) *rafttest.Server {
	return oneOf(&w.rand, w.last, oneOf(&w.rand, w.Servers...), oneOf(&w.rand, w.Servers...))
}

// leader returns any server that takes itself for the leader, or else anyone.
func leader(w *world) *rafttest.Server {
	chosen, leaders := anyone(w), uint64(0)
	for _, s := range w.Servers {
		if s.Role().Role != raft.Leader {
			continue
		}
		if leaders++; w.rand.Chance(1, leaders) {
			chosen = s
		}
	}
	return chosen
}

func propose(w *world, s *rafttest.Server) {
	data := make([][]byte, oneOf(&w.rand, 1, 1, 2, 4))
	for i := range data {
		w.serial++
		data[i] = strconv.AppendUint(nil, w.serial, 10)
	}
	w.note(s, "propose %s", data)
	s.Do(func(n *raft.Node) { _, _, _ = n.Propose(s.Now(), data...) })
}

func read(w *world, s *rafttest.Server) {
	w.serial++
	w.reads[w.serial] = w.committed
	w.counts[s.ID].of[newRead]++
	lease := w.rand.Chance(1, 3)
	w.note(s, "read %d, lease=%t", w.serial, lease)
	s.Do(func(n *raft.Node) { n.ReadIndex(s.Now(), w.serial, lease) })
}

// change mostly asks for what the leader can do, and lets the cluster grow as readily as shrink.
func change(w *world, s *rafttest.Server) {
	c := raft.Change{Type: oneOf(&w.rand, raft.AddNonvoter, raft.AddVoter, raft.DemoteVoter, raft.RemoveServer),
		Server: raft.Server{ID: oneOf(&w.rand, s, anyone(w), anyone(w), anyone(w)).ID}}
	other := oneOf(&w.rand, w.Servers...).ID
	switch member, known := s.Node.Server(other); {
	case w.rand.Chance(1, 4):
	case w.lostVoter(s) != "":
		c = raft.Change{Type: raft.DemoteVoter, Server: raft.Server{ID: w.lostVoter(s)}}
	case !known:
		c = raft.Change{Type: raft.AddNonvoter, Server: raft.Server{ID: other}}
	case member.Suffrage == raft.Nonvoter:
		c = raft.Change{Type: raft.AddVoter, Server: member}
	}
	w.proposeChange(s, c)
}

func (w *world) proposeChange(s *rafttest.Server, c raft.Change) {
	w.note(s, "change %v %s", c.Type, c.Server.ID)
	s.Do(func(n *raft.Node) {
		if _, _, err := n.ProposeChange(s.Now(), c); err == nil {
			w.changed[c.Server.ID] = true
		}
	})
}

// lostVoter returns a server that has lost its log, and that s has yet to demote; empty: there is none.
func (w *world) lostVoter(s *rafttest.Server) raft.ID {
	for _, other := range w.Servers {
		member, known := s.Node.Server(other.ID)
		if known && member.Suffrage == raft.Voter && needsAdmission(other) && !w.staysEmpty(s, other.ID) {
			return other.ID
		}
	}
	return ""
}

func runsEmpty(s *rafttest.Server) bool { return s.Node != nil && s.Node.LastIndex() == 0 }

func (w *world) demoteLostVoter(l *rafttest.Server) {
	if id := w.lostVoter(l); id != "" {
		w.proposeChange(l, raft.Change{Type: raft.DemoteVoter, Server: raft.Server{ID: id}})
	}
}

func transfer(w *world, s *rafttest.Server) {
	w.transferTo(s, oneOf(&w.rand, "", anyone(w).ID))
}

func (w *world) transferTo(s *rafttest.Server, to raft.ID) {
	w.note(s, "transfer %s", to)
	s.Do(func(n *raft.Node) { _ = n.TransferLeadership(s.Now(), to) })
}

func crash(w *world, s *rafttest.Server) {
	_, writes := s.Pending()
	if s.Crash(w.rand.IntN(writes + 1)); w.rand.Chance(3, 4) {
		w.start(s)
	}
}

func (w *world) start(s *rafttest.Server) {
	w.counts[s.ID].of[restart]++
	s.Start()
}

// wipe replaces a disk, even if that has the only copy of an entry. The cluster may then stop, but must stay safe.
func wipe(w *world, s *rafttest.Server) { w.loseDisk(s, "wipe", s.Wipe) }

func (w *world) loseDisk(s *rafttest.Server, how string, lose func()) {
	if w.disksToLose == 0 {
		return
	}
	w.disksToLose--
	w.note(s, "%s", how)
	w.wiped = s
	lose()
	w.start(s)
}

// interruptRefill lets a server that is empty get the first part of the log, and then makes trouble for it. Random
// faults seldom meet that moment. Another server is cut off meanwhile, so that it keeps an old configuration.
func (w *world) interruptRefill() {
	stale := oneOf(&w.rand, w.Servers...)
	at(anyone, wipe)(w)
	s := w.wiped
	if s == nil || !runsEmpty(s) {
		return
	}
	if w.reconnect(); s != stale && len(w.Servers) > 3 {
		w.isolate(stale)
	}
	for left := 200; left > 0 && s.Node.LastIndex() == 0; left-- {
		if l := w.Leader(); l != nil {
			w.demoteLostVoter(l)
		}
		w.Now += eventTime
		w.event()
	}
	w.reconnect()
	w.isolate(s, stale)
	if w.rand.Chance(1, 2) {
		crash(w, s)
	}
	for range 32 {
		w.event()
	}
}

func slowDown(w *world, s *rafttest.Server) {
	s.HoldDisk, s.HoldApply, s.HoldReads = w.rand.Chance(2, 3), w.rand.Chance(1, 4), w.rand.Chance(1, 6)
	w.note(s, "hold disk=%t apply=%t reads=%t", s.HoldDisk, s.HoldApply, s.HoldReads)
}

// completeWork completes one piece of work of each kind, also of those that are held.
func completeWork(w *world, s *rafttest.Server) {
	applies, _ := s.Pending()
	s.Apply(w.rand.IntN(applies + 1))
	s.Write()
	s.Read()
	s.WriteChunk()
}

func compact(w *world, s *rafttest.Server) {
	keep := min(oneOf[uint64](&w.rand, 0, 0, 1, 3), s.Applied())
	w.note(s, "compact below %d", s.Applied()+1-keep)
	s.Flush()
	s.Compact(s.Applied() + 1 - keep)
}

// hint tells a server that connections have broken, which need not be true.
func hint(w *world, s *rafttest.Server) {
	peer := anyone(w).ID
	w.note(s, "lost the connections to the leader and to %s", peer)
	s.Do(func(n *raft.Node) {
		n.LeaderConnectionLost(s.Now())
		n.PeerUnreachable(s.Now(), peer)
	})
}

func suspend(w *world, s *rafttest.Server) {
	d := w.rand.Duration(0, w.cfg.ElectionTimeout+w.lease)
	w.note(s, "suspend %v", d)
	s.Suspend(d)
}

func retime(w *world, s *rafttest.Server) {
	cfg := w.configs[s.ID]
	cfg.LeaseTimeout = w.rand.Duration(cfg.HeartbeatInterval+time.Millisecond, 2*cfg.LeaseTimeout)
	cfg.ElectionTimeout = max(cfg.LeaseTimeout, w.rand.Duration(cfg.ElectionTimeout, 2*cfg.ElectionTimeout))
	w.retime(s, cfg)
}

func (w *world) retime(s *rafttest.Server, cfg raft.Config) {
	w.note(s, "retime lease=%v election=%v", cfg.LeaseTimeout, cfg.ElectionTimeout)
	s.Do(func(n *raft.Node) {
		_, err := n.Retime(s.Now(), cfg)
		must(err)
	})
}

func (w *world) toggleLazy() { w.lazy = !w.lazy }

func (w *world) toggleFlaky() { w.flaky = !w.flaky }

// mend ends the faults of the network, or those of a server, or both.
func (w *world) mend() {
	if w.rand.Chance(1, 2) {
		w.reconnect()
	}
	for _, s := range w.Servers {
		if w.rand.Chance(1, 2) {
			w.repair(s)
		}
	}
}

func (w *world) repair(s *rafttest.Server) {
	s.HoldDisk, s.HoldApply, s.HoldReads = false, false, false
	if s.Node == nil {
		w.start(s)
	}
	w.after(s)
}
