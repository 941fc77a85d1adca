package endpoint

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"

	"concord/catalog"
)

// pools has the gossip pools of this agent.
type pools interface {
	// Members are those that the client may see. The result is true if it knows that there are others.
	Members(ctx context.Context, wan bool) ([]Member, bool, error)
	// MembersChanged is closed when a member changes.
	MembersChanged() <-chan struct{}
	// Join returns how many of the addresses were reached.
	Join(ctx context.Context, addrs []string, wan bool) (int, error)
	// SwitchCluster joins a member, and moves a client agent to its cluster if that is another one.
	SwitchCluster(ctx context.Context, addr string) error
	// Leave returns once the node has left; the process then ends.
	Leave(ctx context.Context) error
	ForceLeave(ctx context.Context, node string, wan, prune bool) error
}

// Member states of /v1/agent/members, as Serf numbers them.
const (
	MemberAlive   = 1
	MemberLeaving = 2
	MemberLeft    = 3
	MemberFailed  = 4
)

// Member is an element of /v1/agent/members.
type Member struct {
	Name        string
	Addr        string
	Port        uint16
	Tags        map[string]string
	Status      int
	ProtocolMin uint8
	ProtocolMax uint8
	ProtocolCur uint8
	DelegateMin uint8
	DelegateMax uint8
	DelegateCur uint8
	Suspect     bool `json:"-"` // it does not respond, and is failed soon unless it does
}

// allSegments is sent by clients that do not care about segments.
const allSegments = "_all"

var errSegments = errors.New("Network segments are not supported in this version of Consul")

func listMembers(q *request) (any, error) {
	if segment := q.Params.Get("segment"); segment != "" && segment != allSegments {
		if q.wan() {
			return nil, BadRequest("Cannot provide a segment with wan=true")
		}
		return nil, errSegments
	}
	return q.awaitLocal(q.agent().MembersChanged, func() (any, error) {
		members, partial, err := q.agent().Members(q.ctx(), q.wan())
		if err != nil {
			return nil, err
		}
		q.call.Meta.NoteFiltered(partial)
		return q.filtered(members)
	})
}

// wan tells whether the request is about the WAN pool: "?wan" or "?wan=1".
func (q *request) wan() bool {
	return q.has("wan") && q.Params.Get("wan") != "0" && q.Params.Get("wan") != "false"
}

func joinMember(q *request) (any, error) {
	_, err := q.agent().Join(q.ctx(), []string{q.Arg}, q.wan())
	return nil, joinFailure(err)
}

func switchCluster(q *request) (any, error) {
	return nil, joinFailure(q.agent().SwitchCluster(q.ctx(), q.Arg))
}

func joinFailure(err error) error {
	if denied := new(catalog.Denied); err == nil || errors.As(err, &denied) {
		return err
	}
	return occurred(strings.Split(err.Error(), "\n"))
}

func leaveCluster(q *request) (any, error) { return nil, q.agent().Leave(q.ctx()) }

func forceLeave(q *request) (any, error) {
	return nil, q.agent().ForceLeave(q.ctx(), q.Arg, q.wan(), q.has("prune"))
}

// memberStates are the words for Member.Status.
var memberStates = map[int]string{MemberAlive: "alive", MemberLeaving: "leaving", MemberLeft: "left",
	MemberFailed: "failed"}

// uiMember is a member of a pool for the web UI. It tells of suspicion, too, which Consul's API has no number for.
type uiMember struct{ Name, Address, State, Role, Version string }

// uiLog tells how far the Raft log of this agent is. It no longer has the entries up to Snapshot.
type uiLog struct{ Committed, Applied, Snapshot uint64 }

// uiRaftLog responds with null on a client agent, which has no log.
func uiRaftLog(q *request) (any, error) {
	return q.awaitLocal(nextSample, func() (any, error) {
		self, err := q.agent().Self(q.ctx())
		if err != nil {
			return nil, err
		}
		stats, _ := self["Stats"].(map[string]map[string]string)
		raft := stats["raft"]
		if raft == nil {
			return nil, nil
		}
		number := func(name string) uint64 {
			n, _ := strconv.ParseUint(raft[name], 10, 64) // the agent wrote it
			return n
		}
		return &uiLog{number("commit_index"), number("applied_index"), number("last_snapshot_index")}, nil
	})
}

// uiMembers lists the members of both pools. Only servers are in the WAN pool.
func uiMembers(q *request) (any, error) {
	return q.awaitLocal(q.agent().MembersChanged, q.bothPools)
}

func (q *request) bothPools() (any, error) {
	out := map[string][]uiMember{}
	for name, wan := range map[string]bool{"LAN": false, "WAN": true} {
		all, partial, err := q.agent().Members(q.ctx(), wan)
		if err != nil {
			return nil, err
		}
		q.call.Meta.NoteFiltered(partial)
		out[name] = make([]uiMember, len(all))
		for i, m := range all {
			state, role := memberStates[m.Status], "client"
			if m.Suspect {
				state = "suspect"
			}
			if m.Tags["role"] == "consul" {
				role = "server"
			}
			address := netip.AddrPortFrom(netip.MustParseAddr(m.Addr), m.Port)
			version, _, _ := strings.Cut(m.Tags["build"], ":")
			if m.Tags["agent"] == "consul" {
				version = "Consul " + version
			}
			out[name][i] = uiMember{m.Name, address.String(), state, role, version}
		}
	}
	return out, nil
}
