package archive

import (
	"errors"
	"slices"
	"strings"

	"concord/catalog"
)

// index is a record of Consul with the greatest index of one of its tables. Consul ignores fields that it does not
// know. So a peering travels in one: it means nothing to Consul, whose servers could not talk to the other cluster.
type index struct {
	Key     string
	Value   uint64
	Peering *peering
	// RateLimit is here, because a Consul ends if it meets an entry of a kind that it does not know. An agent of
	// concord.2 also puts the records here that are newer than itself (catalog.Unpack).
	RateLimit *catalog.ConfigEntry
	// RequestLimit has a field of its own, so that releases without the kind ignore it, too.
	RequestLimit *catalog.ConfigEntry
	// History is the entry of that kind.
	History *catalog.ConfigEntry `archive:"rare"`
	// PeerRoots is in a record of its own, after that with the Peering.
	PeerRoots *trusted `archive:"rare"`
}

const (
	// ownIndex begins the keys of indexes that stand for a record of Concord.
	ownIndex = "concord-"
	// foundingIndex stands for a catalog.Founding. Consul and the releases before concord.3 ignore it.
	foundingIndex = ownIndex + "founding"
	// gatewayIndex and a name stand for a catalog.MeshGatewayName. Consul and the releases before concord.8 ignore it.
	gatewayIndex = "mesh-gateway-name."
)

// peering is a catalog.Peering in the form of earlier releases, where the state is a number.
type peering struct {
	ID, Name            string
	Meta                map[string]string
	State               int
	Remote              catalog.PeerPlace
	PeerID              string
	PeerCAPems          []string
	PeerServerName      string
	PeerServerAddresses []string
	Token, Key          string
	catalog.RaftIndex
}

// trusted is a peering with the peer's roots, without which proxies would refuse the peer after a restore until it is
// connected again. In an archive it follows a record without these fields, and replaces that record.
type trusted struct {
	Peering     peering
	TrustDomain string
	TrustRoots  []string
	NameThere   string
}

func (t *trusted) take() ([]catalog.Portable, error) {
	all, err := t.Peering.take()
	if err == nil {
		p := all[0].(*catalog.Peering)
		p.TrustDomain, p.TrustRoots, p.NameThere = t.TrustDomain, t.TrustRoots, t.NameThere
	}
	return all, err
}

// peeringStates are Consul's, by their numbers.
var peeringStates = []string{"UNDEFINED", catalog.PeeringPending, catalog.PeeringEstablishing, catalog.PeeringActive,
	catalog.PeeringFailing, "DELETING", catalog.PeeringTerminated}

func newPeering(p *catalog.Peering) *peering {
	return &peering{p.ID, p.Name, p.Meta, max(0, slices.Index(peeringStates, p.State)), p.Remote, p.PeerID, p.PeerCAPems,
		p.PeerServerName, p.PeerServerAddresses, p.Token, p.Key, p.RaftIndex}
}

func takeIndex(value []byte) ([]catalog.Portable, error) {
	var i index
	switch err := decode(value, &i); {
	case err != nil, i.forConsul():
		return nil, err
	case i.Peering != nil:
		return i.Peering.take()
	case i.PeerRoots != nil:
		return i.PeerRoots.take()
	case i.History != nil:
		return []catalog.Portable{i.History}, nil
	case i.Key == foundingIndex:
		return []catalog.Portable{&catalog.Founding{RaftIndex: catalog.RaftIndex{CreateIndex: i.Value, ModifyIndex: i.Value}}}, nil
	case strings.HasPrefix(i.Key, gatewayIndex):
		return []catalog.Portable{&catalog.MeshGatewayName{Name: i.Key[len(gatewayIndex):],
			RaftIndex: catalog.RaftIndex{CreateIndex: i.Value, ModifyIndex: i.Value}}}, nil
	case i.RateLimit != nil:
		return []catalog.Portable{catalog.Unpack(i.RateLimit)}, nil
	case i.RequestLimit != nil:
		return []catalog.Portable{i.RequestLimit}, nil
	case strings.HasPrefix(i.Key, ownIndex): // a later release has written it
		return nil, ErrUnserved
	}
	return nil, nil
}

// errPeering is for peerings that Consul made, whose records are no maps.
var errPeering = errors.New("a Consul cluster cannot peer with Concord: peer the clusters again once both run Concord")

// takePeering takes a record of earlier releases of Concord.
func takePeering(value []byte) ([]catalog.Portable, error) {
	var p peering
	if err := decode(value, &p); err != nil || p.Token == "" && p.Key == "" {
		return nil, errPeering
	}
	return p.take()
}

func (p *peering) take() ([]catalog.Portable, error) {
	if p.State <= 0 || p.State >= len(peeringStates) {
		return nil, ErrUnserved
	}
	return []catalog.Portable{&catalog.Peering{ID: p.ID, Name: p.Name, Meta: p.Meta, State: peeringStates[p.State],
		Remote: p.Remote, PeerID: p.PeerID, PeerCAPems: p.PeerCAPems, PeerServerName: p.PeerServerName,
		PeerServerAddresses: p.PeerServerAddresses, RaftIndex: p.RaftIndex, Token: p.Token, Key: p.Key}}, nil
}
