package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog/level"
)

// Releases that share a data format differ only in their versions, and leave nothing to finish.
func TestTheStatusOfAnUpgradeWithinAFormat(t *testing.T) {
	t.Parallel()
	for ofB, want := range map[string]struct{ phase, shown string }{
		"concord.5": {PhaseUpgrading, "concord.5"},
		"concord.6": {PhaseFinished, "concord.6"},
		"":          {PhaseFinished, "concord.5"},
	} {
		u := Upgrade{FromLeader: true, Servers: []AgentRelease{{ID: "a", Release: "concord.6", Version: "1.22.0+concord.6"},
			{ID: "b", Release: ofB, Version: ofB}}}
		u.addLevels(&wire.Upgrade{Level: level.Concord5, Newest: level.Concord5,
			Servers: []wire.ServerLevel{{ID: "a", Level: level.Concord5}, {ID: "b", Level: level.Concord5}}})
		require.Equal(t, []string{want.phase, "concord.5", "concord.6", "", want.shown},
			[]string{u.Phase, u.Format, u.Target, u.RollbackTo, u.Servers[1].Release}, ofB)
	}

	// A release that this agent does not know can share only the newest format.
	u := Upgrade{FromLeader: true, Servers: []AgentRelease{{ID: "a", Release: "concord.99", Version: "concord.99"}}}
	u.addLevels(&wire.Upgrade{Level: level.Newest, Newest: level.Newest,
		Servers: []wire.ServerLevel{{ID: "a", Level: level.Newest}}})
	require.Equal(t, []string{PhaseFinished, "", "concord.99"}, []string{u.Phase, u.RollbackTo, u.Servers[0].Release})
}

func TestMembersInTheStatusOfAnUpgrade(t *testing.T) {
	t.Parallel()
	member := func(id, role, build, agent string, status int) Member {
		return Member{Name: id, Status: status,
			Tags: map[string]string{"id": id, "role": role, "build": build, "agent": agent}}
	}
	u := Upgrade{Servers: []AgentRelease{{ID: "voter"}}}
	u.addMembers([]Member{member("voter", "consul", "1.22.0+concord.3:abc", "", MemberFailed),
		member("new", "consul", "1.22.0+concord.2:", "", MemberAlive), member("removed", "consul", "", "", MemberFailed),
		member("theirs", "node", "1.8.7:abc", "consul", MemberAlive), member("gone", "node", "", "", MemberLeft)})
	require.Equal(t, Upgrade{Servers: []AgentRelease{{"voter", "voter", "failed", "concord.3", "1.22.0+concord.3"}},
		NotAdded: []AgentRelease{{"new", "new", "alive", "concord.2", "1.22.0+concord.2"}},
		Clients:  []AgentRelease{{"theirs", "theirs", "alive", "Consul", "1.8.7"}}}, u)
}
