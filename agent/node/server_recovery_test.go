package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/raft"
	"concord/swim"
)

// With one recruit too many, a candidate could win without the vote of a survivor that has a newer log.
func TestCandidateRecruitsNobodyInPlaceOfAPossibleSurvivor(t *testing.T) {
	t.Parallel()
	const recovered = "/0123456789abcdef"
	gossiped := func(id string, state swim.State, cluster clusterid.ID) (v serverInfo) {
		v.ID, v.State, v.Cluster = id, state, cluster
		return v
	}
	for name, x := range map[string]struct {
		third serverInfo
		want  []raft.ID
	}{
		"empty":             {gossiped("c", swim.StateAlive, ""), []raft.ID{"b"}},
		"a survivor":        {gossiped("c", swim.StateAlive, recovered), nil},
		"failed":            {gossiped("c", swim.StateDead, ""), nil},
		"unknown to gossip": {},
	} {
		s := &server{n: &Node{roster: newRoster()}}
		for _, id := range []raft.ID{"a", "b", "c"} {
			s.config.Servers = append(s.config.Servers, raft.Server{ID: id, Suffrage: raft.Voter})
		}
		s.n.roster.servers = map[string]serverInfo{"b": gossiped("b", swim.StateAlive, ""), "c": x.third}
		for _, kind := range []raft.MessageType{raft.MsgPreVote, raft.MsgVote} {
			var recruited []raft.ID
			for _, to := range []raft.ID{"b", "c"} {
				m := raft.Message{Type: kind, From: "a", To: to, Cluster: recovered}
				if s.recruit(&m); m.Voter {
					recruited = append(recruited, to)
				}
			}
			require.Equal(t, x.want, recruited, "%v, and the third voter is %s", kind, name)
		}
	}
}
