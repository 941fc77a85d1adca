package raftspec

import (
	"slices"
	"strings"
	"time"

	"concord/spec"
)

// Server is the state of one server in the specification. It follows from the server's inputs, and never from what the
// server says of itself.
type Server struct {
	id       string
	settings Settings

	role         Role
	term         uint64
	vote, leader string
	log          Log
	commit       uint64
	applied      uint64
	forming      bool
	stateless    bool

	disk    mark   // what is durable
	writes  []mark // what is on its way to the disk, oldest first
	written uint64 // the last entry of the log that is on the disk or on its way

	earlierCommit uint64 // the highest commit index of its earlier lives on this disk

	timer         time.Duration
	timerRestart  restartKind     // within a step
	votes         map[string]bool // that others have granted in this campaign
	orderedBefore time.Duration   // a leader has ordered this campaign before that time of its own; 0: none has
	countedOn     bool            // as a nonvoter it has refused an older log, and has heard no leader since

	// As a follower.
	matched    uint64 // the log equals that of this term's leader up to here
	asked      stamp  // the newest of this term's leader
	learned    uint64 // a leader has said that the log is committed up to here
	offers     []offer
	installing Point
	admission  uint64 // the ID of an empty server's question; 0: none is open
	admitter   string // the leader that has answered it
	grantedAt  Point  // the last entry that was committed then
	admittedAt Point  // the same for the admission with which the log began; it is persistent
	promise    promise
	heardAt    time.Duration // of the last reason to believe in a leader

	// As a witness, and before one.
	witnessed  []Reach // the newest that it has heard or told of each server, ordered by the servers
	rolledBack bool    // it knows that its disk went back
	dropped    uint64  // the first of the entries that it has dropped for that reason; 0: none

	// As a leader.
	termStart   uint64        // the index of this term's first entry; 0: the server has not led in this term
	peers       []peer        // ordered by ID
	graceEnds   time.Duration // until then its timers may be those of an earlier configuration, or of earlier timeouts
	round       uint64        // the newest that was sent
	lease       time.Duration // how long one lasts
	leaseFrom   time.Duration // messages that were sent earlier grant no lease
	handingOver bool

	reads     []openRead
	questions map[uint64]question // of all lives

	// What the server says of itself against a waived rule.
	ownConfig *Config // nil: it uses the newest
	ownLease  time.Duration
}

// mark is the persistent state at one moment, with the last index in place of the log.
type mark struct {
	term uint64
	vote string
	last uint64

	rolledBack bool
}

// stamp is what a response echoes, for leases and reads.
type stamp struct {
	sentAt time.Duration
	round  uint64
}

// restartKind says whether the election timer may or must have started again.
type restartKind uint8

const (
	mayRestart restartKind = iota + 1
	mustRestart
)

// offer is a snapshot that the leader of a term has sent.
type offer struct {
	snapshot Log
	term     uint64
}

// promise is a follower's side of a lease.
type promise struct {
	length time.Duration
	until  time.Duration
	// term and sentAt are those of the newest message that asked for it.
	term   uint64
	sentAt time.Duration
	// Until unknownUntil the server may be bound by a promise from before its restart.
	unknownUntil time.Duration
}

// peer is what a leader has sent to a follower in this term, and what the responses have shown.
type peer struct {
	id    string
	match uint64
	echo  time.Duration // the newest SentAt; -1: none
	round uint64
	// sentAt and heardAt are the times of the last message to it, and from it.
	sentAt, heardAt time.Duration
}

// openRead is a read that has no answer yet.
type openRead struct {
	Read
	// round and asked are the server's newest round and the number of its questions when the read began.
	round     uint64
	asked     int
	confirmed bool
	floor     uint64 // the lowest index that may answer it
}

// question is a ReadIndex that a follower has sent.
type question struct {
	number int // counts from 1; 0: it is from before a restart
	lease  bool
}

// Args are the arguments of an action. Each action uses Now and a few of the others.
type Args struct {
	Now      time.Duration
	Message  *Message
	Request  *Message
	Index    uint64
	Point    Point
	Log      *Log
	Config   Config
	Disk     *Disk
	Settings *Settings
	Read     Read
	Match    Match
	Reach    Reach
	State    *State
	// News says that a write has become durable or a match has risen, so that the leader had to look for a commit.
	News bool
}

type (
	guard  = spec.Guard[Server, Args]
	guards = []*guard
	action = spec.Action[Server, Args]
)

const safety, choice = spec.Safety, spec.Choice

// rule returns a guard that only a faulty server runs into.
func rule(name string, kind spec.Kind, section, text string, holds func(s *Server, a *Args) bool) *guard {
	return &guard{Rule: spec.Rule{Name: name, Kind: kind, Section: section, Text: text}, Holds: holds}
}

// routine returns a guard that refuses in correct runs too.
func routine(name string, kind spec.Kind, section, text string, holds func(s *Server, a *Args) bool) *guard {
	g := rule(name, kind, section, text, holds)
	g.Routine = true
	return g
}

func (s *Server) last() uint64 { return s.log.Last().Index }

// config returns the configuration that the server uses.
func (s *Server) config() Config {
	if s.ownConfig != nil {
		return *s.ownConfig
	}
	return s.log.config()
}

// quorum tells whether those voters for which in holds are a quorum. A nil isQuorum asks for a majority.
func (s *Server) quorum(isQuorum func(voters, set []string) bool, in func(id string) bool) bool {
	c := s.config()
	return quorumOf(c.Voters, isQuorum, in) && (len(c.Outgoing) == 0 || quorumOf(c.Outgoing, isQuorum, in))
}

func quorumOf(voters []string, isQuorum func(voters, set []string) bool, in func(id string) bool) bool {
	if isQuorum != nil && len(voters) > 0 {
		return isQuorum(voters, slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return !in(id) }))
	}
	count := 0
	for _, id := range voters {
		if in(id) {
			count++
		}
	}
	return 2*count > len(voters)
}

func (s *Server) soleVoter() bool {
	c := s.config()
	return slices.Equal(c.Voters, []string{s.id}) && len(c.Outgoing) == 0
}

// alone tells whether no other server can be a leader. One that has removed itself leads until that is committed.
func (s *Server) alone() bool {
	for _, c := range slices.Backward(s.log.Configs) {
		if slices.ContainsFunc(slices.Concat(c.Voters, c.Outgoing), func(id string) bool { return id != s.id }) {
			return false
		}
		if c.Index <= s.commit {
			break
		}
	}
	return true
}

// mayBeVoter tells whether id is a voter in the committed configuration or in a later one, since any of them may last.
func (s *Server) mayBeVoter(id string) bool {
	for _, c := range slices.Backward(s.log.Configs) {
		if c.hasVoter(id) {
			return true
		}
		if c.Index <= s.commit {
			break
		}
	}
	return s.config().hasVoter(id)
}

func (s *Server) peer(id string) peer {
	for i := range s.peers {
		if s.peers[i].id == id {
			return s.peers[i]
		}
	}
	return peer{id: id, echo: -1}
}

func (s *Server) setPeer(p peer) {
	for i := range s.peers {
		if s.peers[i].id == p.id {
			s.peers[i] = p
			return
		}
	}
	s.peers = append(s.peers, p)
	slices.SortFunc(s.peers, func(a, b peer) int { return strings.Compare(a.id, b.id) })
}

// enterTerm makes the server a follower that knows nothing of a higher term.
func (s *Server) enterTerm(term uint64) {
	s.become(Follower)
	s.term, s.vote, s.matched, s.asked, s.termStart, s.round = term, "", 0, stamp{}, 0, 0
}

// become gives the server a role, and ends what belonged to the last one.
func (s *Server) become(role Role) {
	s.role, s.leader, s.votes, s.peers, s.leaseFrom, s.graceEnds = role, "", nil, nil, 0, 0
	s.orderedBefore, s.handingOver, s.ownLease = 0, false, 0
	s.restartTimer(mayRestart)
}

// beginGrace gives a leader an election timeout to reach its followers.
func (s *Server) beginGrace(a *Args) {
	s.graceEnds = max(s.graceEnds, a.Now+s.settings.ElectionTimeout)
}

func (s *Server) restartTimer(kind restartKind) { s.timerRestart = max(s.timerRestart, kind) }

// forgetEntriesAfter notes that what the disk has, or will get, behind the index is no longer part of the log.
func (s *Server) forgetEntriesAfter(index uint64) {
	s.written, s.disk.last = min(s.written, index), min(s.disk.last, index)
	for i := range s.writes {
		s.writes[i].last = min(s.writes[i].last, index)
	}
}

func (s *Server) commitTo(index uint64) {
	s.commit, s.learned = index, max(s.learned, index)
	s.offers = slices.DeleteFunc(s.offers, func(o offer) bool { return o.snapshot.Base.Index <= index })
}

// put is m[key] = value for a map that may be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
