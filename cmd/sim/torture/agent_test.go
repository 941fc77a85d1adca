package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/config"
	"concord/agent/daemon"
	"concord/internal/prng"
	lin "concord/linearizability"
)

// tame is a test of one server, which runs within this process.
func tame(t *testing.T) *test {
	t.Helper()
	n, err := onLoopback(1)
	require.NoError(t, err)
	o := options{servers: 1, clients: 8, seed: 7, html: filepath.Join(t.TempDir(), "report.html"), hostile: true}
	run, err := newTest(o, t.TempDir(), program{}, n)
	require.NoError(t, err)
	s := run.servers[0]
	rt, _, err := config.Load([]string{"-config-file", s.args[len(s.args)-1]})
	require.NoError(t, err)
	rt.Agent.Log = hclog.New(&hclog.LoggerOptions{Output: s.lines, Level: hclog.Info})
	p, err := daemon.Start(rt.Agent)
	require.NoError(t, err)
	t.Cleanup(func() {
		run.workload.targets[0].http.CloseIdleConnections() // otherwise the agent gives them some time
		_ = p.Close()                                       // an attacker may hold a connection for longer than the agent waits
	})
	s.Cmd = &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}
	return run
}

// One agent gives right answers to some clients, and outlives all attacks.
func TestOneAgent(t *testing.T) {
	t.Parallel()
	run := tame(t)
	require.NoError(t, run.converge())
	require.Equal(t, "server-1", run.watch.leading())
	var wg sync.WaitGroup
	for i := range run.options.clients {
		c := newClient(run.workload, i, run.rng)
		wg.Go(func() {
			for range 60 {
				c.do(c.draw())
			}
		})
	}
	a := &attacker{servers: run.servers, http: &http.Client{}}
	for _, at := range attacks {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			at.do(a, ctx, run.servers[0], run.rng.Fork(at.name))
		})
	}
	wg.Wait()
	require.NoError(t, run.workload.finalReads(run.rng))
	require.NoError(t, run.converge())
	for size, most := range map[int64]bool{maxLog: true, maxLog + 1: false} {
		require.NoError(t, run.servers[0].lines.file.Truncate(size))
		require.Equal(t, most, run.harm() == nil, "%d bytes of log", size)
	}
	require.NoError(t, run.servers[0].lines.file.Truncate(0))

	kinds := map[lin.Kind]int{}
	for _, op := range run.workload.history.All() {
		require.Equal(t, lin.Done, op.Outcome, "%+v", op)
		kinds[op.Kind]++
	}
	for _, kind := range []lin.Kind{lin.Get, lin.List, lin.Put, lin.CAS, lin.Delete, lin.DeleteTree} {
		require.Positive(t, kinds[kind], kind)
	}
	r, err := run.judge(nil, run.options.html)
	require.NoError(t, err)
	require.Equal(t, exitOK, r.code())

	run.options.servers = 2
	require.ErrorContains(t, run.missing(t.Context()), "server-1 sees 1 servers, 1 of them voters, instead of 2")
	body := `{"Node": "invented", "Address": "192.0.2.9"}`
	_, err = a.ask(t.Context(), run.servers[0], http.MethodPut, "/v1/catalog/register", body)
	require.NoError(t, err)
	require.ErrorContains(t, run.harm(), "the catalog has 1 nodes that do not exist, such as invented")
	now := run.watch.now()
	run.workload.history.Add(lin.Op{Kind: lin.Get, Key: "0/k0", Outcome: lin.Done, Call: now, Return: now + 1,
		Got: map[string]string{"0/k0": "never written"}})
	r, err = run.judge(nil, run.options.html)
	require.NoError(t, err)
	require.Equal(t, exitNotLinearizable, r.code())
}

// A cluster has recovered when its servers agree. What is missing has a name.
func TestWhatIsMissing(t *testing.T) {
	t.Parallel()
	voters := func(voter ...bool) string {
		var servers []map[string]bool
		for _, v := range voter {
			servers = append(servers, map[string]bool{"Voter": v})
		}
		text, err := json.Marshal(map[string]any{"Servers": servers})
		require.NoError(t, err)
		return string(text)
	}
	for name, c := range map[string]struct {
		leaders [2]string
		voters  string
		reads   string // by the other server; empty: what was written
		want    string
	}{
		"nothing":   {[2]string{`"a"`, `"a"`}, voters(true, true), "", ""},
		"a leader":  {[2]string{`"a"`, `""`}, voters(true, true), "", "s1 knows no leader"},
		"agreement": {[2]string{`"a"`, `"b"`}, voters(true, true), "", `s1 says that "b" leads, another server "a"`},
		"a vote": {[2]string{`"a"`, `"a"`}, voters(true, false), "",
			"s0 sees 2 servers, 1 of them voters, instead of 2"},
		"a server": {[2]string{`"a"`, `"a"`}, voters(true), "", "s0 sees 1 servers, 1 of them voters, instead of 2"},
		"one too many": {[2]string{`"a"`, `"a"`}, voters(true, true, false), "",
			"s0 sees 3 servers, 2 of them voters, instead of 2"},
		"what was written": {[2]string{`"a"`, `"a"`}, voters(true, true), "old", `s1 shows "old" where s0 was told`},
	} {
		written := "" // to either, as in a cluster
		run := &test{options: options{servers: 2}, watch: newWatch(), workload: &workload{}}
		for i, leader := range c.leaders {
			api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/v1/status/leader":
					fmt.Fprint(w, leader)
				case strings.HasPrefix(r.URL.Path, "/v1/operator/"):
					fmt.Fprint(w, c.voters)
				case r.Method == http.MethodPut:
					body := new(strings.Builder)
					_ = r.Write(body)
					_, written, _ = strings.Cut(body.String(), "\r\n\r\n")
				case c.reads != "":
					fmt.Fprint(w, c.reads)
				default:
					fmt.Fprint(w, written)
				}
			}))
			defer api.Close()
			url := func(path string) string { return api.URL + path }
			run.workload.targets = append(run.workload.targets, target{name: fmt.Sprint("s", i), url: url, http: api.Client()})
		}
		if err := run.missing(t.Context()); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

// The same seed draws the same operations.
func TestClientsAreDrawn(t *testing.T) {
	t.Parallel()
	draw := func() (out []string) {
		w := &workload{targets: []target{{name: "a"}, {name: "b"}}}
		c := newClient(w, 3, prng.New(5))
		for range 100 {
			_, req, at := c.draw()
			out = append(out, fmt.Sprint(req, at.name))
		}
		return out
	}
	require.Equal(t, draw(), draw())
}
