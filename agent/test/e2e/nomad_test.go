//go:build system && linux

package e2e

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var nomadWith = flag.String("nomad-with", "", "path of a Consul that TestNomad runs in place of Concord")

const (
	nomadAPI = "http://" + machineAddress + ":4646"
	entrance = "http://" + machineAddress + ":8081" // the ingress gateway of testdata/nomad/shop.hcl
	bridged  = "http://" + machineAddress + ":8082" // its instance in a bridge network
	// nomadRules are what Nomad's own agents need.
	nomadRules = `agent_prefix "" { policy = "read" }
		node_prefix "" { policy = "read" }
		service_prefix "" { policy = "write" }
		mesh = "write"`
)

// nomadSite is a server and a client agent that deny everything without a token, and a Nomad that uses them.
type nomadSite struct {
	server, agent *testcluster.Agent
	token, envoy  string // the token is that of Nomad's agents
}

func TestNomad(t *testing.T) {
	if dir := os.Getenv("E2E_FILES"); dir != "" {
		t.Fatal(serveAsTask(dir))
	}
	need.Program(t, "nomad")
	if _, err := os.Stat(cniPlugins() + "/bridge"); err != nil {
		need.Missing(t, "cni-plugins", "%v", err)
	}
	concord := ownMachine(t, "envoy", "iptables")
	if concord == "" {
		return
	}
	s := startNomadSite(t, cmp.Or(*nomadWith, concord))
	s.start(t, "server-1", `server { enabled = true, bootstrap_expect = 1, heartbeat_grace = "1h" }`, 4646)
	s.finds(t, "nomad", 3) // with the tags http, rpc and serf
	// A client that comes before the server has its keys waits long for its next try.
	shows(t, nomadAPI+"/.well-known/jwks.json", `"kid"`)
	s.start(t, "client-1", fmt.Sprintf(`plugin "raw_exec" { config { enabled = true } }
		client {
			enabled = true, network_interface = "lan", cni_path = %q, cpu_total_compute = 10000, memory_total_mb = 10000
			min_dynamic_port = 10000, max_dynamic_port = 15000
			options {
				"driver.allowlist" = "raw_exec"
				"fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
			}
		}`, cniPlugins()), 5646)
	type step struct {
		name string
		run  func(*testing.T)
	}
	steps := []step{{"setup", s.setup}, {"services", s.services}, {"templates", s.templates}, {"mesh", s.mesh}}
	if *longPlatforms {
		steps = append(steps, step{"checks", s.checks}, step{"mesh gateway", s.meshGateway}, step{"restart", s.restart},
			step{"canary", s.canary})
	}
	for _, step := range append(steps, step{"stop", s.stop}, step{"second server", s.secondServer}) {
		if !t.Run(step.name, step.run) {
			t.Log(command(t, "sh", "-c", "tail -n 8 /run/client-1/alloc/*/alloc/logs/*stderr.0 || true"))
			return
		}
	}
}

// serveAsTask is the program of the task: it serves its files, and passes /db on to its upstream.
func serveAsTask(dir string) error {
	db := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: os.Getenv("NOMAD_UPSTREAM_ADDR_db")})
	db.Transport = &http.Transport{DisableKeepAlives: true}
	http.Handle("/db", db)
	http.Handle("/", http.FileServer(http.Dir(dir)))
	http.HandleFunc("/token", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Getenv("CONSUL_TOKEN")) })
	return http.ListenAndServe(":8080", nil)
}

// cniPlugins is the folder with the programs that make Nomad's bridge: beside Nomad, or the usual one.
func cniPlugins() string {
	nomad, _ := exec.LookPath("nomad")
	beside := filepath.Join(nomad, "../../lib/cni")
	if _, err := os.Stat(beside); err == nil {
		return beside
	}
	return "/opt/cni/bin"
}

func startNomadSite(t *testing.T, program string) *nomadSite {
	require.NoError(t, os.Mkdir("/run/bin", 0o755))
	require.NoError(t, os.Symlink(program, "/run/bin/consul")) // Nomad runs "consul connect envoy"
	t.Setenv("PATH", "/run/bin:"+os.Getenv("PATH"))
	s := &nomadSite{}
	s.envoy, _ = exec.LookPath("envoy")
	config := object{"bind_addr": machineAddress, "encrypt": firstKey, "log_level": "info", "disable_update_check": true, "acl": object{
		"enabled": true, "default_policy": "deny",
		"tokens": object{"initial_management": management, "agent": management}}}
	s.server, s.agent = testcluster.NewAgent(t, "server-1", config), testcluster.NewAgent(t, "client-1", config)
	s.server.Args = append(s.server.Args, "-server", "-bootstrap-expect=1")
	s.agent.Args = append(s.agent.Args, "-grpc-port=8502",
		fmt.Sprintf("-retry-join=%s:%d", machineAddress, s.server.LAN))
	for _, p := range []*testcluster.Agent{s.server, s.agent} {
		p.Binary = program
		p.Start()
		p.WaitForLeader()
	}
	s.finds(t, "consul", 1)
	s.put("/v1/acl/policy", object{"Name": "nomad", "Rules": nomadRules})
	var token struct{ SecretID string }
	require.NoError(t, json.Unmarshal(s.put("/v1/acl/token", object{"Policies": []object{{"Name": "nomad"}}}), &token))
	s.token = token.SecretID
	t.Setenv("NOMAD_ADDR", nomadAPI)

	db, err := net.Listen("tcp", machineAddress+":5432")
	require.NoError(t, err)
	t.Cleanup(func() { db.Close() })
	go http.Serve(db, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "rows") }))
	s.put("/v1/catalog/register", object{"Node": "outside", "Address": machineAddress,
		"Service": object{"Service": "db", "Port": 5432}})
	return s
}

func (s *nomadSite) put(path string, body any) []byte {
	return s.agent.Must("PUT", with(management, path), body)
}

// finds waits until a service has so many healthy instances.
func (s *nomadSite) finds(t *testing.T, service string, n int) {
	t.Helper()
	path := with(management, "/v1/health/service/"+service) + "&passing"
	seldom(t, service, func() string {
		var list []any
		status, _, out, err := s.agent.Try("GET", path, nil)
		if status != 200 || json.Unmarshal(out, &list) != nil || len(list) != n {
			return fmt.Sprintf("%d %s %v, want %d", status, out, err, n)
		}
		return ""
	})
}

// start starts an agent of Nomad, which is told of no other one.
func (s *nomadSite) start(t *testing.T, name, role string, port int) {
	background(t, "nomad", "agent", "-config", putFile(t, "/run/"+name+".hcl", fmt.Sprintf(`%s
		name = %q
		data_dir = "/run/%[2]s"
		bind_addr = %q
		disable_update_check = true
		ports { http = %d, rpc = %d, serf = %d }
		consul {
			address = %q, grpc_address = "127.0.0.1:8502", token = %q, timeout = "1m"
			service_identity { aud = ["consul.io"], ttl = "1h" }
			task_identity { aud = ["consul.io"], ttl = "1h" }
		}`, role, name, machineAddress, port, port+1, port+2, s.agent.HTTPAddr(), s.token)))
}

// shows waits until a page has a text.
func shows(t *testing.T, url, text string) {
	t.Helper()
	seldom(t, url, func() string {
		if status, body, err := get(url, nil); status != 200 || !strings.Contains(body, text) {
			return fmt.Sprint("no ", text, ": ", status, " ", body, err)
		}
		return ""
	})
}

// grant lets a service of Nomad do more than its identity allows.
func (s *nomadSite) grant(service, rules string) {
	s.put("/v1/acl/policy", object{"Name": service, "Rules": rules})
	s.put("/v1/acl/binding-rule", object{"AuthMethod": "nomad-workloads", "BindType": "policy", "BindName": service,
		"Selector": `value.nomad_service == "` + service + `"`})
}

func (s *nomadSite) setup(t *testing.T) {
	t.Setenv("CONSUL_HTTP_ADDR", s.agent.HTTPAddr())
	t.Setenv("CONSUL_HTTP_TOKEN", management)
	command(t, "nomad", "setup", "consul", "-y", "-jwks-url", nomadAPI+"/.well-known/jwks.json")
	s.grant("exit", `service "db" { policy = "write" }`)
	s.put("/v1/kv/shop/greeting", "hello")
	shows(t, nomadAPI+"/v1/nodes", `"Status":"ready"`) // the client has found the server in the catalog
}

func (s *nomadSite) runShop(t *testing.T, release string) {
	self, err := os.Executable()
	require.NoError(t, err)
	command(t, "nomad", "job", "run", "-detach", "-var=program="+self, "-var=envoy="+s.envoy, "-var=release="+release,
		"testdata/nomad/shop.hcl")
}

// logins are what the tokens of workloads have: a service identity, a role or a policy.
func (s *nomadSite) logins() (all []string) {
	type named struct{ Name, ServiceName string }
	for _, token := range testcluster.Get[[]struct{ ServiceIdentities, Roles, Policies []named }](s.agent,
		with(management, "/v1/acl/tokens?authmethod=nomad-workloads")) {
		rights := ""
		for _, n := range slices.Concat(token.ServiceIdentities, token.Roles, token.Policies) {
			rights += " " + n.Name + n.ServiceName
		}
		all = append(all, rights[1:])
	}
	slices.Sort(all)
	return all
}

func (s *nomadSite) services(t *testing.T) {
	s.runShop(t, "v1")
	for _, service := range []string{"files?tag=live", "api?tag=v1", "api-sidecar-proxy", "exit"} {
		s.finds(t, service, 1)
	}
	s.finds(t, "entrance", 2)
	var checks []string
	for _, c := range testcluster.Get[[]struct{ Name, Type string }](s.agent,
		with(management, "/v1/health/state/any")) {
		checks = append(checks, c.Name+": "+c.Type)
	}
	require.Subset(t, checks, []string{"greets: ttl", "listens: tcp", "through the proxy: http"})
	require.Equal(t, []string{"api", "entrance", "exit exit", "files", "nomad-default-tasks"},
		slices.Compact(s.logins()))
}

// files is where the task serves them.
func (s *nomadSite) files() string {
	at := testcluster.Get[[]struct {
		ServiceAddress string
		ServicePort    int
	}](s.agent, with(management, "/v1/catalog/service/files"))[0]
	return fmt.Sprintf("http://%s:%d", at.ServiceAddress, at.ServicePort)
}

func (s *nomadSite) templates(t *testing.T) {
	shows(t, s.files()+"/greeting", "hello "+machineAddress)
	s.put("/v1/kv/shop/greeting", "welcome")
	shows(t, s.files()+"/greeting", "welcome "+machineAddress)

	_, token, err := get(s.files()+"/token", nil)
	require.NoError(t, err)
	for method, want := range map[string]int{"GET": 200, "PUT": 403} {
		status, _, _, err := s.agent.Try(method, with(token, "/v1/kv/shop/greeting"), nil)
		require.NoError(t, err)
		require.Equal(t, want, status, "%s with the token of the task", method)
	}
}

// allow lets one service call another, and no other one.
func (s *nomadSite) allow(from, to string) {
	s.put("/v1/config", object{"Kind": "service-intentions", "Name": to,
		"Sources": []object{{"Name": from, "Action": "allow"}}})
}

func (s *nomadSite) mesh(t *testing.T) {
	s.allow("entrance", "api")
	s.allow("api", "db")
	shows(t, entrance+"/db", "rows")
	shows(t, bridged+"/db", "rows")
	s.allow("another", "db")
	seldom(t, "the terminating gateway refuses api", func() string {
		if status, body, err := get(entrance+"/db", nil); status != http.StatusBadGateway {
			return fmt.Sprint(status, body, err)
		}
		return ""
	})
	s.allow("api", "db")
	shows(t, entrance+"/db", "rows")
	_, _, err := get("http://127.0.0.1:8443/ready", nil)
	require.ErrorIs(t, err, syscall.ECONNREFUSED, "Nomad has not given this port to the ingress gateway")
}

// checks: Nomad runs a script, and tells the agent of each result.
func (s *nomadSite) checks(t *testing.T) {
	s.put("/v1/kv/shop/greeting", "closed")
	s.finds(t, "files", 0)
	s.put("/v1/kv/shop/greeting", "open")
	s.finds(t, "files", 1)
}

// meshGateway: a connection that names a service comes to its sidecar.
func (s *nomadSite) meshGateway(t *testing.T) {
	s.grant("border", `mesh = "write"`)
	command(t, "nomad", "job", "run", "-detach", "-var=envoy="+s.envoy, "testdata/nomad/border.hcl")
	s.finds(t, "border", 1)
	port := testcluster.Get[[]struct{ ServicePort int }](s.agent, with(management, "/v1/catalog/service/border"))[0]
	domain := testcluster.Get[struct{ TrustDomain string }](s.agent, "/v1/connect/ca/roots").TrustDomain
	leaf := testcluster.Get[struct{ CertPEM, PrivateKeyPEM string }](s.agent,
		with(management, "/v1/agent/connect/ca/leaf/entrance"))
	pair, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	require.NoError(t, err)
	asEntrance := &http.Transport{TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{pair},
		ServerName: "api.default.dc1.internal." + domain, InsecureSkipVerify: true}}
	seldom(t, "api behind the gateway", func() string {
		status, body, err := getBy(asEntrance, fmt.Sprintf("https://%s:%d/db", machineAddress, port.ServicePort), nil)
		if body != "rows" {
			return fmt.Sprint(status, body, err)
		}
		return ""
	})
	command(t, "nomad", "job", "stop", "-detach", "border")
	seldom(t, "the gateway logs out", func() string {
		if all := s.logins(); slices.Contains(all, "border border") {
			return fmt.Sprint(all)
		}
		return ""
	})
}

// restart: templates and Envoys find the agent again after its crash.
func (s *nomadSite) restart(t *testing.T) {
	s.agent.Kill()
	s.agent.Start()
	s.agent.WaitForLeader()
	s.finds(t, "api-sidecar-proxy", 1)
	s.put("/v1/kv/shop/greeting", "again")
	shows(t, entrance+"/greeting", "again")
}

func (s *nomadSite) canary(t *testing.T) {
	s.runShop(t, "v2")
	s.finds(t, "files?tag=canary", 1)
	s.finds(t, "files?tag=live", 1)
	seldom(t, "Nomad hears that the canary is healthy", func() string {
		var d struct {
			TaskGroups map[string]struct{ HealthyAllocs int }
		}
		_, body, err := get(nomadAPI+"/v1/job/shop/deployment", nil)
		if json.Unmarshal([]byte(body), &d) != nil || d.TaskGroups["api"].HealthyAllocs != 1 {
			return fmt.Sprint(body, err)
		}
		return ""
	})
	command(t, "nomad", "job", "promote", "-detach", "shop")
	s.finds(t, "files?tag=canary", 0)
	s.finds(t, "api?tag=v1", 0)
	s.finds(t, "files?tag=live", 1)
	shows(t, entrance+"/db", "rows")
}

// stop: a job leaves no service and no token behind.
func (s *nomadSite) stop(t *testing.T) {
	command(t, "nomad", "job", "stop", "-detach", "shop")
	seldom(t, "all is gone", func() string {
		left := s.logins()
		for name := range testcluster.Get[object](s.agent, with(management, "/v1/catalog/services")) {
			if !slices.Contains([]string{"consul", "nomad", "nomad-client", "db"}, name) {
				left = append(left, "service "+name)
			}
		}
		return strings.Join(left, ", ")
	})
}

// secondServer comes last: two servers lose their leader on a slow machine.
func (s *nomadSite) secondServer(t *testing.T) {
	s.start(t, "server-2", `server { enabled = true }`, 6646)
	shows(t, nomadAPI+"/v1/agent/members", `"server-2.global"`)
}
