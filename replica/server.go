package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/replica/logwriter"
	"concord/store/raftlog/wal"
	"concord/transport"
)

// server is the event loop: a protocol.Node that drives a raft.Node. Inputs only fill queues. Flush does what is due.
// The disk and the user's machine work in background jobs.
type server struct {
	*folder
	now      time.Duration
	stopped  bool
	warned   map[string]time.Duration // when a warning may be logged again
	counters Counters
	ledTerm  uint64 // the last term that counted as a change of leader

	raft          *raft.Node
	view          raft.RoleChange
	nextHeartbeat map[raft.ID]time.Duration
	directory     directory

	writes  logwriter.Queue
	unsaved []wal.Task // wait for the write that is under way
	writing bool

	testified []raft.Reach // see storeTestimony
	testifyAt time.Duration

	applying
	stalls     stalls
	lagging    lagging
	deadlines  deadlines
	commands   commands
	copies     copies
	reads      reads
	orders     reads // have their own rounds, because those of reads may all wait for the machine
	lastReadID uint64
	leadership leadership
	snapshots  snapshots
	transfers  transfers
	backups    []*protocol.Call // wait for a snapshot
	loan       *loan            // of the backup that is being written
	seeker     seeker
	succession succession
	claimAt    time.Duration
	membership membership
	goals      goals
}

// open starts a server from its folder.
func open(env *protocol.Env, cfg Config) (protocol.Node, error) {
	s := &server{now: env.Now(), warned: map[string]time.Duration{}, nextHeartbeat: map[raft.ID]time.Duration{},
		directory: directory{}}
	s.commands = commands{session: env.Rand.Uint64(), due: protocol.Never}
	s.lastReadID = env.Rand.Uint64() // a response may arrive after a restart
	s.membership.due, s.goals.due, s.transfers.sweepAt = protocol.Never, protocol.Never, protocol.Never
	err := openFolder(env, cfg, func(f *folder) error {
		s.folder = f
		if err := f.checkOwner(); err != nil {
			return err
		}
		if err := f.openMachine(); err != nil {
			return err
		}
		if err := s.resume(); err != nil {
			return err
		}
		s.seeker = s.newSeeker()
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// resume loads the state, and starts Raft behind it.
func (s *server) resume() error {
	saved, err := s.load()
	if err != nil {
		return err
	}
	committed := s.committed()
	initial, err := s.log.Resume(committed)
	if err != nil {
		return err
	}
	if s.self.ID == "" {
		s.self = record{ID: newID(s.env, s.cfg.Nonvoter), Address: s.env.Self}
		if err := s.log.Claim(string(s.self.ID)); err != nil {
			return err
		}
	}
	if err := s.watchLogEnd(initial.Lost); err != nil {
		return err
	}
	s.now = s.env.Now()
	s.divergence = s.newDivergence()
	s.adopt(saved, committed)
	if err := s.readCopies(); err != nil {
		return err
	}
	s.directory.heard(s.self.ID, s.env.Self)
	cfg := s.cfg.Raft
	cfg.ID = s.self.ID
	if s.raft, err = raft.New(cfg, initial, s.env.Rand.Fork("raft"), s.now); err != nil {
		return err
	}
	s.raft.MayForm(s.now, initial.Lost.Index == 0) // an empty log under this ID has then never had entries
	return nil
}

func (s *server) OnRequest(c *protocol.Call) {
	q, ok := c.Request.(*Request)
	if !ok {
		c.Refuse(fmt.Errorf("a request of type %T: call the server through replica.Connect", c.Request))
		return
	}
	switch q.kind {
	case statusRequest:
		c.Respond(s.status())
		return
	case leadRequest:
		s.leadership.waiting.add(c)
		return
	case addRequest, removeRequest, transferRequest:
		s.orders.waiting.add(c)
		explain(c, s.whyOrdersWait())
		return
	case applyRequest:
		if q.term != 0 && !s.leadsIn(q.term) {
			c.Refuse(ErrNotLeader)
			return
		}
		s.commands.waiting.add(c)
		s.commands.timed = s.commands.timed || c.Deadline != 0
	case staleRequest:
		s.reads.stale.add(c)
	default:
		s.reads.waiting.add(c)
	}
	if why := s.whyCallsWait(); why != "" {
		explain(c, why)
	}
}

// whyCallsWait is "" if the server knows of no obstacle.
func (s *server) whyCallsWait() string {
	if s.stalls.reason() != "" || s.view.Leader != "" {
		return s.stalled()
	}
	return s.whyNoLeader()
}

// explainAll notes why the calls wait that need a leader, the disk or the state machine.
func (s *server) explainAll(why string) {
	calls := slices.Concat(s.commands.waiting.calls, s.reads.calls(), s.backups)
	for _, p := range s.commands.pending {
		calls = append(calls, p.calls...)
	}
	for _, h := range s.deadlines.held {
		calls = append(calls, h.Call)
	}
	for _, c := range s.orders.calls() {
		explain(c, s.whyOrdersWait())
	}
	for _, c := range calls {
		explain(c, why)
	}
}

func (s *server) OnTimer() {}

func (s *server) OnPeerEvent(e transport.Event) {
	s.now = s.env.Now()
	for _, member := range s.directory.at(s.members(), e.Peer) {
		s.raft.PeerUnreachable(s.now, member.ID)
		if e.Type == transport.Refused && member.ID == s.view.Leader {
			s.raft.LeaderConnectionLost(s.now)
		}
	}
}

func (s *server) Flush() {
	s.now = s.env.Now()
	if s.raft.NextDeadline() <= s.now {
		s.raft.Tick(s.now)
	}
	differencesDue := s.settleDifferences()
	s.stayIfLed()
	s.seek()
	s.pilot()
	s.sweep()
	s.storeTestimony()
	s.sendCommands()
	due := protocol.Never
	for more := true; more && !s.stopped; more = s.raft.HasReady() {
		for s.raft.HasReady() {
			s.carryOut(s.raft.Ready())
		}
		s.writeLog()
		s.serveReads()
		s.serveOrders()
		s.useMachine()
		s.beginDuties()
		s.pursueGoals()
		s.sendCommands()
		s.askForReads(&s.reads)
		s.askForReads(&s.orders)
		due = s.watchStalls()
	}
	s.backlog.noteFresh(s.raft.Fresh(), s.raft.CommitIndex(), s.applied.Meta.Index)
	if due = min(due, differencesDue, s.claim(), s.due()); due != protocol.Never {
		due -= s.now
	}
	s.env.SetTimer(due)
}

func (s *server) due() time.Duration {
	due := min(s.raft.NextDeadline(), s.membership.due, s.goals.due, s.transfers.sweepAt, s.retryDue())
	if s.view.Leader == "" {
		return min(due, s.seeker.due)
	}
	return min(due, s.commands.due, s.reads.due(), s.orders.due())
}

func (s *server) carryOut(rd raft.Ready) {
	if rd.RoleChange != nil {
		s.onRole(*rd.RoleChange)
	}
	s.sendRaft(rd.Messages)
	s.copies.add(rd.Entries...)
	s.writes.AddReady(s.now, s, &rd)
	if len(rd.Committed) > 0 {
		s.onCommitted(rd.Committed)
	}
	for _, r := range rd.Reads {
		s.onReadIndex(r)
	}
	for _, r := range rd.LogReads {
		s.readLog(r)
	}
	for _, r := range rd.ChunkReads {
		s.readChunk(r)
	}
	if rd.ChunkWrite != nil {
		s.writeChunk(*rd.ChunkWrite)
	}
	if len(rd.Entries) > 0 {
		s.divergence.Appended(rd.Entries[0].Index)
	}
	for _, id := range rd.Lost {
		s.onLost(id)
	}
	if w := rd.Witness; w.ID != "" {
		s.env.Log.Error("replica: "+wentBack, "server", s.env.Self, "witness", s.directory.of(w.ID), "had", w.Index)
	}
	if rd.Contradicted != "" {
		s.stop(fmt.Errorf("the log of the leader %s contradicts committed entries here: was a folder restored from a "+
			"backup? To follow that leader, start this server with an empty folder"+keepFolder, s.directory.of(rd.Contradicted)))
	}
}

func (s *server) onRole(c raft.RoleChange) {
	if c.Leader != "" && c.Leader != s.view.Leader {
		s.env.Log.Info("replica: new leader", "server", s.env.Self, "leader", s.directory.of(c.Leader), "term", c.Term)
	}
	if c.Leader != "" && c.Term > s.ledTerm {
		s.ledTerm = c.Term
		s.counters.LeaderChanges++
	}
	s.view = c
	clear(s.nextHeartbeat)
	s.leadership.end(ErrNotLeader)
	s.commands.onRole()
	s.deadlines.onRole()
	s.orders.retryAt, s.lagging.takers = 0, nil
	s.reads.retryAt, s.transfers.waiting, s.transfers.held = 0, nil, nil
	s.membership = membership{due: s.now}
}

func (s *server) leads() bool { return s.view.Role == raft.Leader }

// cluster is the ID of this server's cluster; empty: it has not joined one.
func (s *server) cluster() string { return s.applied.Meta.Config.Cluster }

// name is that of the cluster that this server is in, or looks for.
func (s *server) name() string {
	if s.cluster() == "" {
		return s.cfg.Cluster
	}
	return s.applied.Name
}

func (s *server) stop(err error) {
	if !s.stopped {
		s.stopped = true
		s.env.Log.Error("replica: the server stops", "server", s.env.Self, "error", err)
		s.Interrupt()
		s.env.Stop(err)
	}
}

// warnEvery limits each warning, because others can cause most of them.
const warnEvery = 10 * time.Second

func (s *server) warn(message string, args ...any) {
	if s.now >= s.warned[message] {
		s.warned[message] = s.now + warnEvery
		s.env.Log.Warn("replica: "+message, append([]any{"server", s.env.Self}, args...)...)
	}
}

// background runs work beside the server, and then done with its error.
func (s *server) background(work func() error, done func(error)) {
	var err error
	s.env.Background(func() { err = work() }, func() {
		s.now = s.env.Now()
		done(err)
	})
}

// Interrupt implements protocol.Interrupter.
func (s *server) Interrupt() {
	s.applier.interrupt()
	s.leadership.end(ErrStopped)
	if s.loan != nil {
		s.loan.cancel()
	}
}

// Close is called by the host when no work runs any more.
func (s *server) Close() error {
	return errors.Join(s.awaitLoan(), s.close())
}
