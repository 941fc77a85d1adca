package subscribe

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

const (
	peeringService = "/hashicorp.consul.internal.peering.PeeringService/"
	entryService   = "/hashicorp.consul.internal.configentry.ConfigEntryService/"
)

// relayed answers a call with one message. What HTTP has in parameters and headers is in the metadata.
func relayed(answer func(*endpoint.Relayed, fields) (fields, error)) func(*Server, *call, fields) error {
	return func(s *Server, c *call, request fields) error {
		by, err := callerOf(c.Context())
		if err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		by.Address = c.conn.RemoteAddr().String()
		name, _ := grpc.Method(c.Context())
		call := s.relay.Begin(c.Context(), name, by)
		defer call.End()
		reply, err := answer(call, request)
		if err != nil {
			return err
		}
		meta := call.Meta()
		if err := c.SetHeader(metadata.Pairs("index", strconv.FormatUint(meta.Index, 10),
			"knownleader", strconv.FormatBool(meta.KnownLeader), "lastcontact", meta.LastContact.String(),
			"resultsfilteredbyacls", strconv.FormatBool(meta.ResultsFilteredByACLs))); err != nil {
			return err
		}
		return c.send(reply)
	}
}

func callerOf(ctx context.Context) (by endpoint.RemoteAgent, err error) {
	value := func(name string) string { return strings.Join(metadata.ValueFromIncomingContext(ctx, name), "") }
	by.Secret = value("x-consul-token")
	if value("require-consistent") == "true" {
		by.Consistency = wire.Consistent
	} else if value("allow-stale") == "true" {
		by.Consistency = wire.Stale
	}
	if by.MinIndex, err = strconv.ParseUint(cmp.Or(value("min-query-index"), "0"), 10, 64); err == nil {
		by.Wait, err = time.ParseDuration(cmp.Or(value("max-query-time"), "0"))
	}
	return by, err
}

// invoke reads the answer of an endpoint as its clients do. These calls are rare, so JSON is fast enough.
func invoke[T any](c *endpoint.Relayed, partition, route, arg string, body any) (answer T, err error) {
	if err := onlyDefault(partition); err != nil {
		return answer, err
	}
	v, err := c.Endpoint(route, arg, nil, body)
	if err != nil {
		return answer, err
	}
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	return answer, err
}

// trustBundles answers with the index, which agents of 1.14 look for here, and with what the query finds. It does so
// without peering, too: proxies ask in any case, and twice a second after an error.
func trustBundles(c *endpoint.Relayed, q *catalog.TrustQuery, tenants ...string) (fields, error) {
	if err := onlyDefault(tenants...); err != nil {
		return nil, err
	}
	v, err := c.Read(q)
	if err != nil {
		return nil, err
	}
	f := fields{}.WithUint(1, c.Meta().Index)
	for _, t := range v.([]*catalog.Trust) {
		f = f.With(2, fields{}.WithText(1, t.Domain).WithText(2, t.Peer).WithTexts(4, t.Roots...).WithText(5, "default"))
	}
	return f, nil
}

// listTrustBundles tells a proxy which clusters may call its service. A mesh gateway hears of all.
func listTrustBundles(c *endpoint.Relayed, r fields) (fields, error) {
	q := &catalog.TrustQuery{Service: r.Text(1)}
	if r.Text(4) == catalog.KindMeshGateway {
		q.Service = ""
	} else if q.Service == "" {
		return nil, status.Error(codes.InvalidArgument, "missing service name")
	}
	return trustBundles(c, q, r.Text(2), r.Text(3))
}

func readTrustBundle(c *endpoint.Relayed, r fields) (fields, error) {
	if r.Text(1) == "" {
		return nil, status.Error(codes.InvalidArgument, "missing peer name")
	}
	return trustBundles(c, &catalog.TrustQuery{Peer: r.Text(1)}, r.Text(2))
}

// peering is one as the HTTP API shows it.
type peering struct {
	catalog.Peering
	StreamStatus struct {
		ImportedServices, ExportedServices   []string
		LastHeartbeat, LastReceive, LastSend time.Time
	}
}

// peeringStates are in the order of their numbers.
var peeringStates = []string{"UNDEFINED", catalog.PeeringPending, catalog.PeeringEstablishing, catalog.PeeringActive,
	catalog.PeeringFailing, "DELETING", catalog.PeeringTerminated}

func (p *peering) encode() fields {
	s := &p.StreamStatus
	return fields{}.WithText(1, p.ID).WithText(2, p.Name).WithTextMap(5, p.Meta).
		WithInt(6, max(slices.Index(peeringStates, p.State), 0)).WithText(7, p.PeerID).WithTexts(8, p.PeerCAPems...).
		WithText(9, p.PeerServerName).WithTexts(10, p.PeerServerAddresses...).WithUint(11, p.CreateIndex).
		WithUint(12, p.ModifyIndex).With(17, fields{}.WithText(1, p.Remote.Partition).WithText(2, p.Remote.Datacenter)).
		With(13, fields{}.WithTexts(1, s.ImportedServices...).WithTexts(2, s.ExportedServices...).
			WithTime(3, s.LastHeartbeat).WithTime(4, s.LastReceive).WithTime(5, s.LastSend))
}

func listPeerings(c *endpoint.Relayed, r fields) (f fields, _ error) {
	list, err := invoke[[]peering](c, r.Text(1), "GET /v1/peerings", "", nil)
	for i := range list {
		f = f.With(1, list[i].encode())
	}
	return f.WithUint(2, c.Meta().Index), err
}

func readPeering(c *endpoint.Relayed, r fields) (fields, error) {
	p, err := invoke[peering](c, r.Text(2), "GET /v1/peering/{peer}", r.Text(1), nil)
	if err != nil && endpoint.StatusOf(err) == http.StatusNotFound {
		return nil, nil
	}
	return fields{}.With(1, p.encode()), err
}

func deletePeering(c *endpoint.Relayed, r fields) (fields, error) {
	_, err := invoke[any](c, r.Text(2), "DELETE /v1/peering/{peer}", r.Text(1), nil)
	return nil, err
}

func generateToken(c *endpoint.Relayed, r fields) (fields, error) {
	var addresses []string
	for _, a := range r.List(6) {
		addresses = append(addresses, string(a))
	}
	token, err := invoke[struct{ PeeringToken string }](c, r.Text(2), "POST /v1/peering/token", "",
		map[string]any{"PeerName": r.Text(1), "Meta": r.TextMap(5), "ServerExternalAddresses": addresses})
	return fields{}.WithText(1, token.PeeringToken), err
}

func establish(c *endpoint.Relayed, r fields) (fields, error) {
	_, err := invoke[any](c, r.Text(3), "POST /v1/peering/establish", "",
		map[string]any{"PeerName": r.Text(1), "PeeringToken": r.Text(2), "Meta": r.TextMap(4)})
	return nil, err
}

func listExported(c *endpoint.Relayed, r fields) (f fields, _ error) {
	if err := onlyDefault(r.Text(1)); err != nil {
		return nil, err
	}
	v, err := c.Read(&catalog.ExportedQuery{})
	list, _ := v.([]*catalog.Exported)
	for _, e := range list {
		f = f.With(1, fields{}.WithText(1, e.Service).With(3, fields{}.WithTexts(1, e.Peers...)))
	}
	return f, err
}

func listImported(c *endpoint.Relayed, r fields) (f fields, _ error) {
	list, err := invoke[[]struct{ Service, SourcePeer string }](c, r.Text(1), "GET /v1/imported-services", "", nil)
	for _, i := range list {
		f = f.With(1, fields{}.WithText(1, i.Service).WithText(3, i.SourcePeer))
	}
	return f, err
}
