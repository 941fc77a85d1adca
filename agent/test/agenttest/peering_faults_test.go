package agenttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// peeredPair is a cluster of three servers and a peer of one. Each exports all its services to the other.
type peeredPair struct {
	cluster                 *Cluster
	leader, bystander, peer *Agent
}

func newPeeredPair(w *World, clusterDials bool) peeredPair {
	const config = `addresses { grpc_tls = "0.0.0.0" }`
	c := w.Cluster(Spec{Servers: 3, Config: config})
	p := peeredPair{c, c.Leader(), c.Followers()[0],
		w.Cluster(Spec{Datacenter: "west", Prefix: "west-", Servers: 1, Config: config}).Servers[0]}
	acceptor, dialer := p.leader, p.peer
	if clusterDials {
		acceptor, dialer = dialer, acceptor
	}
	token := strings.TrimSpace(acceptor.run("peering", "generate-token", "-name=other"))
	dialer.run("peering", "establish", "-name=other", "-peering-token="+token)
	for _, a := range []*Agent{acceptor, dialer} {
		a.run("services", "export", "-name=*", "-consumer-peers=other")
	}
	p.exchange(1)
	return p
}

// write gives the service db of an agent's cluster a port.
func (peeredPair) write(a *Agent, port int) {
	a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node": "n", "Address": "192.0.2.1", "Service": {"Service": "db", "Port": %d}}`, port))
}

func (p peeredPair) bothShow(port int) bool {
	shows := func(a *Agent) bool {
		return strings.Contains(a.Try("GET", "/v1/health/service/db?stale&peer=other", "").Body, fmt.Sprintf(`"Port":%d,`, port))
	}
	return shows(p.peer) && shows(p.bystander)
}

// exchange changes a service on both sides, and returns how soon both have imported that.
func (p peeredPair) exchange(port int) time.Duration {
	began := time.Now()
	p.write(p.peer, port)
	p.write(p.bystander, port)
	p.peer.w.Within(freshWithin-time.Since(began), "both imports", func() bool { return p.bothShow(port) })
	return time.Since(began)
}

func TestPeerReachesTheLeaderThroughAFollower(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		p := newPeeredPair(w, false)
		p.leader.CutFrom(p.peer)
		w.Logf("imported after %v", p.exchange(2))
		time.Sleep(time.Minute)
		require.Less(w, p.exchange(3), time.Second)
		require.Equal(w, 2, strings.Count(p.peer.Log(), "connected to another cluster"))

		heal := w.Net.Cut(p.peer.Host, nil)
		time.Sleep(2 * time.Minute) // A back-off would have grown by now.
		heal()
		p.exchange(4)
	})
}

// Only a leader dials. So the peering admits its failure, and the operator moves the leadership.
func TestDialingLeaderIsCutOffFromItsPeer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		p := newPeeredPair(w, true)
		p.leader.CutFrom(p.peer)
		w.Within(freshWithin, "the failure", func() bool { return strings.Contains(p.peer.Get("/v1/peering/other"), "FAILING") })
		p.leader.run("operator", "raft", "transfer-leader")
		p.exchange(2)
	})
}
