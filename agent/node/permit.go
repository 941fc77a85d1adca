package node

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// ACLConfig says whether and how this server asks for permissions.
type ACLConfig struct {
	Enabled bool
	// Open allows what no rule names (acl.default_policy = "allow").
	Open bool
	// ListKeys asks for a permission to list keys (acl.enable_key_list_policy).
	ListKeys bool
	// InitialManagement is the secret of a token that the first leader creates, and that may do everything; empty: a
	// client has to ask for one (/v1/acl/bootstrap).
	InitialManagement string
	// InitialWait is how long calls with that token wait in each term for the leader to create it; 0: they do not.
	InitialWait time.Duration

	// Primary is the datacenter that the policies, roles and tokens come from, and the configuration entries, too, even
	// if Enabled is not set; empty: this one.
	Primary string
	// CopyTokens tells that this datacenter knows the tokens of the primary one (acl.enable_token_replication).
	CopyTokens bool
	// GuestTTL is how long this datacenter relies on what the primary one said of a token, if it does not copy all
	// (acl.token_ttl); 0: 30 s.
	GuestTTL time.Duration
	// EndGuests ends such tokens here if the primary datacenter does not answer for that long (acl.down_policy =
	// "deny").
	EndGuests bool
}

// Client is whose permissions count for a request; nil: it needs none. Any goroutine may call it.
func (n *Node) Client(req *wire.Request) *catalog.Client {
	c := &n.cfg
	if !c.ACL.Enabled || req.Trusted {
		return nil
	}
	return &catalog.Client{Token: req.Token, Datacenter: c.Datacenter, Open: c.ACL.Open, ListKeys: c.ACL.ListKeys,
		Prepared: queryOf(req)}
}

// queryOf is the prepared query whose token counts where a request is served. A failover has none: a query of the same
// name there may show fewer instances. Nor has anything but a read, because a query lends its token only for that.
func queryOf(req *wire.Request) string {
	if req.Read == nil || req.Command != nil || req.Procedure != nil || req.Read.FailoverFrom != "" {
		return ""
	}
	return req.Prepared
}

// demand is the permission that a procedure needs. The zero value is none.
type demand struct {
	kind   acl.Resource
	access acl.Access
	name   string
}

// always makes a procedure need the same permission each time.
func always(kind acl.Resource, access acl.Access) func(wire.Procedure) demand {
	return func(wire.Procedure) demand { return demand{kind: kind, access: access} }
}

// free lets everyone use a procedure.
func free(wire.Procedure) demand { return demand{} }

// permit calls then if the client of a call has a permission, and refuses the call otherwise.
func (s *server) permit(c *call, d demand, then func()) {
	client := s.n.Client(c.Req)
	if client == nil || d == (demand{}) {
		then()
		return
	}
	s.readRights(client, func(resp *wire.Response) {
		if refusal := d.refusal(resp, s.n.wallTime()); refusal != nil {
			s.n.calls.Respond(c, refusal)
			return
		}
		then()
	})
}

// refusal takes the response to readRights. It returns nil if the client has the permission.
func (d demand) refusal(rights *wire.Response, wall time.Time) *wire.Response {
	if rights.Code != wire.OK {
		return rights
	}
	if err := rights.Answer.Value.(*catalog.Rights).At(wall, d.kind, d.access, d.name); err != nil {
		return &wire.Response{Code: wire.Denied, Err: err.Error()}
	}
	return nil
}

// readRights looks up the permissions of a client. A server that is behind may still have a deleted token, so it asks
// its stand-in, or the leader.
func (s *server) readRights(client *catalog.Client, then func(*wire.Response)) {
	q := &catalog.RightsQuery{Client: *client}
	if s.n.calls.StandIn() != "" || s.repair.AvoidsState() {
		s.n.ask(&wire.Request{Token: client.Token, Read: &wire.Read{Query: q, Consistency: wire.Stale}}, then)
		return
	}
	s.reads.own(nil, q, func(t *ReadTask) { then(t.Response) })
}

func (n *Node) wallTime() time.Time { return time.Unix(0, int64(n.wall)) }

// guard adds the client of a call to the entry of its command.
func (n *Node) guard(e *wire.Entry, c *call, command []byte) {
	client := n.Client(c.Req)
	if client == nil || wire.IsRestore(command) {
		return
	}
	e.Guard(client, n.wallTime())
}
