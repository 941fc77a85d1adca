package command

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/client"
	"concord/agent/cli/clitest"
)

const twoDatacenters = `{"Usage":{
	"dc2":{"Services":2,"ServiceInstances":3,"BillableServiceInstances":2,"Nodes":1,
		"ConnectServiceInstances":{"mesh-gateway":1}},
	"dc1":{"Services":3,"ServiceInstances":5,"BillableServiceInstances":4,"Nodes":2,
		"ConnectServiceInstances":{"connect-proxy":0}}}}`

func TestOperationsVerbs(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "web.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"service":{"name":"web","checks":[{"id":"c","ttl":"9s"}]}}`), 0o600))
	ok := ""
	maintained := map[string]string{"GET /v1/agent/self": `{"Config":{"NodeName":"n1"}}`, "GET /v1/agent/checks": `{
		"_service_maintenance:web":{"CheckID":"_service_maintenance:web","ServiceID":"web","Notes":"deploy"},
		"_node_maintenance":{"CheckID":"_node_maintenance","Notes":"new disk"}, "ttl":{"CheckID":"ttl"}}`}
	play(t, []scene{
		{"maint", maintained, 0, "Node:\n  Name:   n1\n  Reason: new disk\n\nService:\n  ID:     web\n  Reason: deploy\n\n",
			""},
		{"maint -enable -reason=r", map[string]string{"PUT /v1/agent/maintenance": ok}, 0,
			"Node maintenance is now enabled\n",
			"PUT /v1/agent/maintenance?enable=true&reason=r"},
		{"maint -disable -service=a", map[string]string{"PUT /v1/agent/service/maintenance/a": ok}, 0,
			"Service maintenance is now disabled for \"a\"\n", "PUT /v1/agent/service/maintenance/a?enable=false"},
		{"maint -enable -service=a", map[string]string{"PUT /v1/agent/service/maintenance/a": "404!Unknown service"}, 1,
			"Error enabling service maintenance: Unexpected response code: 404 (Unknown service)\n", ""},
		{"maint -enable -disable", nil, 1, "Only one of -enable or -disable may be provided\n", ""},
		{"maint -service=a", nil, 1, "Service requires either -enable or -disable\n", ""},
		{"maint -disable -reason=r", nil, 1, "Reason may only be provided with -enable\n", ""},
		{"operator usage instances -all-datacenters", map[string]string{"GET /v1/operator/usage": twoDatacenters}, 0,
			`Billable Service Instances Total: 6
dc1 Billable Service Instances: 4
dc2 Billable Service Instances: 2

Billable Services
Datacenter Services Service instances
dc1 3 4
dc2 2 2

Total 5 6


Nodes
Datacenter Count
dc1 2
dc2 1

Total 3


Connect Services
Datacenter Type Service instances
dc1 connect-proxy 0
dc2 mesh-gateway 1

Total 1
`, "GET /v1/operator/usage?global="},
		{"operator usage instances -connect", map[string]string{"GET /v1/operator/usage": twoDatacenters}, 0,
			"Connect Services\nType Service instances\nconnect-proxy 0\nmesh-gateway 1\n", "GET /v1/operator/usage"},
		{"operator usage instances -connect -billable", nil, 1, "Cannot specify both -billable and -connect flags\n", ""},
		{"monitor -log-level=shout", map[string]string{"GET /v1/agent/monitor": "400!Unknown log level: shout"}, 1,
			"Error starting monitor: Unexpected response code: 400 (Unknown log level: shout)\n", ""},
		{"monitor -log-json", map[string]string{"GET /v1/agent/monitor": "a\nb\n"}, 1,
			"Remote side ended the monitor! This usually means that the remote side has exited or crashed: EOF\n",
			"GET /v1/agent/monitor?logjson=true&loglevel=INFO"},
		{"services exported-services", map[string]string{"GET /v1/exported-services": `[
			{"Service":"db","Consumers":{"Peers":["north"]}},{"Service":"web","Consumers":{"Peers":["east","west"]}}]`}, 0,
			"Service  Consumer Peers\ndb       north\nweb      east, west\n", ""},
		{"services exported-services", map[string]string{"GET /v1/exported-services": "[]"}, 0,
			"No exported services found\n", ""},
		{"services exported-services -filter=a==b", nil, 1,
			"Error while creating filter: Failed to create boolean expression " +
				"evaluator: Selector \"a\" is not valid\n", ""},
		{"services export -name=web -consumer-peers=east,west", map[string]string{"PUT /v1/config": "true",
			"GET /v1/config/exported-services/default": `{"ModifyIndex":7,"Services":[{"Name":"web","Consumers":[{"Peer":"east"}]}]}`},
			0, "Successfully exported service \"web\" to cluster peers \"east,west\"\n",
			`PUT /v1/config?cas=7 {"Kind":"exported-` +
				`services","Name":"default","Services":[{"Name":"web","Consumers":[{"Peer":"east"},{"Peer":"west"}]}]}`},
		{"services export -name=web -consumer-peers=a", map[string]string{"PUT /v1/config": "false"}, 1,
			"Config entry exported-services/default was modified concurrently: please try again\n", ""},
		{"services register " + file, map[string]string{"PUT /v1/agent/service/register": ""}, 0, "Registered service: web\n",
			`PUT /v1/agent/service/register {"Checks":[{"CheckID":"c","TTL":"9s"}],"Name":"web"}`},
		{"kv put -acquire -session=s k", map[string]string{"PUT /v1/kv/k": "true"}, 0, "Success! Lock acquired on: k\n", ""},
		{"kv put -release -session=s k", map[string]string{"PUT /v1/kv/k": "false"}, 1, "Error! Did not release lock\n", ""},
		{"debug x", nil, 1, "==> debug: Too many arguments provided, expected 0\n", ""},
		{"debug -duration=1s", map[string]string{"GET /v1/agent/self": "{}"}, 1,
			"==> Capture validation failed: duration must be longer than 10s\n", ""},
		{"debug -capture=x", map[string]string{"GET /v1/agent/self": "{}"}, 1,
			"==> Capture validation failed: target not found: x\n", ""},
	})
}

// narrow makes one blank of many.
func narrow(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i := range lines {
		lines[i] = strings.Join(strings.Fields(lines[i]), " ")
	}
	return strings.Join(lines, "\n") + "\n"
}

// A capture keeps what the agent gives, and says what is missing.
func TestDebugArchive(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(&agent{answers: map[string]string{"GET /v1/agent/self": "{}",
		"GET /v1/agent/members": "[]",
		"GET /debug/pprof/heap": "heap"}})
	defer server.Close()
	other := httptest.NewServer(&agent{answers: map[string]string{"GET /v1/agent/members": "[1]",
		"GET /v1/agent/self": `{"Config": {"NodeName": "server/2"},
			"DebugConfig": {"SerfAdvertiseAddrLAN": "tcp://` + server.Listener.Addr().String() + `"}}`}})
	defer other.Close()
	api, err := client.New(client.Options{Addr: server.URL})
	require.NoError(t, err)
	ui := new(clitest.UI)
	d := capture{also: list{other.URL}, c: &call{api: api, ui: ui}, dir: filepath.Join(t.TempDir(), "d"), archived: true,
		duration: 50 * time.Millisecond,
		interval: time.Minute, targets: list{"members", "pprof", "host"}}
	require.NoError(t, os.Mkdir(d.dir, 0o700))
	require.NoError(t, d.findPlaces())
	require.NoError(t, d.run(t.Context(), "1"))
	require.Contains(t, ui.Stderr(), "Unable to capture host.json: Unexpected response code: 404")
	require.NoDirExists(t, d.dir)
	f, err := os.Open(d.dir + ".tar.gz")
	require.NoError(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	require.NoError(t, err)
	files := map[string]string{}
	for in := tar.NewReader(unzipped); ; {
		head, err := in.Next()
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		text, err := io.ReadAll(in)
		require.NoError(t, err)
		name := filepath.Base(head.Name)
		if strings.Contains(head.Name, "server%2F2") {
			name = "other " + name
		}
		files[name] = string(text)
		require.True(t, strings.HasPrefix(head.Name, "d/"), head.Name)
	}
	require.Contains(t, files["index.json"], `"AgentVersion": "1"`)
	delete(files, "index.json")
	require.Contains(t, files["other ports.json"], `"State": "open"`)
	delete(files, "other ports.json")
	require.Equal(t, map[string]string{"members.json": "[]", "ports.json": "{}", "heap.prof": "heap",
		"other members.json": "[1]"}, files)
}

func TestPorts(t *testing.T) {
	t.Parallel()
	open, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer open.Close()
	_, port, err := net.SplitHostPort(open.Addr().String())
	require.NoError(t, err)
	ui := new(clitest.UI)
	c := Commands(ui)["troubleshoot ports"]
	require.Equal(t, 0, c.Run([]string{"-host=127.0.0.1", "-ports=" + port + ", 1"}), ui.Stderr())
	require.Equal(t, "TCP: Port "+port+" on 127.0.0.1 is open.\nTCP: Port 1 on 127.0.0.1 is closed, unreachable, or the "+
		"connection timed out.\n", ui.Stdout())
	for addr, want := range map[string]string{"a": "a", "http://a:1": "a", "[::1]:8500": "::1", "": ""} {
		require.Equal(t, want, hostOf(addr))
	}
}

// A capture that is interrupted keeps what it has of answers without an end.
func TestDebugEndsEarly(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "a line")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer server.Close()
	d := capture{c: &call{api: connect(t, server.URL), ui: new(clitest.UI)}, dir: filepath.Join(t.TempDir(), "d"),
		duration: time.Hour, interval: time.Hour, targets: list{"logs"}}
	d.places = []place{{api: d.c.api}}
	require.NoError(t, os.Mkdir(d.dir, 0o700))
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- d.run(ctx, "1") }()
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(filepath.Join(d.dir, "consul.log"))
		return string(text) == "a line"
	}, time.Minute, time.Millisecond)
	interrupt()
	require.NoError(t, <-ended)
}
