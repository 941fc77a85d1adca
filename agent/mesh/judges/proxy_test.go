package judges

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcp "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"concord/agent/mesh/envoy"
	"concord/agent/mesh/sidecar"
	"concord/agent/mesh/state"
	"concord/catalog"
)

// serve is the service "api". It reads no more of a request than its end, so that it understands all spellings.
func serve(t testing.TB, network, at string) net.Addr {
	l, err := net.Listen(network, at)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go answer(c)
		}
	}()
	return l.Addr()
}

// reached begins the answer of the service. No proxy writes that.
const reached = "the service got "

func answer(c net.Conn) {
	defer c.Close()
	in := bufio.NewReader(c)
	for {
		first, err := in.ReadString('\n')
		for line := first; err == nil && strings.TrimSpace(line) != ""; {
			line, err = in.ReadString('\n')
		}
		if err != nil {
			return
		}
		text := reached + strings.TrimSpace(first)
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(text), text)
	}
}

// line is a connection of a caller to a proxy.
type line struct {
	at   string
	tls  *tls.Config
	conn net.Conn
	in   *bufio.Reader
}

const patience = 20 * time.Second

// ask sends a request, and returns the answer, or why there is none.
func (l *line) ask(text string) (answer string) {
	for range 2 { // the proxy may have ended a connection that was open
		fresh := l.conn == nil
		err := l.dial()
		if err == nil {
			answer, err = l.send(text)
		}
		if err == nil {
			return answer
		}
		l.close()
		if answer = err.Error(); fresh {
			break
		}
	}
	return answer
}

func (l *line) dial() error {
	if l.conn != nil {
		return nil
	}
	c, err := net.Dial("unix", l.at)
	if err != nil {
		return err
	}
	l.conn = tls.Client(c, l.tls)
	l.in = bufio.NewReader(l.conn)
	return nil
}

func (l *line) send(text string) (string, error) {
	l.conn.SetDeadline(time.Now().Add(patience))
	if _, err := l.conn.Write([]byte(text)); err != nil {
		return "", err
	}
	res, err := http.ReadResponse(l.in, nil)
	if err != nil {
		return "", err
	}
	body := new(bytes.Buffer)
	if _, err := body.ReadFrom(res.Body); err != nil {
		return "", err
	}
	if res.Close {
		l.close()
	}
	if res.StatusCode != http.StatusOK {
		return res.Status + " " + body.String(), nil
	}
	return body.String(), nil
}

func (l *line) close() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.conn = nil
}

// builtIn runs the built-in proxy at a socket.
func builtIn(s *state.Proxy, at, app string) (*sidecar.Proxy, error) {
	own := *s
	own.Registration.SocketPath, own.Registration.Config.LocalServiceSocketPath = at, app
	p := sidecar.New(nil)
	return p, p.Set(&own)
}

const namedRole = " at a named port"

// withPort is a sidecar whose service also has the port "admin".
func withPort(s *state.Proxy, port int) *state.Proxy {
	own := *s
	own.Registration.Config.LocalServicePorts = catalog.Ports{{Name: "admin", Port: port}}
	return &own
}

// asGateway is a terminating gateway for the service of a sidecar.
func asGateway(s *state.Proxy, app string) *state.Proxy {
	protocol, _ := s.Registration.Config.Config["protocol"].(string)
	g := *s
	g.Registration = state.Registration{Kind: catalog.KindTerminatingGateway, Service: "out"}
	g.Leaf, g.Access = nil, state.Access{}
	g.Terminating = &state.Terminating{Services: []*state.Outside{{Link: &catalog.GatewayService{}, Leaf: s.Leaf,
		Access: s.Access, Served: state.Served{Name: "api", Protocol: cmp.Or(protocol, "tcp"),
			Endpoints: map[string][]state.Endpoint{"": {{SocketPath: app, Healthy: true, Weight: 1}}}}}}}
	return &g
}

// process is an Envoy that takes its listeners from a file.
type process struct {
	t        testing.TB
	dir, app string
	port     int
	runs     bool
	utf8     bool // its expressions read UTF-8, and not bytes
	mu       sync.Mutex
	log      bytes.Buffer
	heard    int // how much of the log is old
}

func (p *process) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(text)
}

func (p *process) said() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

type object = map[string]any

// start runs Envoy. Only at its start it reads the clusters before the listeners. Later it may ask for the keys of a
// provider before it knows where they are.
func (p *process) start() {
	config, err := json.Marshal(object{
		"node": object{"id": "judge", "cluster": "judges"},
		"layered_runtime": object{"layers": []any{object{"name": "base",
			"static_layer": object{"re2.max_program_size.error_level": 1 << 20,
				"envoy.reloadable_features.re2_use_latin1_mode": !p.utf8}}}},
		"static_resources": object{"clusters": []any{object{"name": "local_app", "type": "STATIC",
			"load_assignment": object{"cluster_name": "local_app", "endpoints": []any{object{"lb_endpoints": []any{
				object{"endpoint": object{"address": object{"pipe": object{"path": p.app}}}}}}}}},
			object{"name": "local_app_admin", "type": "STATIC", "load_assignment": object{"cluster_name": "local_app_admin",
				"endpoints": []any{object{"lb_endpoints": []any{object{"endpoint": object{"address": object{
					"socket_address": object{"address": "127.0.0.1", "port_value": p.port}}}}}}}}}}},
		"dynamic_resources": object{"lds_config": p.source("listeners"), "cds_config": p.source("clusters")}})
	require.NoError(p.t, err)
	file := filepath.Join(p.dir, "envoy.json")
	require.NoError(p.t, os.WriteFile(file, config, 0o600))
	cmd := exec.Command("envoy", "-c", file, "--concurrency", "1", "-l", "warning", "--use-dynamic-base-id",
		"--drain-time-s", "1", "--parent-shutdown-time-s", "2")
	cmd.Stdout, cmd.Stderr = p, p
	require.NoError(p.t, cmd.Start())
	p.runs = true
	p.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

func (p *process) file(kind string) string { return filepath.Join(p.dir, kind+".json") }

func (p *process) source(kind string) object {
	return object{"resource_api_version": "V3", "path_config_source": object{"path": p.file(kind)}}
}

// listen replaces the listeners, and the clusters that they need beside that of the service.
func (p *process) listen(listeners, clusters []proto.Message) {
	for kind, all := range map[string][]proto.Message{"clusters": clusters, "listeners": listeners} {
		resources := []json.RawMessage{}
		for _, m := range all {
			text, err := protojson.Marshal(m)
			require.NoError(p.t, err)
			resources = append(resources, append([]byte(`{"@type":"`+envoy.TypeURL(m)+`",`), text[1:]...))
		}
		text, err := json.Marshal(object{"resources": resources})
		require.NoError(p.t, err)
		next := p.file(kind) + ".next"
		require.NoError(p.t, os.WriteFile(next, text, 0o600))
		require.NoError(p.t, os.Rename(next, p.file(kind)))
	}
	if !p.runs {
		p.start()
	}
}

// ready waits until Envoy answers at a socket. The error says why it does not.
func (p *process) ready(at string) error {
	for end := time.Now().Add(patience); ; time.Sleep(2 * time.Millisecond) {
		c, err := net.Dial("unix", at)
		if err == nil {
			return c.Close()
		}
		said := p.said()
		if _, why, refused := strings.Cut(said[p.heard:], "config rejected: "); refused {
			p.heard = len(said)
			why, _, _ = strings.Cut(why, "\n")
			return fmt.Errorf("Envoy refuses its configuration: %s", why)
		}
		if time.Now().After(end) {
			return err
		}
	}
}

// public is the listener of the service, at a socket, with the clusters for the keys of providers.
func public(s *state.Proxy, name, at string) (l *listener.Listener, clusters []proto.Message, err error) {
	own := *s
	own.RecentEnvoy = true
	all, problems := envoy.Build(&own)
	for _, m := range all[envoy.TypeURL((*clusterv3.Cluster)(nil))] {
		if strings.HasPrefix(m.(*clusterv3.Cluster).Name, "jwks_cluster_") {
			clusters = append(clusters, m)
		}
	}
	for _, m := range all[envoy.TypeURL((*listener.Listener)(nil))] { // there is one
		l := m.(*listener.Listener)
		l.Name, l.Address = name, &core.Address{Address: &core.Address_Pipe{Pipe: &core.Pipe{Path: at}}}
		if s.Terminating != nil {
			err = toApp(l.FilterChains[0], all)
		}
		return l, clusters, err
	}
	return nil, nil, fmt.Errorf("Envoy gets no listener: %v", problems)
}

// toApp has the filter chain of a gateway lead to the only cluster that this Envoy has for services.
func toApp(c *listener.FilterChain, all envoy.Resources) error {
	config := c.Filters[len(c.Filters)-1].GetTypedConfig()
	last, err := config.UnmarshalNew()
	if err != nil {
		return err
	}
	switch f := last.(type) {
	case *tcp.TcpProxy:
		f.ClusterSpecifier = &tcp.TcpProxy_Cluster{Cluster: "local_app"}
	case *hcm.HttpConnectionManager:
		routes := all[envoy.TypeURL(&route.RouteConfiguration{})][f.GetRds().RouteConfigName].(*route.RouteConfiguration)
		routes.VirtualHosts[0].Routes[0].GetRoute().ClusterSpecifier = &route.RouteAction_Cluster{Cluster: "local_app"}
		f.RouteSpecifier = &hcm.HttpConnectionManager_RouteConfig{RouteConfig: routes}
	}
	return config.MarshalFrom(last)
}
