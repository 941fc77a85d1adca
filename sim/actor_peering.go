package sim

import (
	_ "embed" // the certificate of the other cluster
	"fmt"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
)

// peeringClient makes a peering, takes over what the other cluster shows, and ends the peering again. Nobody else
// touches it. From the end on, no server shows anything of the other cluster.
type peeringClient struct {
	loop
	count int
	ended bool // the peering has been deleted, and nothing was sent since
	doubt bool // a command may still take effect, because its outcome is not known
}

const otherCluster = "east"

//go:embed testdata/root.pem
var otherRootFile string

// otherRoot goes into messages, so its line ends must not depend on the checkout.
var otherRoot = strings.ReplaceAll(otherRootFile, "\r\n", "\n")

func peeringClients(w *World) []actor {
	x := &peeringClient{}
	x.loop = w.newLoop("embassy", "embassy", 100*ms, 2*second, x.next)
	return []actor{x}
}

func (x *peeringClient) next() {
	switch {
	case x.ended && x.rng.Chance(1, 2):
		x.look()
	case x.rng.Chance(1, 3):
		x.send(&catalog.DeletePeering{Name: otherCluster}, func(resp *wire.Response) {
			x.ended = resp.Code == wire.OK && !x.doubt
		})
	default:
		x.open()
	}
}

// send gives a command. Its outcome may stay unknown, so it may take effect later.
func (x *peeringClient) send(c catalog.Command, then func(*wire.Response)) {
	x.ended = false
	x.w.askAny(x.rng, command(c), func(resp *wire.Response) {
		x.doubt = x.doubt || resp.Code != wire.OK
		then(resp)
		x.later()
	})
}

// open makes a new peering, says who its services are, or shows another service in the one that is there.
func (x *peeringClient) open() {
	switch x.count++; x.count % 4 {
	case 1:
		p := catalog.Peering{ID: "embassy", Name: otherCluster, State: catalog.PeeringActive}
		x.send(&catalog.WritePeering{Peering: p}, func(*wire.Response) {})
		return
	case 3:
		x.send(&catalog.WriteTrust{PeeringID: "embassy", Trust: catalog.Trust{Peer: otherCluster, Domain: otherCluster,
			Roots: []string{otherRoot}}}, func(*wire.Response) {})
		return
	}
	name := fmt.Sprint("far", x.count%3)
	x.send(&catalog.WriteImported{PeeringID: "embassy", Imported: catalog.Imported{Peer: otherCluster, Service: name,
		Instances: []*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "n", Address: "10.0.0.1"},
			Service: &catalog.NodeService{ID: name, Service: name, Port: x.count}}}}}, func(*wire.Response) {})
}

func (x *peeringClient) look() {
	read := &wire.Read{Query: &catalog.PeerQuery{Peer: otherCluster, Query: &catalog.InstancesQuery{}}}
	x.w.askAny(x.rng, &wire.Request{Read: read}, func(resp *wire.Response) {
		if resp.Code == wire.OK && len(resp.Answer.Value.([]*catalog.ServiceNode)) > 0 {
			x.w.fail("peerings", "a cluster is still seen after its peering has ended")
		}
		x.later()
	})
}
