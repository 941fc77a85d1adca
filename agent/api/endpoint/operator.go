package endpoint

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/raft/autopilot"
)

// procedure makes a server carry out p. Consul responds with 500 if it refuses.
func (q *request) procedure(p wire.Procedure) (*wire.Reply, error) {
	return replyOf(q.call.Send(&wire.Request{Procedure: p}))
}

func replyOf(resp *wire.Response) (*wire.Reply, error) {
	if resp.Code == wire.Refused {
		return nil, &userError{resp.Err}
	}
	return resp.Reply, call.ErrorOf(resp)
}

// raftAnswer are the servers that take part in Raft.
type raftAnswer struct {
	Servers []raftServer
	Index   uint64 // Consul always says 0
	// Unconfirmed comes with ?unconfirmed and without ?stale, if there are such members.
	Unconfirmed *Unconfirmed `json:",omitempty"`
	// CATrouble comes with ?ca and without ?stale, if the leader's last check of the mesh CA has failed.
	CATrouble *CATrouble `json:",omitempty"`
	// Stall comes with ?stall and without ?stale, if there is one.
	Stall *Stall `json:",omitempty"`
}

// Stall says that no write commits, because the quorum needs servers that have no room for the leader's state.
type Stall struct {
	StateBytes int64  // the size of that state
	Needed     uint64 // how many of Servers the quorum needs
	Servers    []StalledServer
}

// StalledServer is a voter whose disk has had no room for a snapshot.
type StalledServer struct {
	Node       string // its name
	LacksBytes int64  // how much more room its disk needs, or 0 if it seems to have enough by now
}

// CATrouble is a failure of the mesh CA.
type CATrouble struct {
	CannotSign bool   // if false, the CA signs, but cannot renew its intermediate certificate
	Reason     string // the leader's error
}

// Unconfirmed has the members that are alive in gossip, but have not responded to the servers for some ten seconds.
type Unconfirmed struct {
	Count   uint64              // of all such members
	Members []UnconfirmedMember // the first ten, by name
}

// UnconfirmedMember is a member that the leader cannot confirm.
type UnconfirmedMember struct {
	Node    string // its name
	Address string // the gossip address that it advertises
}

type raftServer struct {
	ID, Node, Address string
	Leader            bool
	ProtocolVersion   string
	Voter             bool
	LastIndex         uint64
	// Verification says whether the server's files are intact. It comes with ?verification, if the server reports it.
	Verification *Verification `json:",omitempty"`
}

// Verification is what a server's passes over its own files have found.
type Verification struct {
	// Age is the time since the last complete pass, or else since the server's start.
	Age string
	// Completed says that a pass has ended since the server's start.
	Completed bool
	// Overdue says that no pass has ended for more than a day.
	Overdue bool
	// Damaged has any of "state", "log" and "small files".
	Damaged []string
	// LostUpTo is the index at which the Raft log ended before damage, while the server lacks those entries.
	LostUpTo uint64 `json:",omitempty"`
}

func (q *request) verificationOf(id string, all []wire.Verification) *Verification {
	for _, v := range all {
		if v.Server == id && q.has("verification") {
			return &Verification{v.Age.Round(time.Second).String(), v.Completed, v.Overdue, v.DamagedParts(), v.LostUpTo}
		}
	}
	return nil
}

func readRaftConfiguration(q *request) (any, error) {
	var ask wire.Procedure = &wire.RaftConfiguration{}
	if q.call.Consistency == wire.Stale {
		ask = &wire.RaftConfigurationHere{}
	}
	r, err := q.awaitProcedure(ask)
	if err != nil {
		return nil, err
	}
	out := raftAnswer{Servers: []raftServer{}}
	for _, v := range r.Servers {
		out.Servers = append(out.Servers, raftServer{v.ID, v.Node, v.Address, v.Leader, v.ProtocolVersion, v.Voter,
			v.LastIndex, q.verificationOf(v.ID, r.Verifications)})
	}
	if q.has("ca") {
		out.CATrouble = (*CATrouble)(r.CATrouble)
	}
	if u := r.Unconfirmed; u != nil && q.has("unconfirmed") {
		out.Unconfirmed = &Unconfirmed{Count: u.Count}
		for _, m := range u.Members {
			out.Unconfirmed.Members = append(out.Unconfirmed.Members, UnconfirmedMember(m))
		}
	}
	if stall := r.Stall; stall != nil && q.has("stall") {
		out.Stall = &Stall{StateBytes: stall.StateBytes, Needed: stall.Needed}
		for _, s := range stall.Servers {
			out.Stall.Servers = append(out.Stall.Servers, StalledServer(s))
		}
	}
	return out, nil
}

func removeRaftPeer(q *request) (any, error) {
	id, address := q.Params.Get("id"), q.Params.Get("address")
	switch {
	case !q.has("id") && !q.has("address"):
		return nil, BadRequest("Must specify either ?id with the server's ID or ?address with IP:port of peer to remove")
	case id != "" && address != "":
		return nil, BadRequest("Must specify only one of ?id or ?address")
	}
	_, err := q.procedure(&wire.RemovePeer{ID: id, Address: address})
	return nil, err
}

func transferLeader(q *request) (any, error) {
	if _, err := q.procedure(&wire.TransferLeader{ID: q.Params.Get("id")}); err != nil {
		return nil, err
	}
	return map[string]bool{"Success": true}, nil
}

// jsonDuration is a duration that JSON writes as "10s". It reads that, or a number of nanoseconds.
type jsonDuration time.Duration

// MarshalJSON writes the duration as text.
func (d jsonDuration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).String()) }

// UnmarshalJSON reads text or nanoseconds. Consul's Go client writes null for a duration that is not set.
func (d *jsonDuration) UnmarshalJSON(p []byte) error {
	if string(p) == "null" {
		return nil
	}
	var text string
	if json.Unmarshal(p, &text) == nil {
		v, err := time.ParseDuration(text)
		*d = jsonDuration(v)
		return err
	}
	n, err := strconv.ParseInt(string(p), 10, 64)
	*d = jsonDuration(n)
	return err
}

// AutopilotConfiguration is the JSON form of the configuration. Consul has this name in its errors about wrong values.
type AutopilotConfiguration struct {
	CleanupDeadServers      bool
	LastContactThreshold    jsonDuration
	MaxTrailingLogs         uint64
	MinQuorum               uint
	ServerStabilizationTime jsonDuration
	catalog.AutopilotExtras
	CreateIndex uint64
	ModifyIndex uint64
}

func autopilotBody(c autopilot.Config) AutopilotConfiguration {
	return AutopilotConfiguration{CleanupDeadServers: c.CleanupDeadServers,
		LastContactThreshold: jsonDuration(c.LastContactThreshold),
		MaxTrailingLogs:      c.MaxTrailingLogs, MinQuorum: c.MinQuorum,
		ServerStabilizationTime: jsonDuration(c.ServerStabilizationTime)}
}

func readAutopilot(q *request) (any, error) {
	v, err := q.call.Read(&catalog.AutopilotQuery{})
	if err != nil {
		return nil, err
	}
	c := v.(*catalog.AutopilotConfig)
	if c == nil {
		return nil, notFound("autopilot is not configured yet: no leader has stored a configuration")
	}
	shown := autopilotBody(c.Config)
	shown.AutopilotExtras = c.AutopilotExtras
	shown.CreateIndex, shown.ModifyIndex = c.CreateIndex, c.ModifyIndex
	return shown, nil
}

func writeAutopilot(q *request) (any, error) {
	body := autopilotBody(autopilot.DefaultConfig())
	if err := q.decodeAutopilot(&body); err != nil {
		return nil, err
	}
	c := &catalog.SetAutopilot{Config: catalog.AutopilotConfig{Config: autopilot.Config{
		CleanupDeadServers: body.CleanupDeadServers, LastContactThreshold: time.Duration(body.LastContactThreshold),
		MaxTrailingLogs: body.MaxTrailingLogs, MinQuorum: body.MinQuorum,
		ServerStabilizationTime: time.Duration(body.ServerStabilizationTime)}, AutopilotExtras: body.AutopilotExtras}}
	if q.has("cas") {
		index, err := strconv.ParseUint(q.Params.Get("cas"), 10, 64)
		if err != nil {
			return nil, BadRequest("Error parsing cas value: %v", err)
		}
		c.CAS, c.Config.ModifyIndex = true, index
	}
	r, err := q.write(c)
	if err != nil {
		return nil, err
	}
	return r.OK, nil
}

func (q *request) decodeAutopilot(c *AutopilotConfiguration) error {
	if err := q.decodeAs("Error parsing autopilot config", MaxBody, c); err != nil {
		return err
	}
	if c.LastContactThreshold < 0 || c.ServerStabilizationTime < 0 {
		return BadRequest("Error parsing autopilot config: a duration is negative")
	}
	return nil
}

// serverHealth is an element of /v1/operator/autopilot/health.
type serverHealth struct {
	ID, Name, Address, SerfStatus, Version string
	Leader                                 bool
	LastContact                            string
	LastTerm, LastIndex                    uint64
	Healthy, Voter                         bool
	StableSince                            time.Time
	Reason                                 string `json:",omitempty"`
}

func (q *request) health() (*autopilot.Health, error) {
	r, err := q.awaitProcedure(&wire.AutopilotHealth{})
	if err != nil {
		return nil, err
	}
	if r.Health == nil {
		return nil, call.NewError(http.StatusInternalServerError,
			"the leader does not know the health of the servers yet, try again")
	}
	return r.Health, nil
}

func healthOf(s *autopilot.ServerHealth) serverHealth {
	contact := "never"
	if s.LastContact >= 0 {
		contact = s.LastContact.String()
	}
	return serverHealth{ID: s.ID, Name: s.Name, Address: s.Address, SerfStatus: s.SerfStatus, Version: s.Version,
		Leader:      s.Leader,
		LastContact: contact, LastTerm: s.LastTerm, LastIndex: s.LastIndex, Healthy: s.Healthy, Voter: s.Voter,
		StableSince: time.Now().Add(-s.StableSince).UTC().Truncate(time.Second), Reason: s.Reason}
}

type healthOfServers = struct {
	Healthy          bool
	FailureTolerance int
	Servers          []serverHealth
}

// readAutopilotHealth responds with 429 while a server is unhealthy, for monitors that only look at the status.
func readAutopilotHealth(q *request) (any, error) {
	h, err := q.health()
	if err != nil {
		return nil, err
	}
	out := healthOfServers{h.Healthy, h.FailureTolerance, []serverHealth{}}
	for i := range h.Servers {
		out.Servers = append(out.Servers, healthOf(&h.Servers[i]))
	}
	if !h.Healthy {
		q.result.Status = http.StatusTooManyRequests
	}
	return out, nil
}

// nodeMetas is the metadata of each node in the catalog, by ID.
func (q *request) nodeMetas() map[string]map[string]string {
	out := map[string]map[string]string{}
	resp := q.call.Send(&wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}})
	if resp.Code != wire.OK || resp.Answer == nil {
		return out // the state is worth more than nothing
	}
	nodes, _ := resp.Answer.Value.([]*catalog.Node)
	for _, n := range nodes {
		out[n.ID] = n.Meta
	}
	return out
}

func readAutopilotState(q *request) (any, error) {
	h, err := q.health()
	if err != nil {
		return nil, err
	}
	type server struct {
		ID, Name, Address, NodeStatus, Version, LastContact string
		LastTerm, LastIndex                                 uint64
		Healthy                                             bool
		StableSince                                         time.Time
		Status                                              string
		Meta                                                map[string]string
		NodeType                                            string
		ReadReplica                                         bool // always false: only Consul Enterprise has such
	}
	metas := q.nodeMetas()
	servers, voters, leader := map[string]server{}, []string{}, ""
	for i := range h.Servers {
		s := &h.Servers[i]
		v := healthOf(s)
		role := "non-voter"
		if s.Voter {
			role = "voter"
			voters = append(voters, s.ID)
		}
		if s.Leader {
			role, leader = "leader", s.ID
		}
		servers[s.ID] = server{v.ID, v.Name, v.Address, v.SerfStatus, v.Version, v.LastContact, v.LastTerm, v.LastIndex,
			v.Healthy, v.StableSince, role,
			metas[s.ID], "voter", false}
	}
	return map[string]any{"Healthy": h.Healthy, "FailureTolerance": h.FailureTolerance,
		"OptimisticFailureTolerance": h.FailureTolerance,
		"Servers":                    servers, "Leader": leader, "Voters": voters}, nil
}

// listMethods names what the entry rate-limit can exclude.
func listMethods(q *request) (any, error) {
	if q.api.cfg.ACLs {
		if err := q.need(acl.Operator, acl.Read); err != nil {
			return nil, err
		}
	}
	return catalog.Methods(), nil
}
