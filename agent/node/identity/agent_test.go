package identity

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/swim"
)

// The orders of events are tried in sim/explore/identityworld. These tests are about forged claims, and timing.

// quietHost has one server, which responds to nothing.
type quietHost struct {
	Host
	asked      int
	leaderless time.Duration
}

func (*quietHost) Servers() []Server {
	return []Server{{ID: "own", Name: "own", Cluster: "A", State: swim.StateDead}}
}
func (h *quietHost) Leaderless() time.Duration        { return h.leaderless }
func (h *quietHost) Ask(Server)                       { h.asked++ }
func (*quietHost) Contact(netip.AddrPort)             {}
func (*quietHost) Expel(netip.AddrPort)               {}
func (*quietHost) Changed(bool)                       {}
func (*quietHost) Moved(clusterid.ID, Server, string) {}
func (*quietHost) Met(Other)                          {}
func (*quietHost) Save([]byte)                        {}

func (*quietHost) Stop(error, Server) {}

func wait(a *Agent, until time.Duration) {
	for a.NextDeadline() <= until {
		a.Tick(a.NextDeadline())
	}
}

func TestHearsayMovesNoAgent(t *testing.T) {
	t.Parallel()
	at := netip.MustParseAddrPort("10.0.0.1:8301")
	a, err := New(Config{RetryJoin: []string{"servers"}}, Affiliation{Cluster: "A", Servers: []string{"own"}}, "", &quietHost{}, 0)
	require.NoError(t, err)
	a.Named = []netip.AddrPort{at}
	stranger := Server{ID: "x", Name: "x", State: swim.StateAlive, Cluster: "B", Gossip: at, Via: at}
	a.OnClaim(0, stranger)
	forged := stranger
	forged.Via, forged.Restored, forged.Replaces = netip.AddrPort{}, "A", "A"
	a.OnClaim(time.Second, forged)
	wait(a, time.Minute)
	require.EqualValues(t, "A", a.Cluster)

	forged.Via = at // now the server says so itself
	a.OnClaim(time.Minute, forged)
	wait(a, 2*time.Minute)
	require.EqualValues(t, "B", a.Cluster)
}

func TestInventedClustersCostLittleAndDisplaceNoNeighbour(t *testing.T) {
	t.Parallel()
	for _, logged := range []clusterid.ID{"", "A"} {
		h := &quietHost{}
		a, err := New(Config{Server: logged != ""}, Affiliation{Cluster: "A"}, logged, h, 0)
		require.NoError(t, err)
		for i := range 1000 {
			now := time.Duration(i) * 100 * time.Millisecond
			a.OnClaim(now, Server{ID: fmt.Sprint(i), State: swim.StateAlive, Cluster: clusterid.ID(fmt.Sprint("X", i))})
		}
		require.Zero(t, h.asked)
		require.Len(t, a.Others(100*time.Second), maxKnown)

		drill := Server{ID: "copy", State: swim.StateAlive, Gossip: netip.MustParseAddrPort("10.0.0.1:8301")}
		a.OnResponse(100*time.Second, drill, "B/A", true)
		a.OnResponse(100*time.Second, h.Servers()[0], "A", true)
		require.Equal(t, []clusterid.ID{"B/A"}, a.Neighbours)
	}
}

// All servers restart, and one meets a drill for the first time while the others are still electing a leader.
func TestServerWaitsForAnElectionOfThoseThatRespond(t *testing.T) {
	t.Parallel()
	for _, elects := range []bool{true, false} {
		h := &quietHost{leaderless: never}
		a, err := New(Config{Server: true}, Affiliation{}, "A", h, 0)
		require.NoError(t, err)
		const slow = 12 * time.Second // two rounds of an election, at the default timing
		for now := time.Duration(0); now <= slow; now += AskTimeout {
			wait(a, now)
			a.OnResponse(now, Server{ID: "copy", Gossip: netip.MustParseAddrPort("10.0.0.1:8301")}, "B/A", true)
			require.True(t, a.Abstains())
			a.OnResponse(now, h.Servers()[0], "A", elects && now == slow)
		}
		wait(a, Patience+AskTimeout)
		require.Equal(t, elects, a.ReplacedBy == "")
	}
}

// After a restart, a server still waits for the failed servers, and for those whose names empty servers have taken.
func TestFailedServersAreAwaitedAfterARestart(t *testing.T) {
	t.Parallel()
	a, err := New(Config{Server: true}, Affiliation{Pool: "A"}, "", &quietHost{}, 0)
	require.NoError(t, err)
	a.OnMember(Server{ID: "1", Name: "stopped", Cluster: "A", State: swim.StateDead}, "A", false, false)
	a.OnMember(Server{ID: "2", Name: "lost", Cluster: "A", State: swim.StateAlive}, "A", false, false)

	a, err = New(Config{Server: true}, a.Affiliation, "", &quietHost{}, 0)
	require.NoError(t, err)
	a.OnMember(Server{ID: "3", Name: "lost", State: swim.StateAlive}, "A", false, false)
	names, waits := a.Awaited()
	require.True(t, waits)
	require.Equal(t, []string{"lost", "stopped"}, names)
}

// The second recovery was a neighbour of the first cluster, and not of the one that the agent is in by now.
func TestNeighboursStayBehindInAMove(t *testing.T) {
	t.Parallel()
	a, err := New(Config{}, Affiliation{Cluster: "A", Neighbours: []clusterid.ID{"C/B/A"}}, "", &quietHost{}, 0)
	require.NoError(t, err)
	for i, id := range []clusterid.ID{"B/A", "C/B/A"} {
		now := time.Duration(i) * time.Minute
		a.OnResponse(now, Server{ID: string(id), Gossip: netip.MustParseAddrPort("10.0.0.1:8301")}, id, true)
		wait(a, now+Patience)
		require.Equal(t, id, a.Cluster)
	}
}
