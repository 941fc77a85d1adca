package grpcapi

import (
	"context"
	"crypto/x509"
	"encoding/pem"

	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"concord/agent/mesh/authority"
	"concord/agent/wire"
	"concord/catalog"
)

// WatchRoots sends the certificates that services trust, and again when they change.
func (s services) WatchRoots(_ *pbconnectca.WatchRootsRequest,
	stream grpc.ServerStreamingServer[pbconnectca.WatchRootsResponse]) error {
	return watch(s, stream, &catalog.RootsQuery{}, func(v any) *pbconnectca.WatchRootsResponse {
		out := &pbconnectca.WatchRootsResponse{}
		for _, r := range authority.Reported(v.([]*catalog.Root)) {
			one := &pbconnectca.CARoot{Id: r.ID, Name: r.Name, SerialNumber: r.SerialNumber, SigningKeyId: r.SigningKeyID,
				RootCert: r.RootCert, IntermediateCerts: r.IntermediateCerts, Active: r.Active}
			if !r.RotatedOutAt.IsZero() {
				one.RotatedOutAt = timestamppb.New(r.RotatedOutAt)
			}
			if out.Roots = append(out.Roots, one); r.Active {
				out.ActiveRootId, out.TrustDomain = r.ID, authority.TrustDomain(r.ExternalTrustDomain)
			}
		}
		return out
	})
}

// Sign makes a certificate for a key that the client has made. The client may be any service that its token may write.
func (s services) Sign(ctx context.Context, r *pbconnectca.SignRequest) (*pbconnectca.SignResponse, error) {
	service, err := wanted(r.Csr)
	if err != nil {
		return nil, err
	}
	answer, err := s.read(ctx, &wire.Read{Query: &catalog.RootsQuery{}, Consistency: wire.Stale})
	if err != nil {
		return nil, err
	}
	for _, root := range answer.Value.([]*catalog.Root) {
		if domain := authority.TrustDomain(root.ExternalTrustDomain); root.Active && service.TrustDomain != domain {
			return nil, status.Errorf(codes.InvalidArgument,
				"the SPIFFE ID in the CSR has the trust domain %q, and this cluster has %q", service.TrustDomain, domain)
		}
	}
	if service.Datacenter != s.cfg.Datacenter {
		return nil, status.Errorf(codes.InvalidArgument, "SPIFFE ID in CSR from a different datacenter: %s, we are %s",
			service.Datacenter, s.cfg.Datacenter)
	}
	resp := s.backend.Do(ctx, secretOf(ctx), &wire.Request{Procedure: &wire.SignLeaf{
		Signing: &wire.Signing{Request: r.Csr, Subject: service.Name}}})
	if err := failure(resp); err != nil {
		return nil, err
	}
	return &pbconnectca.SignResponse{CertPem: resp.Reply.Certificate}, nil
}

// wanted returns the service that a certificate request names.
func wanted(csr string) (*authority.Service, error) {
	if csr == "" {
		return nil, status.Error(codes.InvalidArgument, "CSR is required")
	}
	block, _ := pem.Decode([]byte(csr))
	if block == nil {
		return nil, status.Error(codes.InvalidArgument, "the CSR must be in PEM")
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if err == nil {
		err = request.CheckSignature()
	}
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid CSR: %v", err)
	}
	if len(request.URIs) != 1 {
		return nil, status.Errorf(codes.InvalidArgument, "CSR SAN contains an invalid number of URIs: %v",
			len(request.URIs))
	}
	service, _ := authority.Identify(request.URIs[0].String())
	if service == nil || service.Namespace != "default" {
		return nil, status.Error(codes.InvalidArgument, "SPIFFE ID in CSR must be a service ID: "+
			"spiffe://DOMAIN/ns/default/dc/DATACENTER/svc/NAME")
	}
	return service, nil
}
