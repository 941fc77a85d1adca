package endpoint

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/agent/mesh/peering"
	"concord/agent/wire"
	"concord/catalog"
)

// withPeering makes an endpoint respond only if the configuration has peering.
func withPeering(h handler) handler {
	return func(q *request) (any, error) {
		if !q.api.cfg.Peering {
			return nil, &userError{"peering must be enabled to use this endpoint"}
		}
		return h(q)
	}
}

// peeringBody is a peering with the state of its connection.
type peeringBody struct {
	*catalog.Peering
	State        string
	StreamStatus streamStatus
}

// streamStatus is the connection to another cluster. Times are null until something happened.
type streamStatus struct {
	ImportedServices, ExportedServices   []string
	LastHeartbeat, LastReceive, LastSend *time.Time
}

// The bodies of requests for a peering.
type (
	peeringTokenBody struct {
		PeerName                string
		Partition               string // official clients send it
		Meta                    map[string]string
		ServerExternalAddresses []string // where the other cluster reaches this one; none: at its servers
	}
	establishBody struct {
		PeerName, PeeringToken string
		Partition              string
		Meta                   map[string]string
	}
	peeringToken struct{ PeeringToken string }
)

// checkPeer tells what is wrong with what both bodies say.
func checkPeer(name, partition string, meta map[string]string) error {
	if partition != "" && !strings.EqualFold(partition, "default") {
		return &userError{"Partitions are a Consul Enterprise feature"}
	}
	err := catalog.CheckPeerName(name)
	if err == nil {
		if err = catalog.ValidateMeta(meta); err != nil {
			err = fmt.Errorf("meta tags failed validation: %w", err)
		}
	}
	if err != nil {
		return &userError{err.Error()}
	}
	return nil
}

func makePeeringToken(q *request) (any, error) {
	var body peeringTokenBody
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.PeerName == "" {
		return nil, BadRequest("PeerName is required in the payload when generating a new peering token.")
	}
	if err := checkPeer(body.PeerName, body.Partition, body.Meta); err != nil {
		return nil, err
	}
	reply, err := q.procedure(&wire.MakePeeringToken{Peer: &wire.PeerRequest{Name: body.PeerName, Meta: body.Meta,
		Addresses: body.ServerExternalAddresses}})
	if err != nil {
		return nil, err
	}
	return peeringToken{reply.Token}, nil
}

func establishPeering(q *request) (any, error) {
	var body establishBody
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	switch {
	case body.PeerName == "":
		return nil, BadRequest("PeerName is required in the payload when establishing a peering.")
	case body.PeeringToken == "":
		return nil, BadRequest("PeeringToken is required in the payload when establishing a peering.")
	}
	if err := checkPeer(body.PeerName, body.Partition, body.Meta); err != nil {
		return nil, err
	}
	if err := peering.CheckToken(body.PeeringToken); err != nil {
		return nil, &userError{err.Error()}
	}
	_, err := q.procedure(&wire.EstablishPeering{Peer: &wire.PeerRequest{Name: body.PeerName, Meta: body.Meta,
		Token: body.PeeringToken}})
	return struct{}{}, err
}

func readPeering(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Must specify a name to fetch.")
	}
	list, err := q.peerings(q.Arg)
	if err == nil && len(list) == 0 {
		err = notFound("Peering not found for %q", q.Arg)
	}
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

// listPeerings blocks as other lists do. The index does not tell how the connections are, so clients that follow them
// use the hash.
func listPeerings(q *request) (any, error) {
	if q.call.Hash != "" {
		q.call.MinIndex = 0
	}
	return q.awaitLocal(nextSample, func() (any, error) { return q.peerings("") })
}

func deletePeering(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Must specify a name to delete.")
	}
	_, err := q.write(&catalog.DeletePeering{Name: q.Arg})
	return nil, err
}

// peerings reads one peering or all, and asks the leader how the connections are.
func (q *request) peerings(name string) ([]*peeringBody, error) {
	v, err := q.call.Read(&catalog.PeeringsQuery{Name: name})
	if err != nil {
		return nil, err
	}
	list, used := []*peeringBody{}, false
	for _, p := range v.([]*catalog.Peering) {
		list = append(list, &peeringBody{Peering: p, State: p.State})
		used = used || p.State != catalog.PeeringPending
	}
	if !used {
		return list, nil
	}
	reply, err := q.procedure(&wire.PeerLinks{})
	if err != nil {
		return nil, err
	}
	for _, p := range list {
		i := slices.IndexFunc(reply.Links, func(l wire.PeerLink) bool { return l.Name == p.Name })
		if i >= 0 && reply.Links[i].Connected {
			l := &reply.Links[i]
			p.StreamStatus = streamStatus{l.Imported, l.Exported, timeOf(l.Heartbeat), timeOf(l.Received),
				timeOf(l.Sent)}
		} else if p.State == catalog.PeeringActive {
			p.State = catalog.PeeringFailing
		}
	}
	return list, nil
}

// timeOf is a time in nanoseconds since 1970; nil: never.
func timeOf(ns int64) *time.Time {
	if ns == 0 {
		return nil
	}
	t := time.Unix(0, ns).UTC()
	return &t
}

// uiExportedServices names what a peer may use: nothing, if there is no peering of that name.
func uiExportedServices(q *request) (any, error) {
	peer := q.Params.Get("peer")
	if peer == "" {
		q.call.Meta.NoteFailedRead()
		return nil, &userError{"must provide PeerName"}
	}
	v, err := q.call.Read(&catalog.ExportedQuery{Peer: peer})
	if err != nil {
		return nil, err
	}
	out := []*uiService{}
	for _, e := range v.([]*catalog.Exported) {
		out = append(out, &uiService{Name: e.Service, Datacenter: q.call.Datacenter()})
	}
	return out, nil
}
