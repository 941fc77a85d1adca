package checks

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"concord/agent/node/local"
	"concord/catalog"
)

// maxMessage bounds the answer of a gRPC service in bytes. The one that is asked for has two.
const maxMessage = 1024

// grpcProbe asks a server for the health of one of its services, or of all
// (https://github.com/grpc/grpc/blob/master/doc/health-checking.md).
type grpcProbe struct {
	target, addr, service string
	options               []grpc.DialOption
	dial                  dialFunc
}

func newGRPC(def *local.CheckDefinition, cfg *Config) probe {
	p := &grpcProbe{target: def.GRPC, dial: cfg.plain().DialContext}
	p.addr, p.service, _ = strings.Cut(def.GRPC, "/")
	security := insecure.NewCredentials()
	if def.GRPCUseTLS {
		security = credentials.NewTLS(tlsConfig(def, cfg, hostOf(p.addr)))
	}
	p.options = []grpc.DialOption{grpc.WithTransportCredentials(security), grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(), grpc.WithUserAgent(userAgent),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage))}
	return p
}

func (p *grpcProbe) run(ctx context.Context) (status, output string) {
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return p.dial(ctx, "tcp", addr) }
	conn, err := grpc.NewClient("passthrough:///"+p.addr, append(slices.Clip(p.options), grpc.WithContextDialer(dial))...)
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	defer func() { _ = conn.Close() }()
	answer, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: p.service})
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	if answer.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		return catalog.HealthCritical, fmt.Sprintf("gRPC %s serving status: %v", p.target, answer.Status)
	}
	return catalog.HealthPassing, fmt.Sprintf("gRPC check %s: success", p.target)
}

// pingProbe sends a ping over HTTP/2 and waits for the answer.
type pingProbe struct {
	addr string
	dial dialFunc
}

func newPing(def *local.CheckDefinition, cfg *Config) probe {
	d := cfg.plain()
	if def.H2PingUseTLS {
		d.TLS = tlsConfig(def, cfg, hostOf(def.H2PING))
		d.TLS.NextProtos = []string{http2.NextProtoTLS}
	}
	return &pingProbe{def.H2PING, d.DialContext}
}

func (p *pingProbe) run(ctx context.Context) (status, output string) {
	conn, err := p.dial(ctx, "tcp", p.addr)
	if err != nil {
		return catalog.HealthCritical, fmt.Sprintf("Failed to dial to %s: %v", p.addr, err)
	}
	defer func() { _ = conn.Close() }()
	//lint:ignore SA1019 net/http cannot send a ping
	client, err := (&http2.Transport{AllowHTTP: true}).NewClientConn(conn)
	if err == nil {
		err = client.Ping(ctx)
	}
	if err != nil {
		return catalog.HealthCritical, fmt.Sprintf("HTTP2 ping failed: %v", err)
	}
	return catalog.HealthPassing, "HTTP2 ping was successful"
}
