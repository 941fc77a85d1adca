package grpcapi

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"concord/agent/mesh/envoy"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
)

// GetSupportedDataplaneFeatures says what a dataplane may ask for.
func (s services) GetSupportedDataplaneFeatures(ctx context.Context,
	_ *pbdataplane.GetSupportedDataplaneFeaturesRequest) (*pbdataplane.GetSupportedDataplaneFeaturesResponse, error) {
	if err := s.known(ctx); err != nil {
		return nil, err
	}
	out := &pbdataplane.GetSupportedDataplaneFeaturesResponse{}
	for _, f := range []pbdataplane.DataplaneFeatures{pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_WATCH_SERVERS,
		pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_EDGE_CERTIFICATE_MANAGEMENT,
		pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_ENVOY_BOOTSTRAP_CONFIGURATION,
		pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_FIPS} {
		out.SupportedDataplaneFeatures = append(out.SupportedDataplaneFeatures, &pbdataplane.DataplaneFeatureSupport{
			FeatureName: f, Supported: f != pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_FIPS})
	}
	return out, nil
}

// GetEnvoyBootstrapParams says what the Envoy of a proxy or gateway starts with. Nodes of dataplanes have no agent, so
// the servers know the proxy only from the catalog.
func (s services) GetEnvoyBootstrapParams(ctx context.Context, r *pbdataplane.GetEnvoyBootstrapParamsRequest) (
	*pbdataplane.GetEnvoyBootstrapParamsResponse, error) {
	if _, err := s.backend.Client(ctx, secretOf(ctx)); err != nil {
		return nil, refused(err)
	}
	node := cmp.Or(r.GetNodeId(), r.GetNodeName())
	if node == "" {
		return nil, status.Error(codes.InvalidArgument, "Node ID or name required to lookup the service")
	}
	//lint:ignore SA1019 older dataplanes only set this
	id := cmp.Or(r.ServiceId, r.ProxyId)
	resp := s.backend.Do(ctx, secretOf(ctx), &wire.Request{Read: &wire.Read{
		Query: &catalog.NodeServicesQuery{Node: node, Merged: true, Instance: id}}})
	if err := failure(resp); err != nil {
		return nil, err
	}
	found, _ := resp.Answer.Value.(*catalog.NodeServices)
	if found == nil {
		return nil, status.Error(codes.NotFound, "node not found")
	}
	one := found.Instance(id)
	if one == nil {
		return nil, status.Error(codes.NotFound, "Service not found")
	}
	return s.parameters(found.Node.Node, one)
}

// parameters are those of a proxy or gateway at a node.
func (s services) parameters(node string, one *catalog.NodeService) (*pbdataplane.GetEnvoyBootstrapParamsResponse,
	error) {
	p := &state.Proxy{Datacenter: s.cfg.Datacenter, Registration: state.Registration{ID: one.ID, Kind: one.Kind,
		Service: one.Service, Address: one.Address, Port: one.Port, Config: one.Proxy.Config()}}
	logs, err := envoy.AccessLogs(p)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, "the access logs of the proxy: "+err.Error())
	}
	name := cmp.Or(p.Registration.Config.DestinationServiceName, one.Service)
	//lint:ignore SA1019 older dataplanes read Service
	out := &pbdataplane.GetEnvoyBootstrapParamsResponse{Service: name, Identity: name, Namespace: "default",
		Partition: "default", Datacenter: s.cfg.Datacenter, NodeName: node, Config: &structpb.Struct{}}
	for _, l := range logs {
		out.AccessLogs = append(out.AccessLogs, string(l))
	}
	text, err := json.Marshal(p.Registration.Config.Config)
	if err == nil && string(text) != "null" {
		err = protojson.Unmarshal(text, out.Config)
	}
	if err != nil {
		return nil, status.Error(codes.Internal, "the configuration of the proxy: "+err.Error())
	}
	return out, nil
}
