package endpoint

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
)

// defaultLockDelay is Consul's.
const defaultLockDelay = lockDelay(catalog.DefaultLockDelay)

// session is the body of a request for one. Missing fields have Consul's defaults, which are not empty. Clients may
// send more: the Go type of Consul's own client has an ID and indexes.
type session struct {
	Name, Node         string
	TTL                string // by default the session expires after twice this time
	Behavior           behavior
	LockDelay          lockDelay
	NodeChecks, Checks []string
	ServiceChecks      []catalog.ServiceCheck
}

// behavior is catalog.BehaviorRelease or catalog.BehaviorDelete.
type behavior string

// lockDelay is a text like "15s" or a number of nanoseconds. Below 1000 it means seconds.
type lockDelay time.Duration

// UnmarshalJSON reads both.
func (d *lockDelay) UnmarshalJSON(p []byte) error {
	var v any
	if err := json.Unmarshal(p, &v); err != nil {
		return err
	}
	switch v := v.(type) {
	case string:
		delay, err := time.ParseDuration(v)
		if err != nil {
			return err
		}
		*d = lockDelay(delay)
	case float64:
		*d = lockDelay(v)
	case bool:
		*d = 0
	}
	if *d < 1000 {
		*d *= lockDelay(time.Second)
	}
	return nil
}

func createSession(q *request) (any, error) {
	body := session{Node: q.api.cfg.NodeName, LockDelay: defaultLockDelay, NodeChecks: serfChecks(),
		Checks: serfChecks()}
	if !q.Body.Empty() {
		if err := q.decodeKnown(&body); err != nil {
			return nil, err
		}
	}
	s := catalog.Session{ID: q.call.NewID(), Name: body.Name, Node: body.Node, Behavior: string(body.Behavior),
		TTL: body.TTL, LockDelay: time.Duration(body.LockDelay), NodeChecks: body.NodeChecks,
		ServiceChecks: body.ServiceChecks}
	if s.Behavior == "" {
		s.Behavior = catalog.BehaviorRelease
	}
	switch {
	case len(body.Checks) == 0:
		s.NodeChecks = []string{}
	case !slices.Equal(body.Checks, serfChecks()):
		s.Checks = body.Checks
	}
	if err := s.CheckTTL(q.api.cfg.SessionTTLMin); err != nil {
		return nil, call.NewError(http.StatusInternalServerError, err.Error())
	}
	if err := q.sessionWrite(&catalog.CreateSession{Session: s}); err != nil {
		return nil, q.explainMissingHealth(err, s.Node)
	}
	return struct{ ID string }{q.call.CreatedID(s.ID)}, nil
}

// explainMissingHealth adds the cause to the refusal of a session on a live member that has no serfHealth. The catalog
// cannot, because it does not know gossip. The address is told only to a client that may list the member.
func (q *request) explainMissingHealth(err error, name string) error {
	if !strings.HasSuffix(err.Error(), "Missing check 'serfHealth' registration") { // a result has only Consul's text
		return err
	}
	members, _, _ := q.agent().Members(q.ctx(), false) // without them there is only less to tell
	i := slices.IndexFunc(members, func(m Member) bool { return m.Name == name && m.Status == MemberAlive })
	switch {
	case i >= 0:
		name += " at " + net.JoinHostPort(members[i].Addr, strconv.Itoa(int(members[i].Port)))
	case name != q.api.cfg.NodeName:
		return err
	}
	return call.NewError(http.StatusInternalServerError,
		fmt.Sprintf("%v: the leader has not yet confirmed the member %s. If that lasts, %s", err, name, wire.UnconfirmedRemedy))
}

// serfChecks is what sessions depend on that name no checks.
func serfChecks() []string { return []string{catalog.SerfCheckID} }

func destroySession(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing session")
	}
	return true, q.sessionWrite(&catalog.DestroySession{ID: q.Arg})
}

func renewSession(q *request) (any, error) {
	defer sessionRenewals.Since(telemetry.Now())
	if q.Arg == "" {
		return nil, BadRequest("Missing session")
	}
	resp := q.call.Send(&wire.Request{Procedure: &wire.RenewSession{ID: q.Arg}})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	list := resp.Answer.Value.([]*catalog.Session)
	if len(list) == 0 {
		return nil, notFound("Session id '%s' not found", q.Arg)
	}
	return list, nil
}

// sessionWrite applies a command. Consul's clients know what is wrong with a session from a failure of the server.
func (q *request) sessionWrite(c catalog.Command) error {
	if err := catalog.Prepare(c); err != nil {
		return call.NewError(http.StatusInternalServerError, err.Error())
	}
	_, err := q.write(c)
	return err
}

func readSession(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing session")
	}
	return q.call.Read(&catalog.SessionsQuery{ID: q.Arg})
}

func listNodeSessions(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing node name")
	}
	return q.call.Read(&catalog.SessionsQuery{Node: q.Arg})
}

func listSessions(q *request) (any, error) { return q.call.Read(&catalog.SessionsQuery{}) }

// uiLock is a key with the session that locks it.
type uiLock struct{ Key, Session string }

func uiLocks(q *request) (any, error) {
	v, err := q.call.Read(&catalog.LocksQuery{Session: q.Params.Get("session")})
	if err != nil {
		return nil, err
	}
	locks := []uiLock{}
	for _, e := range v.([]*catalog.DirEntry) {
		locks = append(locks, uiLock{e.Key, e.Session})
	}
	return locks, nil
}
