package swim

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"time"
)

// Query is a request to all members, or to some members, like Serf's queries. The responses return to the member that
// sent the query, the asker.
type Query struct {
	Name    string
	Payload []byte
	// Nodes are the names of the members to ask. If Nodes is empty, all members are asked.
	Nodes []string
	// Tags are regular expressions, by tag. Only members are asked whose tags match as a whole, so "prod" does not match
	// "preprod". A tag that a member does not have is empty.
	Tags map[string]string
	// Ack makes every member that is asked acknowledge the query as soon as it arrives.
	Ack bool
	// Relay is the number of other members that also carry each answer, in case packets are lost. At most MaxRelay.
	Relay int
	// Timeout is how long the asker waits for responses. 0 means Node.DefaultQueryTimeout.
	Timeout time.Duration
}

// QueryID names a query in the pool.
type QueryID struct {
	From   string // who asks
	LTime  uint64
	Number uint32 // tells two queries of one LTime apart
}

// QueryCast is a query as members broadcast it. Its Timeout is the time that is left.
type QueryCast struct {
	ID QueryID
	// Addr is where the asker wants the responses. It can differ from the address that other members know for the
	// asker's name: if two nodes have one name, the node that the pool does not list may send queries too.
	Addr netip.AddrPort
	Query
}

// Question is a query that this member has received. The driver responds to it with Node.Respond.
type Question struct {
	ID       QueryID
	Name     string
	Payload  []byte
	Deadline time.Duration // on this node's clock; later answers are refused
}

// Answer is the response to a query, or with Ack the acknowledgement of a query, as it travels to the asker.
type Answer struct {
	LTime   uint64
	Number  uint32
	Ack     bool
	Payload []byte
}

// Reply is one result of a query that this member made. The last Reply of each query has only ID and Done set.
type Reply struct {
	ID      QueryID
	From    string
	Ack     bool // this Reply only acknowledges that From has received the query
	Payload []byte
	Done    bool // the query has ended, and no more replies will come
}

// ErrQuery is wrapped by the errors of Ask and Respond.
var ErrQuery = errors.New("swim: bad query")

const (
	// MaxRelay is the highest Query.Relay.
	MaxRelay = 5
	// MaxQueryTimeout is the longest Query.Timeout.
	MaxQueryTimeout = time.Hour

	maxAsks      = 256 // own queries under way
	maxQuestions = 512 // others' queries to be answered
)

// QueryClock returns the Lamport time that the next query will have. A member may store it on disk and restart with it
// as Config.QueryClock.
func (n *Node) QueryClock() uint64 { return uint64(n.queries.clock) }

// DefaultQueryTimeout returns the time that a query needs to reach all members and that their responses need to return,
// with a margin. As in Serf, it is 16 gossip intervals for each decimal digit of the number of live members.
func (n *Node) DefaultQueryTimeout() time.Duration {
	return n.cfg.GossipInterval * 16 * time.Duration(transmitLimit(1, n.NumAlive()))
}

// Ask sends a query to the pool, including this member. Output.Replies has the results. It fails with ErrQuery if the
// query has no name, is not valid or breaks a limit, or if too many queries are in progress. After Leave it fails with
// ErrLeft. While this member joins a pool it fails with ErrJoining, unless q asks only this member.
func (n *Node) Ask(now time.Duration, q Query) (QueryID, error) {
	n.advance(now)
	defer n.check()
	if n.members.leaving() {
		return QueryID{}, ErrLeft
	}
	if n.isJoining() && !slices.Equal(q.Nodes, []string{n.cfg.Name}) {
		return QueryID{}, fmt.Errorf("%w: %w", ErrQuery, ErrJoining)
	}
	q.Timeout = cmp.Or(q.Timeout, n.DefaultQueryTimeout())
	q.Payload, q.Nodes, q.Tags = slices.Clone(q.Payload), slices.Clone(q.Nodes), maps.Clone(q.Tags)
	for tag, expr := range q.Tags {
		if _, err := regexp.Compile(expr); err == nil { // otherwise Validate reports it
			q.Tags[tag] = "^(?:" + expr + ")$" // receivers search the tag for the expression
		}
	}
	return n.queries.start(q)
}

// Respond answers a question. It fails with ErrQuery if the question is unknown, its deadline has passed, or it was
// answered already. It also fails with ErrQuery if the answer is larger than Config.MaxResponse.
func (n *Node) Respond(now time.Duration, id QueryID, payload []byte) error {
	n.advance(now)
	defer n.check()
	return n.queries.respond(id, slices.Clone(payload))
}

// queries broadcasts this member's queries and collects the responses. It also passes on those of other members.
type queries struct {
	tools
	clock     lamport
	recent    history[QueryID]
	asks      []*ask        // own, in order of asking
	questions []*heardQuery // to this member, in order of arrival
}

// ask is a query of this member's own.
type ask struct {
	id              QueryID
	deadline        time.Duration
	acked, answered map[string]bool
}

// heardQuery is a query that this member passes on, or has to respond to.
type heardQuery struct {
	QueryCast
	deadline time.Duration // on this node's clock
}

func newQueries(t tools) queries {
	return queries{tools: t, clock: lamport(max(1, t.cfg.QueryClock)),
		recent: newHistory[QueryID](t.cfg.QueryBuffer, t.cfg.QueryClock)}
}

// start broadcasts a query of this member.
func (s *queries) start(q Query) (QueryID, error) {
	id := QueryID{From: s.cfg.Name, LTime: uint64(s.clock), Number: uint32(s.rng.Uint64())}
	c := QueryCast{ID: id, Addr: s.members.self.claim.Addr, Query: q}
	if err := c.Validate(); err != nil {
		return QueryID{}, err
	}
	if size := c.Size(); size > s.cfg.MaxQuery {
		return QueryID{}, fmt.Errorf("%w: query exceeds limit of %d bytes: it needs %d; shorten its payload or its filters",
			ErrQuery, s.cfg.MaxQuery, size)
	}
	if len(s.asks) >= maxAsks {
		return QueryID{}, fmt.Errorf("%w: %d queries are in progress; wait until some have finished", ErrQuery, maxAsks)
	}
	s.clock.next()
	s.stats.QueriesAsked++
	s.asks = append(s.asks, &ask{id: id, deadline: s.now + q.Timeout,
		acked: make(map[string]bool), answered: make(map[string]bool)})
	s.timers.Set(timerQuery, min(s.timers.At(timerQuery), s.now+q.Timeout))
	s.add(c)
	return id, nil
}

// receive takes in a query from another member.
func (s *queries) receive(c QueryCast) {
	switch {
	case c.Validate() != nil || c.Size() > s.cfg.MaxQuery || !s.clock.witness(c.ID.LTime):
		s.stats.QueriesInvalid++
	case c.ID.LTime < s.recent.floor:
		s.stats.QueriesOld++
	case slices.Contains(s.recent.at(c.ID.LTime), c.ID):
		s.stats.QueriesDuplicate++
	default:
		c.Payload = slices.Clone(c.Payload)
		s.add(c)
	}
}

// add takes in a new query. It broadcasts it, and hands it to the driver if the filters match this member.
func (s *queries) add(c QueryCast) {
	s.recent.follow(c.ID.LTime)
	s.recent.add(c.ID.LTime, c.ID)
	q := &heardQuery{QueryCast: c, deadline: s.now + c.Timeout}
	s.net.broadcast(&broadcast{query: q, size: c.Size()})
	if s.members.leaving() || !c.asks(s.members.self.claim) {
		return
	}
	if len(s.questions) >= maxQuestions {
		s.expireQuestions()
	}
	if len(s.questions) >= maxQuestions {
		s.stats.QueriesRefused++
		return
	}
	s.questions = append(s.questions, q)
	s.stats.QueriesReceived++
	if c.Ack {
		s.answer(q, Answer{LTime: c.ID.LTime, Number: c.ID.Number, Ack: true})
	}
	s.out.Questions = append(s.out.Questions,
		Question{ID: c.ID, Name: c.Name, Payload: s.handOut(c.Payload), Deadline: q.deadline})
}

// respond sends the driver's response to a question.
func (s *queries) respond(id QueryID, payload []byte) error {
	i := slices.IndexFunc(s.questions, func(q *heardQuery) bool { return q.ID == id })
	if i < 0 {
		return fmt.Errorf("%w: it is unknown, already has a response, or has timed out", ErrQuery)
	}
	q := s.questions[i]
	if s.now >= q.deadline {
		return fmt.Errorf("%w: response is past the deadline", ErrQuery)
	}
	a := Answer{LTime: id.LTime, Number: id.Number, Payload: payload}
	if size := s.answerMessage(q, a).Size(); size > s.cfg.MaxResponse {
		return fmt.Errorf("%w: response exceeds limit of %d bytes: it needs %d", ErrQuery, s.cfg.MaxResponse, size)
	}
	s.questions = slices.Delete(s.questions, i, i+1)
	s.answer(q, a)
	return nil
}

func (s *queries) answerMessage(q *heardQuery, a Answer) *Message {
	return &Message{Type: MsgAnswer, Target: q.ID.From, Addr: q.Addr, From: s.cfg.Name, Answer: &a}
}

// answer sends a response to the origin of its query, and through other members if the query wants that.
func (s *queries) answer(q *heardQuery, a Answer) {
	if q.ID.From == s.cfg.Name {
		s.reply(s.cfg.Name, a)
		return
	}
	m := s.answerMessage(q, a)
	if q.Relay > 0 {
		for _, via := range s.members.random(q.Relay, s.members.get(q.ID.From), s.rng) {
			s.net.emit(Packet{Addr: via.claim.Addr, Message: *m})
		}
	}
	m.Addr = netip.AddrPort{} // arrived: not to be passed on
	s.net.emit(Packet{Addr: q.Addr, Message: *m})
}

// onAnswer takes in a response, or forwards it if this member is a relay.
func (s *queries) onAnswer(m Message) {
	a, origin := m.Answer, m.Addr
	m.Addr = netip.AddrPort{}
	switch valid := a != nil && validName(m.From) && len(a.Payload) <= s.cfg.MaxResponse; {
	case valid && m.Target == s.cfg.Name:
		s.reply(m.From, Answer{LTime: a.LTime, Number: a.Number, Ack: a.Ack, Payload: slices.Clone(a.Payload)})
	case valid && validAddr(origin) && m.Size() <= s.cfg.MaxResponse:
		s.stats.AnswersRelayed++
		s.net.emit(Packet{Addr: origin, Message: Message{Type: MsgAnswer, Target: m.Target, From: m.From, Answer: a}})
	default:
		s.stats.InvalidMessages++
	}
}

// reply hands the driver a response to a query of this member, but only the first one of each member.
func (s *queries) reply(from string, a Answer) {
	i := slices.IndexFunc(s.asks, func(q *ask) bool { return q.id.LTime == a.LTime && q.id.Number == a.Number })
	if i < 0 || s.now >= s.asks[i].deadline {
		s.stats.AnswersLate++
		return
	}
	q, seen := s.asks[i], s.asks[i].answered
	if a.Ack {
		seen = q.acked
	}
	if seen[from] || len(seen) >= s.cfg.MaxMembers {
		s.stats.AnswersDuplicate++
	} else {
		seen[from] = true
		s.stats.Answers++
		s.out.Replies = append(s.out.Replies, Reply{ID: q.id, From: from, Ack: a.Ack, Payload: a.Payload})
	}
}

// expire completes the queries that have timed out, or all of them.
func (s *queries) expire(all bool) {
	s.timers.Clear(timerQuery)
	keep := s.asks[:0]
	for _, q := range s.asks {
		if all || q.deadline <= s.now {
			s.out.Replies = append(s.out.Replies, Reply{ID: q.id, Done: true})
		} else {
			keep = append(keep, q)
			s.timers.Set(timerQuery, min(s.timers.At(timerQuery), q.deadline))
		}
	}
	clear(s.asks[len(keep):])
	s.asks = keep
	s.expireQuestions()
}

func (s *queries) expireQuestions() {
	s.questions = slices.DeleteFunc(s.questions, func(q *heardQuery) bool { return q.deadline <= s.now })
}

// asks reports whether the query's filters match a member.
func (c *QueryCast) asks(m *Update) bool {
	if len(c.Nodes) > 0 && !slices.Contains(c.Nodes, m.Name) {
		return false
	}
	for tag, expr := range c.Tags {
		re, err := regexp.Compile(expr)
		if err != nil || !re.MatchString(m.Tags[tag]) {
			return false
		}
	}
	return true
}

// Validate tells what is wrong with a query, whether it was made here or received; it wraps ErrQuery.
func (c *QueryCast) Validate() error {
	switch {
	case c.Name == "":
		return fmt.Errorf("%w: it needs a name", ErrQuery)
	case !validName(c.ID.From) || !validAddr(c.Addr) || c.ID.LTime >= maxLTime:
		return fmt.Errorf("%w: its sender or Lamport time is invalid", ErrQuery)
	case c.Relay < 0 || c.Relay > MaxRelay:
		return fmt.Errorf("%w: relay factor must be 0 to %d, not %d", ErrQuery, MaxRelay, c.Relay)
	case c.Timeout <= 0 || c.Timeout > MaxQueryTimeout:
		return fmt.Errorf("%w: timeout must be positive and at most %v, not %v", ErrQuery, MaxQueryTimeout, c.Timeout)
	}
	for _, tag := range slices.Sorted(maps.Keys(c.Tags)) {
		if _, err := regexp.Compile(c.Tags[tag]); err != nil {
			return fmt.Errorf("%w: filter of tag %q is not a regular expression: %w", ErrQuery, clip(tag), err)
		}
	}
	return nil
}
