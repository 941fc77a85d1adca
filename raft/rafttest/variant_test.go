package rafttest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

func TestAServerKeepsItsSettingsAndWaivers(t *testing.T) {
	t.Parallel()
	started := map[raft.ID][]raft.Rules{}
	in := &Interpreter{Observe: func(e Event) {
		if e.Kind == Stepped && e.Observation.Started != nil {
			started[e.Server.ID] = append(started[e.Server.ID], e.Observation.Config.Without)
		}
	}}
	require.NotContains(t, in.Exec("set a.prevote=off\nwaive vote-is-due\ncluster a b\ncrash a\nstart a\nwipe a\nstart a"),
		"error")
	require.Equal(t, map[raft.ID][]raft.Rules{"a": {raft.PreVote, raft.PreVote, raft.PreVote}, "b": {0}}, started)
	require.Equal(t, "vote-is-due (choice)", in.Cluster().Server("a").Judge.Waived.String())
}

func TestBadVariants(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"set a.prevot=off":                      `did you mean "prevote"`,
		"set c.prevote=off\ncluster a b":        `there is no server "c"`,
		"set a.election-timeout=1ms\ncluster a": "server a: raft: ElectionTimeout",
		"cluster a\nset prevote=off":            "before the first server",
		"waive everything":                      `unknown rule "everything"`,
	} {
		require.Regexp(t, "\nerror: bad variant: .*"+want, Golden(script+"\n----"))
	}
}
