//go:build system

package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// leaderFault is what the leader of a cluster suffers.
type leaderFault func(*Cluster) (heal func())

// eachLeaderFault runs a test for each fault, on each side of a link between clusters.
func eachLeaderFault(t *testing.T, sides []string, test func(w *World, side string, fault leaderFault)) {
	t.Parallel()
	for name, fault := range map[string]leaderFault{
		"paused":                 func(c *Cluster) func() { return c.Leader().Pause() },
		"disk hangs":             func(c *Cluster) func() { return c.Leader().HangDisk() },
		"state machine is stuck": func(c *Cluster) func() { return c.Leader().StickStateMachine() },
		"cut off from servers":   func(c *Cluster) func() { return c.Leader().CutFrom(c.Servers...) },
		"cut off from all":       func(c *Cluster) func() { return c.w.Net.Cut(c.Leader().Host, nil) },
	} {
		for _, side := range sides {
			t.Run(name+"/"+side, func(t *testing.T) {
				t.Parallel()
				Run(t, func(w *World) { test(w, side, fault) })
			})
		}
	}
}

// requireNoRelapse checks that a former leader which recovers brings no old data back.
func requireNoRelapse(w *World, isCurrent func() bool) {
	for range 50 {
		time.Sleep(freshWithin / 50)
		require.True(w, isCurrent())
	}
}

func TestPeeringOutlivesAFaultyLeader(t *testing.T) {
	eachLeaderFault(t, []string{"dialer", "acceptor"}, func(w *World, side string, fault leaderFault) {
		p := newPeeredPair(w, side == "dialer")
		func() {
			defer fault(p.cluster)()
			w.Logf("%s: imported after %v", w.Name(), p.exchange(2))
			p.exchange(3)
		}()
		requireNoRelapse(w, func() bool { return p.bothShow(3) })
	})
}

func TestSecondaryOutlivesAFaultyLeader(t *testing.T) {
	eachLeaderFault(t, []string{"primary", "secondary"}, func(w *World, side string, fault leaderFault) {
		primary := w.Cluster(Spec{Servers: 3, ACL: true})
		secondary := w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 3, ACL: true, Primary: primary,
			Config: `acl { enable_token_replication = false, token_ttl = "2s" }`})
		writer, reader := primary.Followers()[0], secondary.Followers()[0]
		token := writer.create("/v1/acl/token", `{}`)
		useToken := func() Response {
			return reader.Do(time.Second, "GET", "/v1/catalog/nodes?stale", "", "X-Consul-Token", token.SecretID)
		}
		require.True(w, useToken().OK())
		var root string
		isCurrent := func() bool {
			return strings.Contains(useToken().Body, "ACL not found") &&
				reader.Try("GET", "/v1/config/service-intentions/db?stale", "").OK() &&
				strings.Contains(reader.Try("GET", "/v1/connect/ca/roots?stale", "").Body, root)
		}
		func() {
			defer fault(map[string]*Cluster{"primary": primary, "secondary": secondary}[side])()
			writer.Put("/v1/connect/intentions/exact?source=web&destination=db", `{"Action": "deny"}`)
			writer.Must("DELETE", "/v1/acl/token/"+token.AccessorID, "")
			root = writer.rotateRoot()
			w.Logf("%s: followed after %v", w.Name(), w.Within(freshWithin, "the deny, the deletion and the root", isCurrent))
		}()
		requireNoRelapse(w, isCurrent)
	})
}
