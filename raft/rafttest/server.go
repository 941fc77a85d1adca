package rafttest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/invariant"
	"concord/prng"
	"concord/raft"
)

// Server is a raft.Node with its disks.
type Server struct {
	ID   raft.ID
	Node *raft.Node // nil while the server is down
	// HoldDisk, HoldApply and HoldReads keep Settle from completing, respectively, disk writes, the application of
	// committed entries, and reads of the log or of snapshot chunks.
	HoldDisk, HoldApply, HoldReads bool
	// FailReads and FailWrites make reads of chunks and writes of received chunks fail.
	FailReads, FailWrites bool
	// Reads are the answers to ReadIndex so far.
	Reads []raft.ReadState
	// Judge checks each step. It is nil if Cluster.Unjudged is set.
	Judge *Judge

	c    *Cluster
	disk disk
	live state // of the state machine in memory, ahead of disk.state until Flush

	ahead   time.Duration // of the cluster's clock
	slow    time.Duration // in percent: see SlowClock
	lag     time.Duration // keeps the clock from jumping when slow changes
	rand    *prng.Rand
	working bool

	role    raft.RoleChange   // the last one
	written uint64            // the last index that was handed out to be written
	after   map[uint64]uint64 // for reads under way: an index that was committed when they began
	past    past
	image   *disk   // see TakeImage
	twin    *Server // the other machine with this ID: see Copy

	writes     []raft.Ready
	applies    []raft.Entry
	logReads   []raft.LogRead
	chunkReads []raft.ChunkRead
	chunkWrite *raft.ChunkWrite
}

// disk is what survives a crash.
type disk struct {
	hs      raft.HardState
	first   uint64
	entries []raft.Entry // [0] has index first
	state   state
	commit  uint64        // see StoreCommit
	lost    raft.Position // see LoseTail

	testimony raft.Testimony // see StoreTestimony

	base      raft.SnapshotMeta // of the entries before first
	stateless bool              // the state is lost, and only names the base
	spare     raft.SnapshotMeta // a state that was set aside

	received  []string // chunks of the snapshot being received
	receiving raft.Receiving
}

// state is the state machine: a hash of all that was applied, and the configuration.
type state struct {
	index, term uint64
	hash        uint64
	config      raft.Configuration
	configIndex uint64
}

func stateOf(meta *raft.SnapshotMeta) state {
	return state{index: meta.Index, term: meta.Term, config: meta.Config, configIndex: meta.ConfigIndex}
}

func (st *state) meta() raft.SnapshotMeta {
	return raft.SnapshotMeta{Index: st.index, Term: st.term, Config: st.config, ConfigIndex: st.configIndex}
}

// Role returns what the server's Readys have last said of its role. It is zero while the server is down.
func (s *Server) Role() raft.RoleChange { return s.role }

// Start starts a crashed or new server from its disk.
func (s *Server) Start() {
	st := raft.InitialState{
		HardState: s.disk.hs, Applied: s.disk.state.index, AppliedTerm: s.disk.state.term,
		Config: s.disk.state.config, ConfigIndex: s.disk.state.configIndex, FirstIndex: s.disk.first,
		Receiving: s.disk.receiving, Stateless: s.disk.stateless, Committed: s.disk.commit, Lost: s.disk.lost,
		Testimony: s.disk.testimony,
	}
	if behind := st.Applied + 1; behind >= s.disk.first {
		if skip := behind - s.disk.first; skip < uint64(len(s.disk.entries)) {
			st.Entries = slices.Clone(s.disk.entries[skip:])
		}
	}
	cfg := s.c.cfg
	if cfg.ID = s.ID; s.c.Configure != nil {
		s.c.Configure(&cfg)
	}
	if s.Judge != nil {
		cfg.Observe = s.Judge.Observe
	}
	s.observeSteps(&cfg)
	s.rand = s.c.rand.Fork(string(s.ID))
	s.rewind()
	n, err := raft.New(cfg, st, s.rand, s.Now())
	invariant.Check(err == nil, "rafttest: server %s does not start: %v", s.ID, err)
	s.Node, s.live = n, s.disk.state
	s.role, s.written = raft.RoleChange{Role: raft.Follower, Term: st.HardState.Term}, n.LastIndex()
	s.c.observe(Event{Kind: Started, Server: s})
	s.pump()
}

// rewind takes the chance out of a stepwise cluster: each input draws the same numbers.
func (s *Server) rewind() {
	if s.c.stepwise {
		*s.rand = *prng.New(0)
	}
}

// Crash stops the server. The argument is how many of the oldest pending writes still reach the disk, although the Node
// is never told so.
func (s *Server) Crash(durable int) {
	for _, rd := range s.writes[:min(durable, len(s.writes))] {
		s.disk.write(&rd)
	}
	s.Node, s.role = nil, raft.RoleChange{}
	s.c.observe(Event{Kind: Crashed, Server: s})
	clear(s.after)
	s.writes, s.applies, s.logReads, s.chunkReads, s.chunkWrite = nil, nil, nil, nil, nil
}

// Wipe crashes the server and replaces its disks by empty ones.
func (s *Server) Wipe() {
	s.Crash(0)
	s.replaceDisk(disk{first: 1})
}

func (s *Server) replaceDisk(d disk) {
	s.disk, s.live, s.past.forgot = d, d.state, true
	s.c.observe(Event{Kind: Wiped, Server: s})
	if s.Judge != nil {
		s.Judge.ReplaceDisk()
	}
}

// Tick ticks the server.
func (s *Server) Tick() {
	s.c.observe(Event{Kind: Ticked, Server: s})
	s.Node.Tick(s.Now())
	s.pump()
}

// Do calls f, which should call an input method of the server's Node, and then processes the resulting Readys.
func (s *Server) Do(f func(*raft.Node)) {
	f(s.Node)
	s.pump()
}

// pump takes all Readys, and does their effects now or keeps them for later.
func (s *Server) pump() {
	s.c.observe(Event{Kind: Changed, Server: s})
	if s.c.Lazy == nil || !s.c.Lazy() {
		s.drain()
	}
	if s.c.stepwise && !s.working {
		for s.working = true; s.work(); {
		}
		s.working = false
	}
	s.rewind()
}

func (s *Server) drain() {
	for s.Node.HasReady() {
		rd := s.Node.Ready()
		if r := rd.RoleChange; r != nil {
			s.c.trace("role     %s %v term=%d leader=%s", s.ID, r.Role, r.Term, orNone(r.Leader))
		}
		for _, id := range rd.Lost {
			s.c.trace("lost     %s has lost its log", id)
		}
		if w := rd.Witness; w.ID != "" {
			s.c.trace("witness  %s shows that %s has had %d/%d", w.ID, s.ID, w.Index, w.Term)
		}
		if rd.DroppedFrom != 0 {
			s.c.trace("dropped  %s from=%d", s.ID, rd.DroppedFrom)
		}
		s.c.send(rd.Messages)
		for _, r := range rd.Reads {
			s.c.trace("read     %s id=%d index=%d%s", s.ID, r.ID, r.Index, orNothing(r.Err))
		}
		s.Reads = append(s.Reads, rd.Reads...)
		s.applies = append(s.applies, rd.Committed...)
		s.logReads = append(s.logReads, rd.LogReads...)
		s.chunkReads = append(s.chunkReads, rd.ChunkReads...)
		if rd.ChunkWrite != nil {
			invariant.Check(s.chunkWrite == nil, "rafttest: two chunk writes at once")
			// What only waits for earlier writes may still wait: it writes nothing itself.
			writing := !rd.ChunkWrite.KeepsLog &&
				slices.ContainsFunc(s.writes, func(rd raft.Ready) bool { return rd.MustPersist() })
			invariant.Check(!rd.ChunkWrite.Done || !writing && len(s.applies) == 0, "rafttest: installation overlaps other work")
			s.chunkWrite = rd.ChunkWrite
		}
		if rd.MustPersist() || len(rd.AfterPersist) > 0 {
			w := raft.Ready{ID: rd.ID, HardState: rd.HardState, Entries: rd.Entries, AfterPersist: rd.AfterPersist}
			s.writes = append(s.writes, w)
		}
		if s.watch(&rd); rd.RoleChange != nil && s.role.Role == raft.Leader {
			s.c.check()
		}
	}
}

// Work completes all work that is not held, and delivers no messages.
func (s *Server) Work() {
	for s.work() {
	}
}

// work completes the oldest work of each kind that is not held, and tells whether there was any.
func (s *Server) work() bool {
	if s.Node == nil {
		return false
	}
	worked := s.Node.HasReady()
	s.drain()
	worked = !s.HoldDisk && s.Write() || worked
	worked = !s.HoldApply && s.Apply(len(s.applies)) || worked
	worked = !s.HoldReads && s.Read() || worked
	return !s.HoldDisk && s.WriteChunk() || worked
}

// Write makes the oldest write durable and tells whether there was one.
func (s *Server) Write() bool {
	if len(s.writes) == 0 {
		return false
	}
	rd := s.writes[0]
	if s.writes = s.writes[1:]; len(s.writes) == 0 {
		s.writes = nil
	}
	before := s.disk.hs
	s.disk.write(&rd)
	if rd.MustPersist() && s.c.Observe != nil {
		s.c.Observe(Event{Kind: Synced, Server: s, Text: strings.TrimSpace(describeWrite(&rd, before))})
	}
	s.c.send(rd.AfterPersist)
	if rd.MustPersist() {
		if s.c.Trace != nil {
			s.c.trace("durable  %s%s", s.ID, describeWrite(&rd, before))
		}
		s.Node.Persisted(s.Now(), rd.ID)
	}
	s.pump()
	return true
}

func (d *disk) write(rd *raft.Ready) {
	if rd.HardState != nil {
		d.hs = *rd.HardState
	}
	if len(rd.Entries) > 0 {
		at := rd.Entries[0].Index - d.first
		invariant.Check(at <= uint64(len(d.entries)), "rafttest: write leaves a gap before %d", rd.Entries[0].Index)
		d.entries = append(d.entries[:at:at], rd.Entries...)
	}
}

// Apply applies the oldest count committed entries and tells whether there was one.
func (s *Server) Apply(count int) bool {
	if count == 0 {
		return false
	}
	for _, e := range s.applies[:count] {
		s.live.apply(&e)
		s.c.history.check(s.ID, &e, s.live.hash)
	}
	if s.applies = s.applies[count:]; len(s.applies) == 0 {
		s.applies = nil
	}
	s.c.trace("applied  %s to=%d", s.ID, s.live.index)
	s.Node.Applied(s.Now(), s.live.index)
	s.pump()
	return true
}

// Read serves the oldest pending log read and the oldest pending chunk read, and tells whether any read was pending.
func (s *Server) Read() bool {
	worked := false
	if len(s.logReads) > 0 {
		r := s.logReads[0]
		s.logReads = s.logReads[1:]
		entries, err := s.disk.read(r)
		s.c.trace("log-read %s for=%s lo=%d got=%d%s", s.ID, r.For, r.Lo, len(entries), orNothing(err))
		s.Node.LogRead(s.Now(), r, entries, err)
		worked = true
	}
	if len(s.chunkReads) > 0 {
		r := s.chunkReads[0]
		s.chunkReads = s.chunkReads[1:]
		s.readChunk(r)
		worked = true
	}
	s.pump()
	return worked
}

func (d *disk) read(r raft.LogRead) ([]raft.Entry, error) {
	if r.Lo < d.first || r.Lo >= d.first+uint64(len(d.entries)) {
		return nil, errors.New("compacted")
	}
	entries := d.entries[r.Lo-d.first:]
	size := 0
	for i := range entries {
		size += len(entries[i].Data) + 48
		if i > 0 && (size > r.MaxBytes || entries[i].Index > r.Hi) {
			entries = entries[:i]
			break
		}
	}
	return slices.Clone(entries), nil
}

// readChunk cuts chunks from the state as of meta. The state is only a hash, so every chunk is the name of its place.
func (s *Server) readChunk(r raft.ChunkRead) {
	meta, k := r.Meta, 0
	if len(r.Cursor) == 0 {
		invariant.Check(s.HasState(), "rafttest: %s sends a snapshot, and has no state", s.ID)
		meta = s.live.meta()
	} else {
		k, _ = strconv.Atoi(string(r.Cursor))
	}
	if s.FailReads {
		s.Node.ChunkRead(s.Now(), r, raft.SnapshotMeta{}, nil, nil, false, errors.New("snapshot is gone"))
		return
	}
	s.c.trace("chunk    %s for=%s %d/%d of=%d", s.ID, r.For, k+1, s.c.chunks(), meta.Index)
	chunk, next := []byte(chunkName(meta.Index, k)), []byte(strconv.Itoa(k+1))
	s.Node.ChunkRead(s.Now(), r, meta, chunk, next, k+1 == s.c.chunks(), nil)
}

func (c *Cluster) chunks() int { return cmp.Or(c.SnapshotChunks, 3) }

func chunkName(index uint64, k int) string { return fmt.Sprintf("%d/%d", index, k) }

// WriteChunk writes the chunk of the snapshot being received, if there is one.
func (s *Server) WriteChunk() bool {
	w := s.chunkWrite
	if w == nil {
		return false
	}
	s.chunkWrite = nil
	if s.FailWrites {
		s.Node.ChunkWritten(s.Now(), *w, errors.New("disk is full"))
		s.pump()
		return true
	}
	if len(w.Cursor) == 0 {
		s.disk.received = nil
	}
	s.disk.received = append(s.disk.received, string(w.Chunk))
	s.disk.receiving = raft.Receiving{Index: w.Meta.Index, Term: w.Meta.Term, Leader: w.Leader, Next: w.Next}
	if w.Done && !w.Own {
		chunks := len(s.disk.received)
		invariant.Check(chunks == s.c.chunks(), "rafttest: snapshot of %d chunks installed", chunks)
		for k, chunk := range s.disk.received {
			invariant.Check(chunk == chunkName(w.Meta.Index, k), "rafttest: chunk %d of snapshot %d is %q", k, w.Meta.Index, chunk)
		}
	}
	before := s.live.index
	if w.Done {
		s.install(&w.Meta, w.KeepsLog)
	}
	s.Node.ChunkWritten(s.Now(), *w, nil)
	invariant.Check(s.live.index >= before, "rafttest: snapshot %d replaces the newer state %d", s.live.index, before)
	s.pump()
	return true
}

func (s *Server) install(meta *raft.SnapshotMeta, keepsLog bool) {
	if keepsLog {
		s.checkKeptLog(meta)
	} else {
		s.disk.base, s.disk.first, s.disk.entries, s.written = *meta, meta.Index+1, nil, meta.Index
	}
	s.live = stateOf(meta)
	if s.c.only != "" {
		s.c.history = nil // a server that runs alone has not seen what the snapshot's sender has applied
	} else {
		h := s.c.history[meta.Index]
		invariant.Check(h.term == meta.Term, "rafttest: snapshot %d has term %d, not %d", meta.Index, meta.Term, h.term)
		s.live.hash = h.hash
	}
	s.disk.state, s.disk.stateless, s.disk.receiving = s.live, false, raft.Receiving{}
	s.c.trace("install  %s snapshot=%d", s.ID, meta.Index)
}

// Flush makes the state machine durable.
func (s *Server) Flush() { s.disk.state = s.live }

// StoreCommit stores the commit index for the next start, capped at the last index on disk.
func (s *Server) StoreCommit() {
	st := s.Node.Status()
	s.disk.commit = min(st.CommitIndex, st.StableIndex)
}

// Compact deletes the entries below index first from the durable log. It never deletes entries that the durable state
// machine lacks (see Flush).
func (s *Server) Compact(first uint64) {
	first = min(first, s.disk.state.index+1)
	if first <= s.disk.first {
		return
	}
	base := &s.disk.base
	for _, e := range s.disk.entries[:first-s.disk.first] {
		if base.Index, base.Term = e.Index, e.Term; e.Config != nil {
			base.Config, base.ConfigIndex = *e.Config, e.Index
		}
	}
	s.disk.entries = slices.Clone(s.disk.entries[first-s.disk.first:])
	s.disk.first = first
	s.Node.Compacted(s.Now(), first)
	s.pump()
}

// Applied returns the index the state machine has reached.
func (s *Server) Applied() uint64 { return s.live.index }

// Pending returns how many committed entries wait to be applied and how many writes to be durable.
func (s *Server) Pending() (applies, writes int) { return len(s.applies), len(s.writes) }
