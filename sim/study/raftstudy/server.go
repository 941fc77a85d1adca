package raftstudy

import (
	"time"

	"concord/prng"
	"concord/raft"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/wire/raftwire"
)

// server is the program that drives a raft.Node.
type server struct {
	*host
	*raft.Node
	storage
	requests
	id       raft.ID
	timeouts *prng.Rand
	view     raft.RoleChange
	wakes    time.Duration
}

func newServer(h *host) *server {
	s := &server{host: h, id: idOf(h.index), timeouts: h.rng.Fork("raft")}
	h.c.servers = append(h.c.servers, s)
	return s
}

func (s *server) start() (err error) {
	if s.Node == nil && s.index < s.c.Servers {
		if s.storage, err = s.c.firstDisk(); err != nil {
			return err
		}
	}
	cfg := s.c.configOf(s.index)
	cfg.ID, s.wakes, s.view = s.id, raft.Never, raft.RoleChange{Role: raft.Follower, Term: s.saved.Term}
	s.requests = requests{proposed: map[uint64]*request{}, asked: map[uint64]*request{}}
	s.Node, err = raft.New(cfg, s.reopen(), s.timeouts, s.Now())
	return err
}

func (s *server) role() role { return role{term: s.view.Term, leads: s.view.Role == raft.Leader} }

func (s *server) receive(_ int, message any) { s.Step(s.Now(), *message.(*raft.Message)) }

func (s *server) wake() {
	if s.wakes <= s.Now() {
		s.wakes = raft.Never
		s.Tick(s.Now())
	}
}

func (s *server) refused(peer int) {
	s.input(func() { s.PeerUnreachable(s.Now(), s.c.servers[peer].id) })
}

func (s *server) closed(peer int) {
	s.input(func() {
		if s.view.Leader == s.c.servers[peer].id {
			s.LeaderConnectionLost(s.Now())
		}
	})
}

func (s *server) typeOf(message any) string { return message.(*raft.Message).Type.String() }

func (s *server) describe(message any) trace.Detail {
	d := rafttrace.Message(message.(*raft.Message))
	rafttrace.Rename(d.Configs, s.nameOf)
	return d
}

func (s *server) status() trace.Status {
	status := rafttrace.Status(new(s.Status()), func(uint64) (uint64, bool) { return 0, false }, s.nameOf)
	status.Log = s.runs()
	return status
}

func (s *server) nameOf(id raft.ID) string { return s.c.server(id).name }

func (s *server) sendAll(messages []raft.Message) {
	for i := range messages {
		c, m := s.c, &messages[i]
		if c.withheld != nil && c.withheld(m) {
			continue
		}
		to := c.server(m.To).index
		c.encoded = raftwire.Append(c.encoded[:0], m)
		c.Note("send", uint64(m.Type), uint64(to), m.Term, m.PrevIndex, m.Commit, uint64(len(c.encoded)))
		s.send(0, to, m, len(c.encoded), m.Urgent())
	}
}

// flush does what the server wants done, and plans when to wake it.
func (s *server) flush(bool) {
	c := s.c
	for s.HasReady() {
		rd := s.Ready()
		s.sendAll(rd.Messages)
		s.store(&rd)
		s.apply(rd.Committed)
		if rd.RoleChange != nil {
			s.view = *rd.RoleChange
		}
		s.checkState(&rd)
		s.answer(&rd)
	}
	for _, watch := range c.watchers {
		watch(s)
	}
	s.write()
	if at := max(s.Now(), s.NextDeadline()); at < s.wakes {
		s.wakes = at
		s.after(at-c.Now(), "timer", func() {
			if s.wakes == at {
				s.ring()
			}
		})
	}
}

func (s *server) apply(entries []raft.Entry) {
	for _, e := range entries {
		s.applied.Index, s.applied.Term = e.Index, e.Term
		if e.Type == raft.EntryConfig {
			s.applied.Config, s.applied.ConfigIndex = *e.Config, e.Index
		}
	}
	if len(entries) > 0 {
		s.c.commits = true
		s.Applied(s.Now(), s.applied.Index)
	}
}
