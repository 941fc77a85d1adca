package walk

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/explore/raftworld"
	"concord/sim/situation"
	"concord/sim/situation/raftwatch"
	"concord/sim/trace"
	"concord/sim/trace/safety/running"
	"concord/sim/variant"
)

// world is a cluster on a walk.
type world struct {
	*rafttest.Cluster
	recorder *trace.Recorder
	safety   running.Checker
	progress *ProgressTally
	variant  variant.Variant
	configs  map[raft.ID]raft.Config // of the servers, with the settings of the variant

	// The seed of the walk decides these.
	cfg               raft.Config
	voters, nonvoters int
	spares            int  // servers that begin with empty disks, outside the configuration
	compacts          bool // servers keep no entry that they have applied, so one that is behind needs a snapshot
	twoDisks          bool // chunks of snapshots are written although writes of the log are held
	menu              []func(*world)

	network
	steering
	rand  prng.Rand        // of the present move
	last  *rafttest.Server // that has had the last input
	lazy  bool             // drivers often leave their Readys and their work for later
	flaky bool             // reads and writes of snapshots often fail

	changed     map[raft.ID]bool // the servers that a change of the configuration was about
	wiped       *rafttest.Server // that has lost its disk last
	disksToLose int
	minority    group // that stays down in the end

	serial    uint64             // of the last read or proposal
	committed uint64             // the highest commit index so far
	reads     map[uint64]uint64  // for each read under way, committed when it began
	served    map[raft.ID]uint64 // the serial of each server's last read that has succeeded

	committedTerm   uint64 // of the entry at committed
	committedConfig raft.Configuration
}

var faultPoints = []string{"raft/eager-election", "raft/guess-too-low", "raft/no-lease", "raft/one-entry-at-a-time",
	"raft/snapshot-in-place-of-log"}

func oneOf[T any](r *prng.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func newWorld(walk Walk) *world {
	r := prng.New(walk.Seed).Fork("cluster")
	w := &world{cfg: drawConfig(r), menu: drawMenu(r), recorder: walk.Recorder, rand: *r.Fork("start"),
		voters: oneOf(r, 1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5), nonvoters: oneOf(r, 0, 0, 1), spares: oneOf(r, 0, 0, 1, 2),
		compacts: r.Chance(1, 3), twoDisks: r.Chance(1, 2),
		network: network{counts: map[raft.ID]*counts{}, cut: map[link]bool{}, lastType: raft.MsgWitness},
		changed: map[raft.ID]bool{}, reads: map[uint64]uint64{}, served: map[raft.ID]uint64{},
		progress: cmp.Or(walk.Progress, &ProgressTally{})}
	if w.voters > 3 && r.Chance(1, 8) {
		w.cfg.Quorums = raft.Flexible{Election: w.voters - 1, Commit: 2}
	}
	if walk.Quorums != nil {
		w.voters, w.cfg.Quorums = 5, walk.Quorums
	}
	if walk.Damage {
		w.menu = append(w.menu, drawSome(prng.New(walk.Seed).Fork("damage"), damaging)...)
	}
	// Some walks lose any number of disks. Most lose few, because little happens in a cluster without a quorum.
	w.disksToLose = oneOf(r.Fork("lost disks"), 1, 1, 1, 1, 1, 1, 2, 2, 3, length)
	points := slices.DeleteFunc(slices.Clone(faultPoints), func(string) bool { return r.Chance(3, 4) })
	w.cfg.FaultPoints = func(name string) bool { return slices.Contains(points, name) && w.rand.Chance(1, 3) }
	w.Cluster = rafttest.New(w.cfg, walk.Seed)
	w.Unjudged, w.Tally, w.SnapshotChunks = walk.Unjudged, walk.Tally, oneOf(r, 1, 1, 2, 3)
	w.vary(walk.Variant)
	w.Lazy = func() bool { return w.lazy && w.rand.Chance(2, 3) }
	if w.recorder != nil {
		raftworld.Observe(w.Cluster, w.recorder)
	}
	if walk.Situations != nil {
		w.count(walk.Situations)
	}
	if w.steered = walk.Steered; w.steered {
		blind, aimed := append(w.menu, at(anyone, drift), at(anyone, reboot), at(anyone, repeatOld)), menuOf(aimed)
		w.menu = menuOf([]kind{{2, anyOf(blind)}, {1, anyOf(aimed)}})
	}
	return w
}

func anyOf(menu []func(*world)) func(*world) {
	return func(w *world) { oneOf(&w.rand, menu...)(w) }
}

// count adds the situations that the servers reach to a tally.
func (w *world) count(tally *situation.Tally) {
	watch, record := raftwatch.Watch{Tally: tally}, w.Observe
	w.Observe = func(e rafttest.Event) {
		switch e.Kind {
		case rafttest.Stepped:
			watch.Observe(string(e.Server.ID), e.Observation)
		case rafttest.Crashed:
			watch.Stop(string(e.Server.ID))
		}
		if record != nil {
			record(e)
		}
	}
}

// drawConfig has few heartbeats in an election timeout, and limits that a few entries reach.
func drawConfig(r *prng.Rand) raft.Config {
	const ms = time.Millisecond
	cfg := raft.Config{
		HeartbeatInterval: 75 * ms, LeaseTimeout: oneOf(r, 100*ms, 150*ms), ElectionTimeout: oneOf(r, 150*ms, 200*ms),
		SnapshotTimeout: 200 * ms, MaxAppendEntries: oneOf(r, 1, 2, 3, 64), MaxInflight: oneOf(r, 1, 3, 16),
		CacheBytes: oneOf(r, 1, 1, 200, 1<<20), MaxUncommittedBytes: oneOf(r, 300, 2000),
	}
	some := func() raft.Rules { return raft.Rules(r.IntN(int(raft.Extensions) + 1)) }
	few := some()
	few &= some()
	cfg.Without = oneOf(r, 0, 0, 0, few, some(), raft.Extensions)
	return cfg
}

func (w *world) populate() {
	w.note(nil, "%d voters, %d nonvoters, %d spare servers, without %v", w.voters, w.nonvoters, w.spares, w.cfg.Without)
	for line := range strings.Lines(w.variant.Summary("")) {
		w.note(nil, "%s", strings.TrimSpace(line))
	}
	ids := w.ids()
	for _, id := range ids {
		w.counts[id] = &counts{}
	}
	must(w.Bootstrap(ids[:w.voters], ids[w.voters:w.voters+w.nonvoters]))
	for _, id := range ids[w.voters+w.nonvoters:] {
		w.Add(id, raft.InitialState{})
	}
	w.last = w.Servers[0]
	w.committedConfig = w.last.Node.Status().Config
}

// maxServers is the most voters, nonvoters and spares that newWorld draws.
const maxServers = 5 + 1 + 2

func (w *world) ids() []raft.ID {
	ids := make([]raft.ID, w.voters+w.nonvoters+w.spares)
	for i := range ids {
		ids[i] = raft.ID('a' + rune(i))
	}
	return ids
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// note records a move that the events would not show.
func (w *world) note(s *rafttest.Server, format string, args ...any) {
	if w.recorder == nil {
		return
	}
	node := ""
	if s != nil {
		node = string(s.ID)
	}
	w.recorder.Add(w.Now, trace.Note, node, fmt.Sprintf(format, args...))
}

func (w *world) move(seed uint64) {
	w.rand = *prng.New(seed)
	oneOf(&w.rand, w.menu...)(w)
	w.checkLeases()
	w.checkSafety()
	if w.rand.Chance(1, 32) { // It reads all logs. The cluster also does so after each election.
		w.CheckLogMatching()
	}
}

// checkSafety checks figure 3 by the terms of the entries, which is cheap enough for each move.
func (w *world) checkSafety() {
	for _, s := range w.Servers {
		if s.Node != nil {
			w.checkServer(s)
		}
	}
}

func (w *world) checkServer(s *rafttest.Server) {
	v := w.safety.Observe(string(s.ID), &raft.Observation{Status: s.Node.Status(), Node: s.Node})
	invariant.Check(v == nil, "%v", v)
}

// after follows each input of a server.
func (w *world) after(s *rafttest.Server) {
	if w.last = s; s.Node == nil {
		return
	}
	s.FailReads, s.FailWrites = w.flaky && w.rand.Chance(1, 8), w.flaky && w.rand.Chance(1, 4)
	if !w.Lazy() {
		w.work(s)
	}
	w.noteCommit(s.Node)
	w.checkReads(s)
	w.release(s)
	if w.steered {
		w.checkStep(s)
	}
}

func (w *world) noteCommit(n *raft.Node) {
	if n.CommitIndex() <= w.committed {
		return
	}
	w.committed = n.CommitIndex()
	w.committedTerm, _ = n.Term(w.committed)
	if status := n.Status(); status.ConfigCommitted {
		w.committedConfig = status.Config
	}
}

func (w *world) work(s *rafttest.Server) {
	s.Work()
	for w.twoDisks && s.WriteChunk() {
		s.Work()
	}
	if w.compacts {
		s.Flush()
		s.Compact(s.Applied() + 1)
	}
}

func (w *world) checkReads(s *rafttest.Server) {
	for _, r := range s.Reads {
		if floor := w.reads[r.ID]; r.Err == nil && r.Index < floor {
			invariant.Check(false, "Fresh Reads: %s reads at %d, but %d was committed before the read began",
				s.ID, r.Index, floor)
		}
		if delete(w.reads, r.ID); r.Err == nil {
			w.served[s.ID] = max(w.served[s.ID], r.ID)
		}
	}
	s.Reads = s.Reads[:0]
}

// checkLeases reads under each lease. Clocks drift only within the fault model, so none may miss what is committed.
func (w *world) checkLeases() {
	for _, s := range w.Servers {
		if s.Node != nil {
			w.checkLease(s)
		}
	}
}

func (w *world) checkLease(s *rafttest.Server) {
	if index, ok := s.Node.LeaseRead(s.Now()); ok && index < w.committed {
		invariant.Check(false, "Fresh Reads: %s has a lease to read at %d, but %d is committed", s.ID, index, w.committed)
	}
}
