package node

import (
	"time"

	"concord/acl"
	"concord/catalog"
	"concord/catalog/level"
	"concord/wire"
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
		if resp.Code != wire.OK {
			s.n.calls.Respond(c, resp)
			return
		}
		err := resp.Answer.Value.(*catalog.Rights).At(s.n.wallTime(), d.kind, d.access, d.name)
		if err != nil {
			s.n.calls.Respond(c, &wire.Response{Code: wire.Denied, Err: err.Error()})
			return
		}
		then()
	})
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

// longCommand is how long a command must be for the leader to try its permissions first. The log decides, but a refused
// command in it costs all disks its length, and anybody can send one.
const longCommand = 4 << 10

// permitCommand calls then for a command. It first asks whether the client may give it if it is a long one, if no
// rate limit bounds it, if it would prevent a downgrade, or if needsTrial says so.
func (s *server) permitCommand(c *call, then func()) {
	client, text := s.n.Client(c.Req), c.Req.Command
	if client == nil || wire.IsRestore(text) ||
		len(text) < longCommand && !c.Req.Exempt && wire.CommandKind(text) <= level.Oldest && !needsTrial(c) {
		then()
		return
	}
	cmd, err := wire.DecodeCommand(c.Req.Command)
	if err != nil {
		s.n.calls.Respond(c, refused(err.Error()))
		return
	}
	trial := &catalog.Trial{Guarded: catalog.Guarded{Client: *client, Time: s.n.wallTime(), Command: cmd}}
	s.reads.own(nil, trial, func(t *ReadTask) {
		if t.Response.Code != wire.OK {
			s.n.calls.Respond(c, t.Response)
			return
		}
		if denial := t.Response.Answer.Value.(*catalog.Result); denial != nil {
			s.n.calls.Respond(c, outcome(denial))
			return
		}
		then()
	})
}

// needsTrial tells whether a command brings code into proxies, or is a transaction with an idempotency key. If such a
// transaction were denied in the log, followers of an earlier release would give it the room of keys.
func needsTrial(c *call) bool {
	if wire.IsKVWrite(c.Req.Command) { // most are
		return false
	}
	cmd, err := wire.DecodeCommand(c.Req.Command)
	_, txn := cmd.(*catalog.TxnWrite)
	return err == nil && (txn && c.Write.Key != nil || catalog.BringsCode(cmd))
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
