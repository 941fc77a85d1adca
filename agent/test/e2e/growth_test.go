//go:build system && linux

package e2e

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"concord/agent/test/agentproc"
	"concord/agent/test/testcluster"
)

var (
	// scale is that of the smaller server.
	scale = flag.Float64("scale", 0.01, "how much data TestGrowth has; 1: 100,000 keys, and then 1,000,000")
	timed = flag.Bool("timed", false, "TestGrowth also checks processor times, which needs an idle machine")
)

const (
	// steepest is the greatest exponent that passes: 1 is linear, and 2 quadratic.
	steepest = 1.5
	// leastMB is the least that a row counts as, because a server's own work in the background would distort less.
	leastMB = 0.5
)

// TestGrowth has a server do the same work on some data and on 10 times as much. What it allocates must not grow much
// faster than that. Processor times depend on the other work of the machine, so only -timed checks them:
//
//	go test -tags system ./agent/test/e2e -run TestGrowth -v -timeout 1h -scale 1 -timed
func TestGrowth(t *testing.T) {
	t.Parallel()
	require.GreaterOrEqual(t, *scale, 0.01, "less is not measurable")
	small, large := measureAll(t, *scale), measureAll(t, 10**scale)
	table := fmt.Sprintf("| | %gx | %gx | exponent of the memory |\n|---|---|---|---|\n", *scale, 10**scale)
	for i, a := range small {
		b := large[i]
		exponent := math.Log10(max(b.megabytes, leastMB) / max(a.megabytes, leastMB))
		table += fmt.Sprintf("| %s | %s | %s | %.2f |\n", a.name, a, b, exponent)
		assert.LessOrEqual(t, exponent, steepest, "%s: the memory grows faster than the work", a.name)
		if *timed && a.spent > 0 {
			assert.LessOrEqual(t, math.Log10(b.spent.Seconds()/a.spent.Seconds()), steepest,
				"%s: the processor time grows faster than the work", a.name)
		}
	}
	t.Logf("allocations and processor time of the servers, and wall time:\n%s", table)
}

// row is what a kind of work cost.
type row struct {
	name        string
	megabytes   float64
	spent, wall time.Duration // 0: the row has only memory
}

func (r row) String() string {
	if r.wall == 0 {
		return fmt.Sprintf("%.0f MB", r.megabytes)
	}
	return fmt.Sprintf("%.2f MB, %.3g s, %.3g s", r.megabytes, r.spent.Seconds(), r.wall.Seconds())
}

// growing is a server whose data grows.
type growing struct {
	t       *testing.T
	c       http.Client // without a timeout, because large answers take long
	servers []*testcluster.Agent
	rows    []row
	touched int
}

const growthToken = "5e3a7d0c-94b1-4a52-8f0e-2b1f3c7d6a90"

func measureAll(t *testing.T, scale float64) []row {
	g := &growing{t: t}
	g.start()
	g.servers[0].WaitForLeader()
	g.servers[0].WaitFor(t, "the server is registered", with(growthToken, serfHealthOf(g.servers[0])), 1)
	defer func() {
		for _, s := range g.servers {
			s.Kill()
		}
	}()
	nodes, keys, tokens := int(1000*scale), int(100_000*scale), int(2000*scale)
	g.measure("load the catalog", 1, func() { g.loadCatalog(nodes) })
	g.measure("load the keys", 1, func() { g.loadKeys(keys) })
	for _, path := range []string{"/v1/health/service/web", "/v1/internal/ui/nodes", "/v1/internal/ui/services",
		"/v1/kv/growth/?recurse"} {
		g.measure("`"+path+"`", 5, func() { g.get(path, io.Discard) })
	}
	archive, err := os.Create(t.TempDir() + "/archive")
	require.NoError(t, err)
	defer archive.Close()
	g.measure("snapshot save", 1, func() { g.get("/v1/snapshot", archive) })
	_, err = archive.Seek(0, io.SeekStart)
	require.NoError(t, err)
	g.measure("snapshot restore", 1, func() { g.do(http.MethodPut, "/v1/snapshot", archive, io.Discard) })
	g.measure("create tokens with 3 policies", 1, func() { g.createTokens(tokens) })
	g.rows = append(g.rows, row{name: "peak memory", megabytes: g.peak()})
	g.measure("a follower with an empty disk", 1, g.follow)
	return g.rows
}

// start starts a server, which joins the one that there is.
func (g *growing) start() {
	config := object{"server": true, "log_level": "info", "primary_datacenter": "dc1", "enable_debug": true,
		"telemetry": object{"prometheus_retention_time": "1h"},
		"acl":       object{"enabled": true, "default_policy": "allow", "tokens": object{"initial_management": growthToken}}}
	if len(g.servers) == 0 {
		config["bootstrap_expect"] = 1
	} else {
		config["retry_join"] = []string{g.servers[0].LANAddr()}
	}
	s := testcluster.NewAgent(g.t, fmt.Sprint("server-", len(g.servers)), config)
	s.Start()
	g.servers = append(g.servers, s)
}

// measure adds a row: the least of some runs, each with changed data, so that no answer comes from a cache.
func (g *growing) measure(name string, runs int, f func()) {
	least := row{name: name, megabytes: math.Inf(1), spent: math.MaxInt64}
	for i := range runs {
		if i > 0 {
			g.touch()
		}
		allocated := g.allocated()
		before, began := g.spent(), time.Now()
		f()
		if spent := g.spent() - before; spent < least.spent {
			least.spent, least.wall = spent, time.Since(began)
		}
		least.megabytes = min(least.megabytes, g.allocated()-allocated)
	}
	g.t.Logf("%s: %s", name, least)
	g.rows = append(g.rows, least)
}

// allocated is how many MB the servers have allocated since they started.
func (g *growing) allocated() (all float64) {
	header := http.Header{"X-Consul-Token": {growthToken}, "Accept-Encoding": {"identity"}} // A compressor takes 1 MB.
	for _, s := range g.servers {
		url := "http://" + s.HTTPAddr() + "/v1/agent/metrics?format=prometheus"
		_, _, metrics, err := agentproc.Ask(g.t.Context(), &g.c, http.MethodGet, url, header, nil)
		require.NoError(g.t, err)
		_, rest, _ := strings.Cut(string(metrics), "\ngo_memstats_alloc_bytes_total ")
		var n float64
		_, err = fmt.Sscan(rest, &n)
		require.NoError(g.t, err, "%.200s", metrics)
		all += n / (1 << 20)
	}
	return all
}

// spent is the processor time of all threads of the servers, which outlive the test.
func (g *growing) spent() (all time.Duration) {
	for _, s := range g.servers {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.Cmd.Process.Pid))
		require.NoError(g.t, err)
		for _, path := range threads {
			text, err := os.ReadFile(path)
			require.NoError(g.t, err)
			var nanoseconds int64
			_, err = fmt.Sscan(string(text), &nanoseconds)
			require.NoError(g.t, err)
			all += time.Duration(nanoseconds)
		}
	}
	return all
}

// peak is the most memory that the server had so far, in MB.
func (g *growing) peak() float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", g.servers[0].Cmd.Process.Pid))
	require.NoError(g.t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kilobytes float64
	_, err = fmt.Sscan(rest, &kilobytes)
	require.NoError(g.t, err)
	return kilobytes / 1024
}

func (g *growing) do(method, path string, body io.Reader, to io.Writer) {
	require.NoError(g.t, g.try(method, path, body, to))
}

func (g *growing) try(method, path string, body io.Reader, to io.Writer) error {
	s := g.servers[len(g.servers)-1]
	r, err := http.NewRequest(method, fmt.Sprintf("http://%s:%d%s", s.Host, s.HTTP, path), body)
	if err != nil {
		return err
	}
	r.Header.Set("X-Consul-Token", growthToken)
	answer, err := g.c.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(answer.Body)
		return fmt.Errorf("%s %s: %d %s", method, path, answer.StatusCode, text)
	}
	_, err = io.Copy(to, answer.Body)
	return err
}

func (g *growing) get(path string, to io.Writer) { g.do(http.MethodGet, path, nil, to) }

func (g *growing) put(path string, body any) { require.NoError(g.t, g.tryPut(path, body)) }

func (g *growing) tryPut(path string, body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return g.try(http.MethodPut, path, bytes.NewReader(text), io.Discard)
}

// each calls f for each number below n, some at the same time.
func (g *growing) each(n int, f func(i int) error) {
	var all errgroup.Group
	all.SetLimit(32)
	for i := range n {
		all.Go(func() error { return f(i) })
	}
	require.NoError(g.t, all.Wait())
}

type object = map[string]any

// touch changes a key, and a check of the service that all nodes have.
func (g *growing) touch() {
	g.touched++
	g.put("/v1/kv/growth/touched", g.touched)
	check := object{"CheckID": "0-0", "Name": "alive", "ServiceID": "0", "Status": "passing",
		"Output": fmt.Sprint(g.touched)}
	g.put("/v1/catalog/register", object{"Node": "node-0", "Address": "192.0.2.1", "Check": check})
}

// loadCatalog registers nodes with 6 services, which have 4 checks each, and a session. One of the services is on all
// nodes, and the others are on 25.
func (g *growing) loadCatalog(nodes int) {
	g.each(nodes, func(i int) error {
		node := fmt.Sprint("node-", i)
		ops := []object{{"Node": object{"Verb": "set", "Node": object{"Node": node, "Address": "192.0.2.1"}}}}
		for s := range 6 {
			name := "web"
			if s > 0 {
				name = fmt.Sprintf("service-%d-%d", s, i/25)
			}
			ops = append(ops, object{"Service": object{"Verb": "set", "Node": node,
				"Service": object{"ID": fmt.Sprint(s), "Service": name, "Port": 80, "Tags": []string{"a", "b"}}}})
			for c := range 4 {
				ops = append(ops, object{"Check": object{"Verb": "set", "Check": object{"Node": node, "Name": "alive",
					"CheckID": fmt.Sprintf("%d-%d", s, c), "ServiceID": fmt.Sprint(s), "Status": "passing",
					"Output": "HTTP GET http://192.0.2.1/health: 200 OK Output: ok"}}})
			}
		}
		if err := g.tryPut("/v1/txn", ops); err != nil {
			return err
		}
		return g.tryPut("/v1/session/create", object{"Node": node, "NodeChecks": []string{}})
	})
}

// loadKeys writes keys of 256 random bytes, 64 in each transaction.
func (g *growing) loadKeys(keys int) {
	const together = 64
	g.each((keys+together-1)/together, func(i int) error {
		var ops []object
		random := rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)})
		for k := i * together; k < min(keys, (i+1)*together); k++ {
			value := make([]byte, 256)
			random.Read(value)
			ops = append(ops, object{"KV": object{"Verb": "set", "Key": fmt.Sprintf("growth/%08d", k),
				"Value": base64.StdEncoding.EncodeToString(value)}})
		}
		return g.tryPut("/v1/txn", ops)
	})
}

func (g *growing) createTokens(tokens int) {
	var policies []object
	for i := range 3 {
		name := fmt.Sprint("policy-", i)
		g.put("/v1/acl/policy", object{"Name": name, "Rules": fmt.Sprintf(`key_prefix "%d/" { policy = "write" }`, i)})
		policies = append(policies, object{"Name": name})
	}
	g.each(tokens, func(int) error { return g.tryPut("/v1/acl/token", object{"Policies": policies}) })
}

// follow starts a second server, and waits until it has all data.
func (g *growing) follow() {
	all, err := g.applied()
	require.NoError(g.t, err)
	g.start()
	for {
		if has, err := g.applied(); err == nil && has >= all {
			return
		}
		time.Sleep(5 * time.Millisecond) // until the new server answers, and has all
	}
}

// applied is the index of the last entry that the newest server has applied.
func (g *growing) applied() (int, error) {
	var text bytes.Buffer
	if err := g.try(http.MethodGet, "/v1/agent/self", nil, &text); err != nil {
		return 0, err
	}
	var self struct {
		Stats struct {
			Raft struct {
				Applied int `json:"applied_index,string"`
			}
		}
	}
	err := json.Unmarshal(text.Bytes(), &self)
	return self.Stats.Raft.Applied, err
}
