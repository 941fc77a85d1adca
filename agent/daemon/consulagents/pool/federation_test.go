//go:build system

package pool_test

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/catalog"
	"concord/internal/test/need"
)

var _ = flag.Bool("federation", false, "migrate two datacenters of a recent Consul under load")

// observed is how long the load goes on after the migration. Consul's agents repeat a failed watch within that time.
const observed = 30 * time.Second

// Two datacenters follow docs/guides/from-consul.md under 200 writes a second. Their client agents follow last.
func TestFederationMigratesUnderLoad(t *testing.T) {
	need.Flag(t, "federation")
	need.Program(t, "consul-template")
	e := newEstate(t)
	p := tc.StartProduction(t, tc.ProductionOptions{Binary: e.programs[0], Servers: 3, NoPeer: true,
		Config: config{"performance": config{"raft_multiplier": 5}}})
	p.Primary.Servers[0].Must("PUT", "/v1/config",
		config{"Kind": "proxy-defaults", "Name": "global", "Config": config{"protocol": "http"}})
	var sites []*site
	for _, d := range p.Datacenters() {
		sites = append(sites, e.newSite(d))
	}
	for _, s := range sites {
		s.startTemplate()
		s.check()
	}
	for _, s := range sites {
		s.checks, s.indexes = s.sidecarChecks(), s.quietIndexes()
		s.load = startLoad(t, s.Client)
	}
	time.Sleep(5 * time.Second) // to measure the rate
	for _, s := range sites {
		s.migrate()
	}
	time.Sleep(observed)
	for _, s := range sites {
		s.verify()
	}
	p.Await()
	for _, s := range sites {
		s.Client.Must("PUT", "/v1/kv/app/conf/a", "changed")
		e.await("consul-template still watches", 0, func() bool { return strings.Contains(s.rendered(), "changed") })
		s.switchClient()
	}
}

// site is a datacenter with sidecars and consul-template at its client agent.
type site struct {
	*tc.Datacenter
	e        *estate
	load     *load
	estimate time.Duration // of the pause
	// Before the migration:
	checks  []catalog.HealthCheck
	indexes map[string]uint64
	output  string // consul-template's file
	file    os.FileInfo
}

const sidecars = 6

// newSite puts the sidecars into a configuration file, because Consul's agent resets the checks of those.
func (e *estate) newSite(d *tc.Datacenter) *site {
	s := &site{Datacenter: d, e: e, output: filepath.Join(e.t.TempDir(), "output")}
	e.await("the defaults are replicated", 0, func() bool {
		_, ok := get[config](d.Servers[0], "/v1/config/proxy-defaults/global")
		return ok
	})
	var services []config
	for i := range sidecars {
		proxy, err := net.Listen("tcp", "127.0.0.1:0") // its backlog passes the check
		require.NoError(e.t, err)
		e.t.Cleanup(func() { proxy.Close() })
		services = append(services, config{"name": "web", "id": fmt.Sprint("web", i), "port": 80, "token": d.Client.Token,
			"connect": config{"sidecar_service": config{"port": proxy.Addr().(*net.TCPAddr).Port}}})
	}
	d.Client.Kill()
	tc.AddConfigFile(d.Client, "services.json", config{"services": services})
	d.Client.Start()
	e.await("the sidecars pass", 0, func() bool {
		passing, _ := get[[]any](d.Client, "/v1/health/connect/web?passing")
		return len(passing) == sidecars
	})
	for _, key := range []string{"app/conf/a", "app/conf/b", "app/conf/gone"} {
		d.Client.Must("PUT", "/v1/kv/"+key, "first")
	}
	d.Client.Must("DELETE", "/v1/kv/app/conf/gone", nil)
	return s
}

const template = `{{range service "web"}}{{.ID}} {{end}}
{{range service "web@dc1"}}{{.Node}} {{end}}
{{range connect "web"}}{{.Port}} {{end}}
{{range ls "app/conf"}}{{.Key}}={{.Value}} {{end}}
{{key "app/conf/b"}} {{keyOrDefault "app/conf/gone" "absent"}}
{{range caRoots}}{{.RootCertPEM}}{{end}}`

func (s *site) startTemplate() {
	t := s.e.t
	require.NoError(t, os.WriteFile(s.output+".tpl", []byte(template), 0o600))
	cmd := exec.CommandContext(t.Context(), "consul-template", "-consul-addr", s.Client.HTTPAddr(),
		"-template", s.output+".tpl:"+s.output)
	cmd.Env = append(os.Environ(), "CONSUL_TOKEN="+s.Client.Token)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	s.e.await("consul-template has rendered", 0, func() bool { return strings.Contains(s.rendered(), "a=first") })
	var err error
	s.file, err = os.Stat(s.output)
	require.NoError(t, err)
}

func (s *site) rendered() string {
	text, _ := os.ReadFile(s.output)
	return string(text)
}

// check is step 1 of the guide.
func (s *site) check() {
	s.e.awaitVoters(s.Servers)
	args := []string{"migrate", "check", "-accept", "federation"}
	for _, a := range s.Servers {
		args = append(args, a.HTTPAddr())
	}
	out := s.e.run(s.Servers[0], args...)
	s.e.t.Log(out)
	found := regexp.MustCompile(`for\s+about\s+(\w+)\.`).FindStringSubmatch(out)
	require.NotNil(s.e.t, found, out)
	var err error
	s.estimate, err = time.ParseDuration(found[1])
	require.NoError(s.e.t, err)
}

// migrate is steps 2 and 3, with the same configuration and data directories.
func (s *site) migrate() {
	last := s.e.fence(s.Servers, false)
	archive := last.Must("GET", "/v1/snapshot?stale", nil)
	last.Stop(syscall.SIGTERM)
	for _, a := range s.Servers {
		data := filepath.Join(a.Dir, "data")
		require.NoError(s.e.t, os.Rename(filepath.Join(data, "raft"), filepath.Join(data, "raft.consul")))
		require.NoError(s.e.t, os.WriteFile(filepath.Join(data, "initial.snap"), archive, 0o600))
		a.Binary = ""
		a.Start()
	}
	for _, a := range s.Servers {
		s.e.awaitLog(a, "the cluster has loaded the initial snapshot")
	}
}

// switchClient is step 4. A session would not survive a moment in which one of its checks is critical.
func (s *site) switchClient() {
	var checks []config
	for _, c := range s.checks {
		checks = append(checks, config{"ID": c.CheckID})
	}
	s.Client.Must("PUT", "/v1/session/create", config{"Name": "tied", "ServiceChecks": checks})
	s.Client.Kill()
	s.Client.Binary = ""
	s.Client.Start()
	s.e.await("Concord's agent has synced", 0, func() bool {
		s.Client.Try("PUT", "/v1/agent/service/register", config{"Name": "web", "ID": "new"})
		node, _ := get[catalog.NodeServices](s.Servers[0], "/v1/catalog/node/"+s.Client.Name)
		return node.Services["new"] != nil && !serfHealth(s.Servers[0], s.Client).MarksForeign()
	})
	assert.Contains(s.e.t, string(s.Servers[0].Must("GET", "/v1/session/list", nil)), `"tied"`, s.Name)
}

func (s *site) sidecarChecks() []catalog.HealthCheck {
	return tc.Get[[]catalog.HealthCheck](s.Servers[0], "/v1/health/checks/web-sidecar-proxy")
}

// quietIndexes are those of responses that the load does not change.
func (s *site) quietIndexes() map[string]uint64 {
	all := map[string]uint64{}
	for _, path := range []string{"/v1/kv/app/conf/a", "/v1/kv/app/conf/?recurse", "/v1/health/service/web",
		"/v1/catalog/service/web", "/v1/catalog/node/" + s.Client.Name, "/v1/config/proxy-defaults/global",
		"/v1/connect/ca/roots"} {
		_, header, _, err := s.Servers[0].Try("GET", path, nil)
		require.NoError(s.e.t, err)
		all[path], err = strconv.ParseUint(header.Get("X-Consul-Index"), 10, 64)
		require.NoError(s.e.t, err, path)
	}
	return all
}

func (s *site) verify() {
	t := s.e.t
	pause := s.load.verify(t, s.Name)
	t.Logf("%s: no write for %v, and `migrate check` estimated %v", s.Name, pause.Round(time.Millisecond), s.estimate)
	if *timed {
		assert.Less(t, pause, 2*s.estimate)
	}
	assert.Equal(t, s.checks, s.sidecarChecks(), "%s: a sidecar's check was written", s.Name)
	for path, index := range s.quietIndexes() {
		assert.LessOrEqual(t, index, s.indexes[path], "%s: watchers of %s woke", s.Name, path)
	}
	file, err := os.Stat(s.output)
	require.NoError(t, err)
	assert.Equal(t, s.file.ModTime(), file.ModTime(), "%s: consul-template rewrote its file", s.Name)
}
