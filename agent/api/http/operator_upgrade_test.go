package httpapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft/autopilot"
)

// twoServers has the servers a and b, which only the leader's gossip knows. It has upgraded a, as far as that tells.
func twoServers(led bool, ofLeader, ofAny *wire.Response) *fake {
	return &fake{respond: func(req *wire.Request) *wire.Response {
		switch req.Procedure.(type) {
		case *wire.RaftConfigurationHere:
			servers := []wire.RaftServer{{ID: "b", Node: "b", Leader: led}, {ID: "a", Node: "a"}}
			return &wire.Response{Reply: &wire.Reply{Servers: servers}}
		case *wire.AutopilotHealth:
			return &wire.Response{Reply: &wire.Reply{Health: &autopilot.Health{Servers: []autopilot.ServerHealth{
				{ID: "a", SerfStatus: "alive", Version: "1.22.0+concord.4"},
				{ID: "b", SerfStatus: "alive", Version: "1.22.0+concord.3"}}}}}
		case *wire.UpgradeStatus:
			return ofLeader
		}
		return ofAny
	}}
}

func TestTheStatusOfAnUpgradeAsksWhoCanTell(t *testing.T) {
	t.Parallel()
	tells := func(format, ofB uint8) *wire.Response {
		return &wire.Response{Reply: &wire.Reply{Upgrade: &wire.Upgrade{Level: format, Newest: level.Concord4,
			Servers: []wire.ServerLevel{{ID: "a", Level: level.Concord4}, {ID: "b", Level: ofB}}}}}
	}
	both := tells(level.Concord3, level.Concord4)
	empty := &wire.Response{Reply: &wire.Reply{Upgrade: &wire.Upgrade{Level: level.Oldest, Newest: level.Concord4}}}
	type status struct {
		phase, rollbackTo, ofB string
		fromLeader             bool
	}
	for name, x := range map[string]struct {
		backend *fake
		query   string
		want    status
	}{
		"a server without data": {twoServers(false, nil, empty), "", status{endpoint.PhaseUnknown, "", "", false}},
		"gossip before a follower": {twoServers(true, &wire.Response{Code: wire.Failed}, both), "",
			status{endpoint.PhaseUpgrading, "concord.3", "concord.3", false}},
		"the leader before gossip": {twoServers(true, both, nil), "", status{endpoint.PhaseReady, "concord.3", "concord.4", true}},
		"no leader":                {twoServers(false, nil, both), "", status{endpoint.PhaseReady, "concord.3", "concord.4", false}},
		"stale": {twoServers(true, nil, both), "?stale",
			status{endpoint.PhaseReady, "concord.3", "concord.4", false}},
		"a leader that is gone": {twoServers(true, &wire.Response{Code: wire.NoLeader}, both), "",
			status{endpoint.PhaseUpgrading, "concord.3", "concord.3", false}},
		"a server that is unknown": {twoServers(false, nil, tells(level.Concord2, 0)), "",
			status{endpoint.PhaseUpgrading, "concord.2", "", false}},
		"finished": {twoServers(true, tells(level.Concord4, level.Concord4), nil), "",
			status{endpoint.PhaseFinished, "", "concord.4", true}},
		"the next upgrade": {twoServers(false, nil, tells(level.Concord4, level.Newest+1)), "",
			status{endpoint.PhaseUpgrading, "concord.4", level.Name(level.Newest + 1), false}},
	} {
		var u endpoint.Upgrade
		w := request1(t, x.backend, "GET", "/v1/operator/upgrade"+x.query, "")
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &u), "%s: %s", name, w.Body)
		require.Equal(t, x.want, status{u.Phase, u.RollbackTo, u.Servers[1].Release, u.FromLeader}, name)
	}
}

func TestAFinishedUpgradeIsNoRefusal(t *testing.T) {
	t.Parallel()
	f := &fake{respond: func(req *wire.Request) *wire.Response {
		if _, afterwards := req.Procedure.(*wire.RaftConfigurationHere); afterwards {
			return &wire.Response{Code: wire.NoLeader}
		}
		return &wire.Response{Reply: &wire.Reply{Upgrade: &wire.Upgrade{}}}
	}}
	require.Contains(t, request1(t, f, "PUT", "/v1/operator/upgrade/finish", "").Body.String(), "the write was applied")
}
