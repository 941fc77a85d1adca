package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog/level"
	"concord/transport"
)

// asked is a server's answer, nil if it has sent the request on or waits for something.
func asked(n *Node, w *obedient, p wire.Procedure) *wire.Response {
	w.answers = nil
	n.OnRequest(1, &wire.Request{Procedure: p})
	w.settle(n)
	if len(w.answers) == 0 {
		return nil
	}
	return w.lastAnswer()
}

// Every procedure that has a number is carried out.
func TestProceduresAreKnown(t *testing.T) {
	t.Parallel()
	w := &obedient{}
	n := leader(t, w)
	for _, p := range wire.Procedures() {
		if resp := asked(n, w, p); resp != nil {
			require.NotContains(t, resp.Err, "unknown", "%T has no line in procedures", p)
		}
	}
	refusal := asked(n, w, &wire.UnknownProcedure{})
	require.Equal(t, wire.ReasonUnreadable, refusal.Why())
	require.Regexp(t, "unknown procedure.*upgrade all servers first", refusal.Err)
}

// A server that does not lead answers the procedures that any server may answer, and sends the rest to the leader.
func TestProceduresOfAFollower(t *testing.T) {
	t.Parallel()
	here := map[wire.Procedure]bool{
		&wire.RaftConfigurationHere{}: true,
		&wire.Datacenters{}:           true,
		&wire.CoordinateDatacenters{}: true,
		&wire.BootstrapPromise{}:      true,
		&wire.BootstrapRelease{}:      true,
		&wire.FireEvent{}:             true,
		&wire.Keyring{}:               true,
		&wire.RaftConfiguration{}:     false,
		&wire.AutopilotHealth{}:       false,
		&wire.RemovePeer{ID: "x"}:     false,
		&wire.TransferLeader{}:        false,
		&wire.CoordinateUpdate{}:      false,
		&wire.UnknownProcedure{}:      false,
	}
	n, w := border(t, 0)
	n.server.leader, n.server.addrs["boss"] = "boss", "10.1.0.2:8300"
	n.server.levels.OnHeard("boss", level.Newest+1)
	for p, answers := range here {
		w.sent, w.answers = nil, nil
		n.OnRequest(1, &wire.Request{Procedure: p})
		if answers {
			require.Len(t, w.answers, 1, "%T", p)
			continue
		}
		require.Empty(t, w.answers, "%T", p)
		require.Equal(t, transport.Addr("10.1.0.2:8300"), w.sent[0].To, "%T", p)
	}
}
