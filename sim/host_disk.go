package sim

import (
	"context"
	"errors"
	"time"

	"concord/agent/node"
	"concord/agent/node/login"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/trace"
	"concord/sim/trace/safety/running"
	"concord/store/raftlog"
	"concord/transport"
)

// disk is a host's disk, with the tasks that wait for it: the Raft log, the state, and small files.
type disk struct {
	h     *Host
	logs  *logDisk
	state *stateDisk
	files map[string][]byte

	volume *volume // nil: the disk has no size
	// safety checks the servers that have started without their volumes, whose logs are new; nil: the world's checker.
	safety *running.Checker

	log     *raftlog.Log
	machine *machine.Machine
	before  uint64 // the last entry that the machine had applied in earlier lives
	marked  markFloor

	writes  []node.PersistTask // issued, not being written
	batch   []node.PersistTask // being written
	writing bool
	applies []node.ApplyTask
	busy    bool          // applying
	told    time.Duration // when the last completion reaches the node: they come in order
	saved   time.Duration // when the last small file is written: they are, too

	stalled time.Duration
	slow    time.Duration
	full    int  // faults that make it so
	failing bool // the next write fails
	trap    int  // 1: crash after the next write, before the node hears of it; 2: just before the write is done

	stuckUntil time.Duration // the state machine completes no task before
	slowApply  time.Duration // is added to each of its tasks

	issued logTerms       // the log as the node believes it to be
	synced logTerms       // the log as it is on the disk
	hard   raft.HardState // on the disk

	lostTail raft.Position // where the log ended when its last batch was damaged

	unaware   bool   // the disk went back, and its server has not stored that yet
	onNoticed func() // if not nil, it is called when the server has

	judge *rafttest.Judge // of the server that runs on it
}

func newDisk(h *Host) *disk {
	make := newEngine(h.w.Options)
	state := &stateDisk{make: make, current: make()}
	if h.w.Options.hasFault("state-rot", "state-loss", "log-loss") {
		state.block = &block{}
	}
	return &disk{h: h, logs: newLogDisk(), state: state, files: map[string][]byte{}}
}

// open recovers everything durable.
func (d *disk) open() (node.Disk, error) {
	var err error
	if d.log, err = d.logs.open(); err != nil {
		return node.Disk{}, err
	}
	if d.machine, err = machine.OpenChunked(d.state, d.h.w.Options.ChunkBytes); err != nil {
		return node.Disk{}, err
	}
	found, err := node.Recover(d.log, d.machine)
	if found.Raft.Stateless && d.state.spare == nil && !d.state.dropped { // the repair would hide the bug that has caused this
		err = errors.New("the log does not reach back to the state, although no fault has taken that")
	}
	d.issued = termsOf(found)
	d.synced, d.hard = d.issued.clone(), found.Raft.HardState
	if err == nil {
		d.h.w.checks.opened(d.h, found.Raft.Testimony)
	}
	return found, err
}

// crash loses everything that was not durable. Some of the writes under way, or in the queue, may have reached the
// disk.
func (d *disk) crash() {
	if pending := append(d.batch, d.writes...); len(pending) > 0 && d.log != nil {
		d.reach(pending[:d.h.rng.IntN(len(pending)+1)])
	}
	d.writes, d.batch, d.applies, d.writing, d.busy, d.trap = nil, nil, nil, false, false, 0
	if d.log != nil && d.h.doomed { // its log is not repaired yet
		d.h.w.checks.loses(d.h)
	}
	d.saved, d.marked = 0, markFloor{index: d.marked.index, testified: d.marked.testified}
	cached := d.logs.fs
	if d.logs.crash(); d.log != nil && d.h.rng.Chance(2, 3) { // only the process was killed
		d.h.w.checks.verify("storage", d.logs.keepTestimony(cached))
	} else if d.log != nil {
		d.marked.testified = raft.Position{}
	}
	d.state.crash(d.h.rng.Chance(1, 2))
	if d.machine != nil {
		d.before = max(d.before, d.machine.Index())
		d.state.current.Abandon(d.machine)
	}
	d.log, d.machine = nil, nil
}

// reach puts tasks on the disk.
func (d *disk) reach(tasks []node.PersistTask) {
	if err := d.log.Write(tasks...); err != nil {
		d.h.w.fail("storage", "%s: %v", d.h.name, err)
		return
	}
	for _, t := range tasks {
		d.synced.take(t)
		d.marked.durable(&t)
		d.issued.trim(t)
		if t.HardState != nil {
			d.h.w.checks.hardState(d.h, *t.HardState)
			d.hard = *t.HardState
		}
	}
}

// delay is how long a synced write takes.
func (d *disk) delay() time.Duration {
	w := d.h.w
	t := w.faults.FsyncTime
	return max(0, d.stalled-w.Now()) + d.slow + d.h.rng.Duration(t/2, t*3/2)
}

// later calls f after a while, unless the host crashes before.
func (h *Host) later(d time.Duration, kind string, f func()) {
	epoch := h.epoch
	if h.state != hostDown {
		h.tasks++
	}
	h.w.After(d, kind, h.index, func() {
		if h.epoch == epoch {
			h.tasks = max(0, h.tasks-1)
			f()
		}
	})
}

// completed tells the node of a completion a little later, in the order of the completions.
func (h *Host) completed(kind string, f func()) {
	d := h.disk
	d.told = max(d.told+1, h.w.Now()+h.rng.Duration(0, 200*time.Microsecond))
	h.later(d.told-h.w.Now(), kind, f)
}

// Persist queues a write to the Raft log.
func (h *Host) Persist(t node.PersistTask) {
	d := h.disk
	h.w.checks.persisting(h, &t)
	d.marked.issued(h, &t)
	h.chargeEntries(t.Entries)
	if len(t.Entries) > 0 {
		truncates := t.Entries[0].Index <= d.issued.last()
		d.issued.write(t.Entries)
		if truncates {
			h.w.checks.inForce(h)
		}
	}
	d.writes = append(d.writes, t)
	d.write()
}

// write makes the disk take all waiting tasks in one batch.
func (d *disk) write() {
	if d.writing || len(d.writes) == 0 {
		return
	}
	d.writing = true
	d.batch, d.writes = d.writes, nil
	if d.h.w.interrupter != nil { // a crash may keep any first part of a batch, so each task is a step
		d.batch, d.writes = d.batch[:1:1], d.batch[1:]
	}
	written := d.written
	if !d.batch[0].Probe { // which is no step of a repair
		written = d.h.writing("the log", written)
	}
	d.h.later(d.delay(), "fsync", d.volume.patiently(d.batchBytes, keptFromLog, written))
}

// batchBytes is about what the batch adds to the log.
func (d *disk) batchBytes() (size int64) {
	for _, t := range d.batch {
		for i := range t.Entries {
			size += int64(len(t.Entries[i].Data))
		}
	}
	return size
}

// written ends the write of a batch.
func (d *disk) written() {
	h := d.h
	switch {
	case d.trap == 2:
		h.crash("crashed as a write was about to end")
		return
	case d.full > 0:
		d.batch, d.writes = nil, nil
		h.diskError("its disk is full")
		return
	case d.failing:
		d.failing = false
		h.diskError("a write of its disk failed")
		return
	}
	last := d.batch[len(d.batch)-1].Seq
	d.reach(d.batch)
	d.batch, d.writing = nil, false
	if d.trap == 1 {
		h.crash("crashed as a write had just ended")
		return
	}
	// The completion is an event of its own, so that a crash can come between the two.
	h.completed("persisted", func() {
		h.inputOf(node.PriorityOfDone(node.Persisted(last)), 0, func() {
			h.w.tracer.add(h, trace.Sync, "")
			h.node.OnDone(node.Persisted(last))
		})
	})
	d.write()
}

// Apply queues a change of the state machine.
func (h *Host) Apply(t node.ApplyTask) {
	if len(t.Entries) > 0 {
		h.w.checks.committed(h, t.Entries)
	}
	h.disk.applies = append(h.disk.applies, t)
	h.disk.apply()
}

func (d *disk) apply() {
	if d.busy || len(d.applies) == 0 {
		return
	}
	d.busy = true
	t := d.applies[0]
	d.applies = d.applies[1:]
	h := d.h
	took := h.rng.Duration(10*time.Microsecond, 300*time.Microsecond) + h.applying(t.Entries)
	took += max(0, d.stuckUntil-h.w.Now()) + d.slowApply
	apply := func() {
		if t.Flush {
			d.busy = false
			d.flush(node.Flush(d.machine, t))
			d.apply()
			return
		}
		done := &node.ApplyDone{Task: t, Err: errRefused}
		if t.Chunk == nil || !h.w.refuses(failedCatchUp) {
			done = node.ApplyTo(d.machine, t)
		}
		if done.Err != nil && t.Chunk == nil {
			h.w.fail("storage", "%s: %v", h.name, done.Err)
			return
		}
		h.w.checks.applied(h, done)
		h.w.checks.keyCaches(h, done)
		d.busy = false
		h.completed("applied", func() { h.done(done) })
		d.apply()
	}
	if t.Chunk != nil { // entries reach the disk only with the next flush
		apply = h.writing("a snapshot", apply)
		if d.volume != nil {
			took += d.volume.chunkTime
		}
	}
	h.later(took, "apply", apply)
}

// flush ends a flush, while other changes are applied.
func (d *disk) flush(end func() *node.ApplyDone) {
	h := d.h
	unflushed := func() int64 { return d.state.metered().unflushed }
	h.later(d.delay(), "flush", d.volume.patiently(unflushed, keptFromFlush, h.writing("the state", func() {
		done := end()
		if done.Err != nil {
			h.w.fail("storage", "%s: %v", h.name, done.Err)
			return
		}
		h.completed("flushed", func() { h.done(done) })
	})))
}

// Fetch reads the entries or chunks that a follower lacks.
func (h *Host) Fetch(t node.FetchTask) {
	h.later(h.rng.Duration(50*time.Microsecond, 2*time.Millisecond), "fetch", func() {
		done := node.FetchFrom(h.disk.log, h.disk.machine, t)
		if (t.Log == nil || t.Log.For != h.raftID()) && h.w.refuses(failedCatchUp) {
			done = &node.FetchDone{Task: t, Err: errRefused}
		}
		h.done(done)
	})
}

// Trust has the credentials that the host's connections prove, and demand.
func (h *Host) Trust(c transport.Credentials) { h.trusts = c }

// Save writes a file. A crash before it is done leaves the old one.
func (h *Host) Save(name string, data []byte) {
	d := h.disk
	d.saved = max(d.saved+1, h.w.Now()+d.delay())
	h.later(d.saved-h.w.Now(), "save", h.writing(name, func() { h.disk.files[name] = data }))
}

// SaveKeyring writes a keyring like a file. A crash may come before the node hears of it.
func (h *Host) SaveKeyring(t node.KeyringTask) {
	h.later(h.disk.delay(), "keyring", func() {
		h.disk.files[t.Name] = t.Data
		h.completed("keyring kept", func() { h.input(func() { h.node.OnDone(&node.KeyringDone{Task: t}) }) })
	})
}

// Prove checks the proofs of clients as real servers do. Only keys in the settings of a method are known in here.
func (h *Host) Prove(t node.ProofTask) {
	v := login.Verifier{Datacenter: h.w.Datacenter, Now: h.wallTime}
	h.completed("proof checked", func() { h.input(func() { h.node.OnDone(v.Check(context.Background(), t)) }) })
}

// Foreign leaves the tasks that concern Consul's agents to the suite that plays these agents.
func (h *Host) Foreign(t node.ForeignTask) {
	for _, see := range h.w.hooks.onForeignTask {
		see(h, t)
	}
}

// Certify gives everybody the same certificate, because the real ones are random.
func (h *Host) Certify(t node.CertifyTask) {
	if carriesOut := h.w.hooks.carriesOut; carriesOut != nil && carriesOut(h, t) {
		return
	}
	resp := &wire.Response{Reply: &wire.Reply{Certificate: "certificate"}}
	h.completed("certificate signed", func() {
		h.input(func() { h.node.OnDone(&node.CertifyDone{Number: t.Number, Response: resp}) })
	})
}

var _ node.Env = (*Host)(nil)
