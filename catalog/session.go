package catalog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
	"concord/internal/text/spelling"
)

// Session is what a client holds locks with (/v1/session/list). It ends when it is destroyed, and when its node or one
// of its checks goes or turns critical. All that it holds is free then, in the same entry of the log.
type Session struct {
	ID            string
	Name          string
	Node          string
	LockDelay     time.Duration
	Behavior      string
	TTL           string // as the client wrote it; by default the session expires after twice this time
	NodeChecks    []string
	ServiceChecks []ServiceCheck
	Checks        []string `json:",omitempty"` // what old clients say in place of NodeChecks
	RaftIndex
}

// ServiceCheck names a check of a service.
type ServiceCheck struct{ ID, Namespace string }

// What becomes of the keys that a session holds when it ends.
const (
	BehaviorRelease = "release"
	BehaviorDelete  = "delete"
)

// MaxSessionTTL is the longest TTL that a session may have.
const MaxSessionTTL = 24 * time.Hour

// MaxSessionChecks is how many checks a session may have.
const MaxSessionChecks = 128

var (
	ErrNoSessionNode = errors.New("Must provide Node")
	ErrSessionChecks = fmt.Errorf("Too many checks: the limit is %d", MaxSessionChecks)
)

func (s *Session) Fields(c *field.Coder) {
	c.String(&s.ID)
	c.String(&s.Name)
	c.String(&s.Node)
	c.Int64((*int64)(&s.LockDelay))
	c.String(&s.Behavior)
	c.String(&s.TTL)
	c.Strings(&s.NodeChecks)
	field.List(c, &s.ServiceChecks, field.Value)
	c.Strings(&s.Checks)
	s.indexes(c)
}

func (s *ServiceCheck) Fields(c *field.Coder) {
	c.String(&s.ID)
	c.String(&s.Namespace)
}

// checks are the IDs of all checks that the session depends on.
func (s *Session) checks() []string {
	all := slices.Concat(s.NodeChecks, s.Checks)
	for _, c := range s.ServiceChecks {
		all = append(all, c.ID)
	}
	return all
}

// hasCheck tells whether a check is among the IDs that sessions depend on.
func (a *applier) hasCheck(ids []string, check string) bool {
	same := sameName
	if a.format < SinceOwners { // earlier releases also end the sessions of another check, whose ID only looks the same
		same = strings.EqualFold
	}
	return slices.ContainsFunc(ids, func(id string) bool { return same(id, check) })
}

// CreateSession creates a session. Its ID must be new.
type CreateSession struct{ Session Session }

func (c *CreateSession) Fields(f *field.Coder) { f.Record(&c.Session) }

func (c *CreateSession) validate() error {
	s := &c.Session
	if s.Node == "" {
		return ErrNoSessionNode
	}
	if s.Behavior != BehaviorRelease && s.Behavior != BehaviorDelete {
		return fmt.Errorf("Invalid Behavior setting '%s'", s.Behavior)
	}
	if len(s.checks()) > MaxSessionChecks {
		return ErrSessionChecks
	}
	return validateUUID(s.ID)
}

func (*CreateSession) prepare() error { return nil }
func (*CreateSession) home() Home     { return HomeHere }
func (c *CreateSession) permit(a *applier, by *Rights) error {
	return a.permitOnNode(by, acl.Session, c.Session.Node)
}

func (c *CreateSession) apply(a *applier) Result {
	s := c.Session
	if refusal := a.refuseSession(&s); refusal != "" {
		return Result{Err: "apply failed: " + refusal}
	}
	s.RaftIndex = a.now()
	primary := key(tableSessions, s.ID)
	a.setRecord(primary, &s)
	a.set(key(tableNodeSessions, fold(s.Node), s.ID), primary)
	a.touchSession(&s)
	a.updateFollowers(&s)
	return Result{OK: true}
}

func (a *applier) refuseSession(s *Session) (refusal string) {
	if a.session(s.ID) != nil {
		return fmt.Sprintf("Session '%s' exists", s.ID)
	}
	node := fold(s.Node)
	if a.node(node) == nil {
		return missingNode
	}
	for _, id := range s.checks() {
		check, _ := a.check(node, fold(id))
		if check == nil {
			return fmt.Sprintf("Missing check '%s' registration", id)
		}
		if waits := s.Name != "" && s.Name == check.follows(); check.Status == HealthCritical && !waits {
			return fmt.Sprintf("Check '%s' is in critical state", id)
		}
	}
	return ""
}

// Lifetime is how long the session lasts without being renewed, 0: it needs no renewal.
func (s *Session) Lifetime() time.Duration {
	ttl, _ := time.ParseDuration(s.TTL) // CheckTTL has read it
	return ttl
}

// CheckTTL tells why clients may not ask for the session's TTL. least is the shortest one; 0: 10 s.
func (s *Session) CheckTTL(least time.Duration) error {
	if s.TTL == "" {
		return nil
	}
	least = cmp.Or(least, 10*time.Second)
	ttl, err := time.ParseDuration(s.TTL)
	if err != nil {
		return fmt.Errorf("Session TTL '%s' invalid: %w", s.TTL, err)
	}
	if ttl != 0 && (ttl < least || ttl > MaxSessionTTL) {
		return fmt.Errorf("Invalid Session TTL '%d', must be between [%v=%v]", ttl, least, MaxSessionTTL)
	}
	return nil
}

// DestroySession ends a session, if it is there.
type DestroySession struct{ ID string }

func (c *DestroySession) Fields(f *field.Coder) { f.String(&c.ID) }

func (*DestroySession) validate() error { return nil }
func (*DestroySession) prepare() error  { return nil }

func (*DestroySession) home() Home { return HomeHere }

func (c *DestroySession) permit(a *applier, by *Rights) error {
	if s := a.session(c.ID); s != nil {
		return by.Need(acl.Session, acl.Write, s.Node)
	}
	return nil
}

func (c *DestroySession) apply(a *applier) Result {
	if s := a.session(c.ID); s != nil {
		a.endSessions(fold(s.Node), a.endSession(s)...)
	}
	return Result{OK: true}
}

// endSession removes a session and frees what it holds. It returns the checks that turned critical with that.
func (a *applier) endSession(s *Session) (critical []string) {
	a.delete(key(tableSessions, s.ID))
	a.delete(key(tableNodeSessions, fold(s.Node), s.ID))
	a.keyCause = causeSessionEnded
	for _, held := range a.values(key(tableLocks, esc(s.ID))) {
		name := string(held[1:])
		e, _ := a.storedEntry(name)
		a.addLockDelay(name, s.LockDelay)
		if s.Behavior == BehaviorDelete {
			a.kvDelete(name, &e, true)
		} else {
			a.kvSet(&KVWrite{Key: name, Value: e.Value, Flags: e.Flags}, &e, true, "")
		}
	}
	a.keyCause = ""
	for _, primary := range a.values(key(tableQueryNames, bySession, esc(s.ID))) {
		if q := find[PreparedQuery](&a.reader, primary); q != nil {
			a.dropQuery(q)
		}
	}
	a.touchSession(s)
	a.retire(topicSession(s.ID))
	return a.updateFollowers(s)
}

// endSessions ends the sessions on a node that depend on one of the checks; "": all of them. Other checks may turn
// critical with that, and end more sessions.
func (a *applier) endSessions(node string, checks ...string) {
	for len(checks) > 0 {
		lost := checks
		checks = nil
		for _, primary := range a.sessionsAt(node, lost) {
			s := find[Session](&a.reader, primary)
			if s != nil && slices.ContainsFunc(lost, func(id string) bool { return id == "" || a.hasCheck(s.checks(), id) }) {
				checks = append(checks, a.endSession(s)...)
			}
		}
	}
}

// sessionsAt returns the keys of a node's sessions, in their order. It may leave out those that need none of the checks.
func (a *applier) sessionsAt(node string, checks []string) (keys [][]byte) {
	if a.sessionsByCheck == nil || slices.Contains(checks, "") {
		return a.values(key(tableNodeSessions, node))
	}
	for _, id := range checks {
		keys = append(keys, a.sessionsByCheck[anySpelling(id)]...)
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// anySpelling is the same for all IDs that hasCheck takes for the same.
func anySpelling(check string) string { return spelling.Fold(strings.ToLower(check)) }

// indexSessions returns the keys of a node's sessions, by the checks that they depend on.
func (r *reader) indexSessions(node string) map[string][][]byte {
	byCheck := map[string][][]byte{}
	for _, primary := range r.values(key(tableNodeSessions, node)) {
		if s := find[Session](r, primary); s != nil {
			for _, id := range s.checks() {
				byCheck[anySpelling(id)] = append(byCheck[anySpelling(id)], primary)
			}
		}
	}
	return byCheck
}

// moveLock notes which session holds a key: to, in place of from; "": none.
func (a *applier) moveLock(name, from, to string) {
	if from == to {
		return
	}
	a.touch(Topic{Kind: TopicLocks})
	if from != "" {
		a.delete(key(tableLocks, esc(from), name))
	}
	if to != "" {
		a.set(key(tableLocks, esc(to), name), key(tableKV, name))
	}
}

// forgetLocks notes that nobody holds a key with that prefix any more. It visits all locks; trees are seldom deleted.
func (a *applier) forgetLocks(prefix string) {
	var gone [][]byte
	a.scan(key(tableLocks), func(k, held []byte) bool {
		if strings.HasPrefix(string(held[1:]), prefix) {
			gone = append(gone, slices.Clone(k))
		}
		return true
	})
	for _, k := range gone {
		a.delete(k)
	}
	if len(gone) > 0 {
		a.touch(Topic{Kind: TopicLocks})
	}
}

func (a *applier) touchSession(s *Session) {
	a.touch(Topic{Kind: TopicSessions})
	a.touch(topicSession(s.ID))
	a.touch(topicNodeSessions(s.Node))
}

func topicSession(id string) Topic { return Topic{Kind: TopicSession, Name: id} }

func topicNodeSessions(node string) Topic {
	return Topic{Kind: TopicNodeSessions, Name: strings.ToLower(node)}
}

// SessionsQuery lists sessions by ID: []*Session. With an ID it is that one at most, with a Node those of the node.
type SessionsQuery struct{ ID, Node string }

func (q *SessionsQuery) Fields(c *field.Coder) {
	c.String(&q.ID)
	c.String(&q.Node)
}

func (q *SessionsQuery) topics() []Topic {
	switch {
	case q.ID != "":
		return []Topic{topicSession(q.ID)}
	case q.Node != "":
		return []Topic{topicNodeSessions(q.Node)}
	}
	return []Topic{{Kind: TopicSessions}}
}

func (*SessionsQuery) effort() Effort { return Kept }

func (*SessionsQuery) redact(s *redactor, value any) any {
	return visible(value.([]*Session), func(x *Session) bool { return s.read(acl.Session, x.Node) })
}

func (q *SessionsQuery) run(r *reader) Answer {
	list := []*Session{}
	take := func(s *Session) {
		if s != nil {
			list = append(list, s)
		}
	}
	switch {
	case q.ID != "":
		take(r.session(q.ID))
	case q.Node != "":
		for _, primary := range r.values(key(tableNodeSessions, fold(q.Node))) {
			take(find[Session](r, primary))
		}
	default:
		eachRecord(r, key(tableSessions), take)
	}
	return r.answer(q, list)
}

// session returns a session, nil if there is none.
func (r *reader) session(id string) *Session { return find[Session](r, key(tableSessions, id)) }
