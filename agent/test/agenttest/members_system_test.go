//go:build system

package agenttest

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// crowd is a cluster, and the members that its running agents have to show.
type crowd struct {
	*Cluster
	want map[string]string // state and address, by name
}

func (c *crowd) expect(a *Agent, status int) { c.want[a.Name] = fmt.Sprint(status, " ", a.IP) }

// agree waits until all running agents show the expected members.
func (c *crowd) agree(what string) {
	c.w.Helper()
	for _, a := range c.Agents() {
		c.w.await(what+" at "+a.Name, func() bool {
			got := map[string]string{}
			for _, m := range get[[]poolMember](a, lanPool) {
				got[m.Name] = fmt.Sprint(m.Status, " ", m.Addr)
			}
			return maps.Equal(got, c.want)
		})
	}
}

// stop stops the first n client agents, and takes them out of the cluster.
func (c *crowd) stop(n int) (dead []*Agent) {
	dead, c.Clients = c.Clients[:n], c.Clients[n:]
	for _, a := range dead {
		a.Stop()
		c.expect(a, memberFailed)
	}
	return dead
}

// Five of 32 agents fail at once.
func TestManyAgents(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := &crowd{w.NewCluster(Spec{Servers: 3, Clients: 29}), map[string]string{}}
		for _, a := range c.Agents() {
			c.expect(a.Start(), memberAlive)
		}
		c.agree("all alive")
		leader := c.Leader()
		leader.awaitLen("/v1/health/state/passing", 32)

		dead := c.stop(5)
		critical := awaitCritical(leader, len(dead))
		c.agree("five failed")
		for _, a := range c.Agents() {
			var failed []string
			for _, m := range failedLine.FindAllStringSubmatch(a.Log(), -1) {
				failed = append(failed, m[2])
			}
			require.ElementsMatch(w, []string{"c1", "c2", "c3", "c4", "c5"}, failed, "%s holds others for failed", a.Name)
		}
		for _, m := range failedLine.FindAllStringSubmatch(leader.Log(), -1) {
			heard, err := time.Parse("2006-01-02T15:04:05.000Z0700", m[1])
			require.NoError(w, err)
			require.Contains(w, critical, m[2])
			// The hosts still run, so the leader gives their agents three seconds to restart.
			require.WithinRange(w, critical[m[2]], heard.Add(2*time.Second), heard.Add(4*time.Second),
				"from gossip to the catalog")
		}

		c.prune(dead[0])
		c.replace(dead[1])
		c.replace(c.stop(1)[0]) // which the others still take for alive
	})
}

var failedLine = regexp.MustCompile(`(?m)^(\S+) .*EventMemberFailed: (\S+)`)

// awaitCritical follows the catalog with blocking queries until n nodes are critical, and returns since when each is.
func awaitCritical(a *Agent, n int) map[string]time.Time {
	since, index := map[string]time.Time{}, "0"
	for end := time.Now().Add(patience); len(since) < n; {
		require.True(a.w, time.Now().Before(end), "critical are only %v", since)
		index = a.Must("GET", "/v1/health/state/critical?wait=10s&index="+index, "").Index()
		for _, c := range get[[]struct{ Node, CheckID string }](a, "/v1/health/state/critical") {
			if _, known := since[c.Node]; !known && c.CheckID == "serfHealth" {
				since[c.Node] = time.Now()
			}
		}
	}
	return since
}

// prune makes all members forget a failed one.
func (c *crowd) prune(gone *Agent) {
	c.Clients[0].run("force-leave", "-prune", gone.Name)
	delete(c.want, gone.Name)
	c.agree(gone.Name + " is pruned")
	c.w.await(gone.Name+" to leave the catalog", func() bool {
		return !strings.Contains(c.Servers[0].Get("/v1/catalog/nodes"), `"`+gone.Name+`"`)
	})
}

// replace starts a dead member's name again, with an empty data directory at another address. All others must believe
// it within a few seconds.
func (c *crowd) replace(old *Agent) {
	w, server := c.w, c.Servers[0]
	// Of two claims with one incarnation, that of the higher ID wins. The others must believe this one although it loses.
	lowest := fmt.Sprintf("00000000-0000-4000-8000-%012d", old.IP.As4()[3])
	successor := w.NewAgent(old.Name, append(slices.Clone(old.Config), fmt.Sprintf("node_id = %q", lowest))...)
	begun := time.Now()
	c.Clients = append(c.Clients, successor.Start())
	c.expect(successor, memberAlive)
	c.agree(old.Name + " is back")
	require.Less(w, time.Since(begun), 4*time.Second)
	w.await(old.Name+" to be healthy in the catalog", func() bool {
		node := get[struct{ Node struct{ ID, Address string } }](server, "/v1/catalog/node/"+old.Name).Node
		return node.ID == lowest && node.Address == successor.IP.String() &&
			strings.Contains(server.Get("/v1/health/node/"+old.Name), `"passing"`)
	})
}
