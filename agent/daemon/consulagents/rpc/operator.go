package rpc

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/gossip"
)

func init() {
	serves(map[string]method{
		"Operator.RaftGetConfiguration":      plain("GET /v1/operator/raft/configuration"),
		"Operator.RaftRemovePeerByAddress":   with(removePeer),
		"Operator.RaftRemovePeerByID":        with(removePeer),
		"Operator.AutopilotGetConfiguration": plain("GET /v1/operator/autopilot/configuration"),
		"Operator.AutopilotSetConfiguration": with(writeAutopilot),
		"Operator.ServerHealth":              serverHealth,
		"Operator.AutopilotState":            autopilotState,
		"Operator.Usage":                     with(usage),

		"Internal.KeyringOperation": with(keyring),
	})
}

func removePeer(c *call, p *struct{ ID, Address string }) (any, error) {
	_, err := c.Endpoint("DELETE /v1/operator/raft/peer", "", c.params("id", p.ID, "address", p.Address), nil)
	return done, err
}

func writeAutopilot(c *call, w *struct {
	Config endpoint.AutopilotConfiguration
	CAS    bool
}) (any, error) {
	params := c.params()
	if w.CAS {
		params.Set("cas", strconv.FormatUint(w.Config.ModifyIndex, 10))
	}
	return c.Endpoint("PUT /v1/operator/autopilot/configuration", "", params, w.Config)
}

// server is what the endpoints of autopilot say about one, and has the same form in calls.
type server struct {
	ID, Name, Address, Version, NodeStatus, NodeType string
	Leader, Healthy, Voter                           bool
	LastTerm, LastIndex                              uint64
	StableSince                                      time.Time
	Meta                                             map[string]string
}

// shownServer adds what they say in words.
type shownServer struct {
	server
	SerfStatus, LastContact, Status string
}

func (s *shownServer) lastContact() codec.Field {
	d, err := time.ParseDuration(s.LastContact)
	if err != nil {
		d = -1 // never
	}
	return codec.Field{Name: "LastContact", Value: d}
}

var serfStatus = map[string]int{"alive": 1, "leaving": 2, "left": 3, "failed": 4}

// tolerance is what both endpoints say about all servers.
type tolerance struct {
	Healthy          bool
	FailureTolerance int
}

// shown reads the answer of an endpoint into a value of a similar type.
func (c *call) shown(route string, to any) error {
	v, err := c.Endpoint(route, "", nil, nil)
	if err != nil {
		return err
	}
	return reshape(v, to)
}

func serverHealth(c *call) (any, error) {
	var h struct {
		tolerance
		Servers []shownServer
	}
	err := c.shown("GET /v1/operator/autopilot/health", &h)
	var servers []codec.Record
	for _, s := range h.Servers {
		servers = append(servers, codec.Record{s.server, s.lastContact(),
			codec.Field{Name: "SerfStatus", Value: serfStatus[s.SerfStatus]}})
	}
	return codec.Record{h.tolerance, codec.Field{Name: "Servers", Value: servers}}, err
}

func autopilotState(c *call) (any, error) {
	var state struct {
		tolerance
		Leader  string
		Voters  []string
		Servers map[string]shownServer
	}
	err := c.shown("GET /v1/operator/autopilot/state", &state)
	servers := map[string]any{}
	for id, s := range state.Servers {
		servers[id] = map[string]any{"State": s.Status, "Health": s.server,
			"Stats":  codec.Record{s.server, s.lastContact()},
			"Server": codec.Record{s.server, codec.Field{Name: "IsLeader", Value: id == state.Leader}}}
	}
	return codec.Record{state.tolerance, codec.Field{Name: "Leader", Value: state.Leader},
		codec.Field{Name: "Voters", Value: state.Voters}, codec.Field{Name: "Servers", Value: servers}}, err
}

func usage(c *call, u *struct{ Global bool }) (any, error) {
	v, err := c.Endpoint("GET /v1/operator/usage", "", c.params("global", strconv.FormatBool(u.Global)), nil)
	answer, _ := v.(map[string]any)
	return c.indexed("Usage", answer["Usage"], err)
}

var keyringOps = map[string]gossip.KeyOp{"list": gossip.ListKeys, "install": gossip.InstallKey, "use": gossip.UseKey,
	"remove": gossip.RemoveKey}

// maxRelay is the highest relay factor.
const maxRelay = 5

// keyring answers for each pool. The agent makes errors of those that failed.
func keyring(c *call, k *struct {
	Operation, Key string
	RelayFactor    uint8
	LocalOnly      bool
}) (any, error) {
	op, known := keyringOps[k.Operation]
	switch {
	case !known:
		return nil, fmt.Errorf("Invalid keyring operation %.64q", k.Operation)
	case k.LocalOnly && op != gossip.ListKeys:
		return nil, errors.New("argument error: LocalOnly can only be used for List operations")
	case k.RelayFactor > maxRelay:
		return nil, fmt.Errorf("Relay factor must be in range: [0, %d]", maxRelay)
	}
	responses, err := c.Agent().Keyring(c.Context(), endpoint.KeyringRequest{LocalOnly: k.LocalOnly,
		KeyRequest: gossip.KeyRequest{Op: op, Key: k.Key, Relay: int(k.RelayFactor)}})
	return c.indexed("Responses", responses, err)
}
