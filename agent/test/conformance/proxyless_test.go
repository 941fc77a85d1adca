package conformance

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	xdscreds "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	rpcstatus "google.golang.org/grpc/status"
	"google.golang.org/grpc/xds"

	"concord/agent/test/testcluster"
	"concord/internal/ca"
)

// gRPC's own client finds services by xds:///NAME, without a proxy. It goes where configuration entries send it.
func TestProxylessGRPC(t *testing.T) {
	t.Parallel()
	agent := testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1})
	port := testcluster.FreePort(t)
	agent.Args = append(agent.Args, "-grpc-port", strconv.Itoa(port))
	agent.Start()
	agent.WaitForLeader()
	client, err := api.NewClient(&api.Config{Address: fmt.Sprintf("%s:%d", agent.Host, agent.HTTP)})
	require.NoError(t, err)
	version := map[string]string{} // by address
	for _, v := range []string{"1", "2"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		s := grpc.NewServer()
		grpc_health_v1.RegisterHealthServer(s, health.NewServer())
		go s.Serve(l)
		t.Cleanup(s.Stop)
		version[l.Addr().String()] = v
		require.NoError(t, client.Agent().ServiceRegister(&api.AgentServiceRegistration{ID: "shop-" + v, Name: "shop",
			Address: "127.0.0.1", Port: l.Addr().(*net.TCPAddr).Port, Meta: map[string]string{"version": v},
			Check: &api.AgentServiceCheck{CheckID: "shop-" + v, TTL: "1h", Status: api.HealthPassing}}))
	}
	resolver, err := xds.NewXDSResolverWithConfigForTesting(fmt.Appendf(nil, `{"xds_servers": [{
		"server_uri": "127.0.0.1:%d", "channel_creds": [{"type": "insecure"}],
		"server_features": ["xds_v3"]}], "node": {"id": "a program"}}`, port))
	require.NoError(t, err)
	conn, err := grpc.NewClient("xds:///shop", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithResolvers(resolver))
	require.NoError(t, err)
	defer conn.Close()
	// call returns the version that has answered.
	call := func(header ...string) string {
		ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), header...), 10*time.Second)
		defer cancel()
		var by peer.Peer
		_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&by),
			grpc.WaitForReady(true))
		if err != nil {
			return err.Error()
		}
		return version[by.Addr.String()]
	}
	await := func(what, want string, header ...string) {
		testcluster.Eventually(t, what, func() string {
			seen := map[string]bool{}
			for range 20 {
				seen[call(header...)] = true
			}
			if got := fmt.Sprint(seen); got != want {
				return got
			}
			return ""
		})
	}
	await("both instances", "map[1:true 2:true]")
	require.NoError(t, client.Agent().UpdateTTL("shop-1", "", api.HealthCritical))
	await("an instance that fails gets nothing", "map[2:true]")
	require.NoError(t, client.Agent().UpdateTTL("shop-1", "", api.HealthPassing))

	for _, e := range []api.ConfigEntry{
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "shop", Protocol: "grpc"},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "shop", DefaultSubset: "v1",
			Subsets: map[string]api.ServiceResolverSubset{"v1": {Filter: "Service.Meta.version == 1"},
				"v2": {Filter: "Service.Meta.version == 2"}}},
		&api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "shop", Routes: []api.ServiceRoute{{
			Match: &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathPrefix: "/",
				Header: []api.ServiceRouteHTTPMatchHeader{{Name: "beta", Exact: "yes"}}}},
			Destination: &api.ServiceRouteDestination{ServiceSubset: "v2"}}}},
	} {
		_, _, err := client.ConfigEntries().Set(e, nil)
		require.NoError(t, err)
	}
	await("the default subset", "map[1:true]")
	await("a route by header", "map[2:true]", "beta", "yes")
}

// program has the certificate of a service from the command that users have, and returns what gRPC's xDS client starts
// with.
func program(t *testing.T, agent *testcluster.Agent, service, address string) []byte {
	dir := t.TempDir()
	out, code := agent.Run("connect", "grpc", "-once", "-service", service, "-directory", dir, "-grpc-addr", address)
	require.Zero(t, code, out)
	text, err := os.ReadFile(filepath.Join(dir, "bootstrap.json"))
	require.NoError(t, err)
	return text
}

// Programs with gRPC's own xDS client and server are in the mesh without a proxy: both sides show certificates, and the
// server asks the intentions.
func TestProxylessMesh(t *testing.T) {
	t.Parallel()
	_, root, err := ca.New(ca.Root{CommonName: "Example", Valid: 10 * ca.Day}, time.Now())
	require.NoError(t, err)
	shared := map[string]any{"server": true, "bootstrap_expect": 1, "connect": map[string]any{
		"ca_config": map[string]any{"root_cert": string(root.Cert), "private_key": string(root.Key)}}}
	agent := testcluster.NewAgent(t, "server-1", shared)
	port := strconv.Itoa(testcluster.FreePort(t))
	agent.Args = append(agent.Args, "-grpc-port", port)
	agent.Start()
	agent.WaitForLeader()
	client, err := api.NewClient(&api.Config{Address: fmt.Sprintf("%s:%d", agent.Host, agent.HTTP)})
	require.NoError(t, err)
	write := func(e api.ConfigEntry) {
		_, _, err := client.ConfigEntries().Set(e, nil)
		require.NoError(t, err)
	}
	write(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "shop", Protocol: "grpc"})
	allow := []*api.SourceIntention{{Name: "web", Action: api.IntentionActionAllow},
		{Name: "*", Action: api.IntentionActionDeny}}
	write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "shop", Sources: allow})

	secure := func(c credentials.TransportCredentials, err error) credentials.TransportCredentials {
		require.NoError(t, err)
		return c
	}
	plainly := insecure.NewCredentials() // for programs whose control plane has no certificates
	s, err := xds.NewGRPCServer(
		grpc.Creds(secure(xdscreds.NewServerCredentials(xdscreds.ServerOptions{FallbackCreds: plainly}))),
		xds.BootstrapContentsForTesting(program(t, agent, "shop", "127.0.0.1:"+port)))
	require.NoError(t, err)
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	require.NoError(t, client.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "shop", Address: "127.0.0.1",
		Port: l.Addr().(*net.TCPAddr).Port, Connect: &api.AgentServiceConnect{Native: true}}))

	// ask asks whether a service is there, and returns the status of the answer.
	ask := func(target string, more ...grpc.DialOption) func() string {
		conn, err := grpc.NewClient(target, more...)
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return func() string {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, err = grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{},
				grpc.WaitForReady(true))
			return rpcstatus.Code(err).String()
		}
	}
	call := func(as, target string) func() string {
		resolver, err := xds.NewXDSResolverWithConfigForTesting(program(t, agent, as, "127.0.0.1:"+port))
		require.NoError(t, err)
		return ask(target, grpc.WithResolvers(resolver), grpc.WithTransportCredentials(secure(
			xdscreds.NewClientCredentials(xdscreds.ClientOptions{FallbackCreds: plainly}))))
	}
	web, cron := call("web", "xds:///shop"), call("cron", "xds:///shop")
	await := func(what, want string, ask func() string) {
		testcluster.Eventually(t, what, func() string {
			if got := ask(); got != want {
				return got
			}
			return ""
		})
	}
	await("the intentions allow web", "OK", web)
	await("they deny others", "PermissionDenied", cron)
	plain, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer plain.Close()
	_, err = grpc_health_v1.NewHealthClient(plain).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	require.Equal(t, codes.Unavailable, rpcstatus.Code(err), "a client without a certificate: %v", err)

	// No intention concerns a service of another cluster with the same root, and the default allows.
	other := testcluster.NewAgent(t, "other", shared)
	other.Start()
	other.WaitForLeader()
	var leaf api.LeafCert
	testcluster.Eventually(t, "a certificate of the other cluster", func() string {
		_, _, text, err := other.Try("GET", "/v1/agent/connect/ca/leaf/web", nil)
		if err != nil || json.Unmarshal(text, &leaf) != nil {
			return fmt.Sprint(string(text), err)
		}
		return ""
	})
	foreign, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	require.NoError(t, err)
	require.Equal(t, "PermissionDenied", ask(l.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(
		&tls.Config{Certificates: []tls.Certificate{foreign}, InsecureSkipVerify: true})))())

	allow[0].Name = "cron"
	write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "shop", Sources: allow})
	await("the new intentions allow cron", "OK", cron)
	await("and deny web", "PermissionDenied", web)

	// A service with a proxy and one without call each other.
	write(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "store", Protocol: "grpc"})
	write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "shop", Sources: []*api.SourceIntention{
		{Name: "store", Action: api.IntentionActionAllow}, {Name: "*", Action: api.IntentionActionDeny}}})
	usual := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(usual, health.NewServer())
	inside, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go usual.Serve(inside)
	t.Cleanup(usual.Stop)
	local := testcluster.FreePort(t)
	sidecar := &api.AgentServiceRegistration{Address: "127.0.0.1", Port: testcluster.FreePort(t),
		Checks: api.AgentServiceChecks{}, Proxy: &api.AgentServiceConnectProxyConfig{
			Upstreams: []api.Upstream{{DestinationName: "shop", LocalBindPort: local}}}}
	require.NoError(t, client.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "store",
		Port: inside.Addr().(*net.TCPAddr).Port, Connect: &api.AgentServiceConnect{SidecarService: sidecar}}))
	proxy := exec.Command(testcluster.Program(t), "connect", "proxy", "-sidecar-for=store")
	proxy.Env = append(os.Environ(), fmt.Sprintf("CONSUL_HTTP_ADDR=%s:%d", agent.Host, agent.HTTP))
	require.NoError(t, proxy.Start())
	t.Cleanup(func() { proxy.Process.Kill(); proxy.Wait() })
	await("a program calls a service behind a proxy", "OK", call("web", "xds:///store"))
	await("that service calls a program", "OK",
		ask(fmt.Sprint("127.0.0.1:", local), grpc.WithTransportCredentials(plainly)))
}

// Without -once, the command renews the files: after another root of the cluster, programs trust both.
func TestGRPCFilesAreRenewed(t *testing.T) {
	t.Parallel()
	agent := testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1})
	agent.Start()
	agent.WaitForLeader()
	dir := t.TempDir()
	cmd := exec.Command(testcluster.Program(t), "connect", "grpc", "-service=web", "-directory="+dir,
		"-grpc-addr=127.0.0.1:1")
	cmd.Env = append(os.Environ(), fmt.Sprintf("CONSUL_HTTP_ADDR=%s:%d", agent.Host, agent.HTTP))
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "GRPC_XDS_BOOTSTRAP="+filepath.Join(dir, "bootstrap.json")+"\n", line)
	agent.Must("PUT", "/v1/connect/ca/configuration", map[string]any{"Provider": "consul",
		"Config": map[string]any{"PrivateKeyType": "rsa", "PrivateKeyBits": 2048}})
	testcluster.Eventually(t, "both roots", func() string {
		text, _ := os.ReadFile(filepath.Join(dir, "roots.pem"))
		if n := strings.Count(string(text), "BEGIN CERTIFICATE"); n != 2 {
			return strconv.Itoa(n)
		}
		return ""
	})
}
