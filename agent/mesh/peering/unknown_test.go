package peering

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	messages "concord/agent/wire"
	"concord/catalog"
)

// rebuild starts the cluster empty, at its address and with its CA, as a secondary datacenter that has lost its disks.
func (c *cluster) rebuild() {
	c.stop()
	resp := c.Do(c.t.Context(), &messages.Request{Read: &messages.Read{Query: &catalog.AuthorityQuery{}}})
	authority := *resp.Answer.Value.(*catalog.Authority)
	authority.RaftIndex = catalog.RaftIndex{}
	m, err := machine.Open(memory{})
	require.NoError(c.t, err)
	c.mu.Lock()
	c.m, c.id = m, c.id+2
	c.mu.Unlock()
	require.True(c.t, c.apply(&catalog.WriteAuthority{Authority: authority}).OK)
	c.start()
}

func (c *cluster) restart() {
	c.stop()
	c.start()
}

// knock dials a peer once, and returns why that failed.
func (c *cluster) knock(peer string) error {
	k := c.server(c.t.Context(), true)
	p, err := k.peering(c.t.Context(), peer)
	require.NoError(c.t, err)
	require.NotEqual(c.t, catalog.PeeringTerminated, p.State)
	_, _, err = k.call(c.t.Context(), p, &frame{}, nil)
	return err
}

// invitations make the token of east for west, as each release does.
var invitations = map[string]func(east *cluster) string{
	"this release": func(east *cluster) string { return east.token("west") },
	"an earlier release": func(east *cluster) string {
		east.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: uuid.NewString(), Name: "west",
			State: catalog.PeeringPending}})
		return east.token("west")
	},
}

func invited(t *testing.T, invite func(*cluster) string) (east, west *cluster) {
	east, west = newCluster(t, "east"), newCluster(t, "west")
	east.register("e1", "web")
	east.exports("west", "web")
	require.Empty(t, west.establish("east", invite(east)))
	west.sees("east", "web", "e1")
	return east, west
}

// Whatever peerings an empty cluster makes and deletes, those of its predecessor wait for the restore.
func TestEmptyAcceptorEndsNothing(t *testing.T) {
	t.Parallel()
	for name, invite := range invitations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			east, west := invited(t, invite)
			archive := east.archive()
			east.rebuild()
			waits := func() {
				t.Helper()
				require.ErrorContains(t, west.knock("east"), "does not know the peering")
			}
			waits()
			east.token("north")
			waits()
			east.apply(&catalog.DeletePeering{Name: "north"})
			waits()
			east.token("west")
			east.restart()
			waits()
			require.Empty(t, east.establish("south", newCluster(t, "south").token("east")))
			east.apply(&catalog.DeletePeering{Name: "west"})
			east.restart()
			waits()
			west.sees("east", "web", "e1")

			east.restore(archive)
			east.register("e2", "web")
			west.sees("east", "web", "e1", "e2")
		})
	}
}

func TestEmptyDiallerEndsNothing(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	archive := west.archive()
	west.rebuild()
	require.Eventually(t, func() bool {
		links := east.now().Links()
		return len(links) == 1 && !links[0].Connected
	}, 20*time.Second, 5*time.Millisecond)
	require.Equal(t, catalog.PeeringActive, east.state("west"))
	west.restore(archive)
	west.register("w2", "db")
	east.sees("west", "db", "w1", "w2")
}

// The dialling side hears of a deletion that it was not connected for.
func TestLateDeletions(t *testing.T) {
	t.Parallel()
	remove := func(east *cluster) { east.apply(&catalog.DeletePeering{Name: "west"}) }
	for release, invite := range invitations {
		for name, end := range map[string]func(east *cluster){
			"deleted":               remove,
			"under a former leader": func(east *cluster) { remove(east); east.restart() },
			"beside a new peering":  func(east *cluster) { remove(east); east.token("west"); east.restart() },
			"after a recovery": func(east *cluster) {
				east.token("north")
				east.mu.Lock()
				east.id += 2
				east.mu.Unlock()
				remove(east)
			},
			"after a rebuild and a restore": func(east *cluster) {
				archive := east.archive()
				east.rebuild()
				east.restore(archive)
				remove(east)
			},
			"by a restore into an empty cluster": func(east *cluster) {
				east.rebuild()
				archive := east.archive()
				east.token("north")
				east.restore(archive)
			},
		} {
			t.Run(release+"/"+name, func(t *testing.T) {
				t.Parallel()
				east, west := invited(t, invite)
				west.stop()
				end(east)
				west.start()
				west.reaches("east", catalog.PeeringTerminated)
			})
		}
	}
}
