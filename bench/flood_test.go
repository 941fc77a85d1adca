package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/bench/cluster"
	"concord/internal/sys/sleep"
)

// BenchmarkFlood lets one of 50 clients of an agent flood three servers, and limits it with the entry that the doctor
// prints. Each client has an address in 127.0.1.0/24, so it needs Linux. Run it with -benchtime=1x.
func BenchmarkFlood(b *testing.B) {
	program, err := cluster.Build(b.Context(), "..", filepath.Join(b.TempDir(), "concord"))
	require.NoError(b, err)
	for _, kind := range []string{"keys", "lists", "dns"} {
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				floodOnce(b, program, kind)
			}
		})
	}
}

const (
	floodClients = 50
	floodConns   = 8
	flooder      = "127.0.1.50"
)

func floodOnce(b *testing.B, program cluster.Program, kind string) {
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	c, err := cluster.Start(ctx, program, cluster.Options{Servers: 3})
	require.NoError(b, err)
	defer c.Close()
	agent, err := c.AddClient(ctx, "agent")
	require.NoError(b, err)
	for i := range 200 {
		require.NoError(b, agent.Call(ctx, "PUT", fmt.Sprint("/v1/kv/shop/", i), make([]byte, 1024), nil))
	}
	command := func(stdin []byte, args ...string) []byte {
		cmd := exec.CommandContext(ctx, program.Path, args...)
		cmd.Env, cmd.Stdin = []string{"CONSUL_HTTP_ADDR=" + agent.HTTP}, bytes.NewReader(stdin)
		out, _ := cmd.Output() // the doctor's exit code is not 0
		return out
	}
	quiet, _ := othersLatency(ctx, agent)

	var flood sync.WaitGroup
	defer flood.Wait()
	defer stop()
	for conn := range floodConns {
		flood.Go(func() { floodWith(ctx, agent, kind, conn) })
	}
	begun := time.Now()
	require.NoError(b, c.Await(ctx, "top to name the flooder", func(context.Context) error {
		var report endpoint.ClientReport
		err := json.Unmarshal(command(nil, "operator", "top", "-format=json"), &report)
		if err == nil && (len(report.Clients) == 0 || report.Clients[0].Address != flooder) {
			err = fmt.Errorf("it shows %+v", report.Total)
		}
		return err
	}))
	named := time.Since(begun)
	flooded, _ := othersLatency(ctx, agent)

	var findings []struct{ Entry json.RawMessage }
	require.NoError(b, json.Unmarshal(command(nil, "doctor", "-json"), &findings))
	findings = slices.DeleteFunc(findings, func(f struct{ Entry json.RawMessage }) bool { return f.Entry == nil })
	require.Len(b, findings, 1, "the doctor prints an entry")
	require.Contains(b, string(command(findings[0].Entry, "config", "write", "-")), "written")
	limited, failures := othersLatency(ctx, agent)

	b.ReportMetric(named.Seconds(), "s-until-named")
	for unit, latency := range map[string]time.Duration{"quiet": quiet, "flooded": flooded, "limited": limited} {
		b.ReportMetric(float64(latency.Microseconds()), "µs-"+unit)
	}
	b.ReportMetric(float64(limited)/float64(quiet), "limited/quiet")
	require.Zero(b, failures)
	require.Less(b, named, 10*time.Second)
}

// clientAt makes its requests from an address.
func clientAt(address string) *http.Client {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	return &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableCompression: true},
		Timeout: 5 * time.Second}
}

// othersLatency is the median latency of 49 clients that each read a key ten times a second, for three seconds.
func othersLatency(ctx context.Context, agent *cluster.Process) (median time.Duration, failures int) {
	const pause, reads = 100 * time.Millisecond, 30
	var all sync.WaitGroup
	var mu sync.Mutex
	var took []time.Duration
	for i := 1; i < floodClients; i++ {
		all.Go(func() {
			client := clientAt(fmt.Sprint("127.0.1.", i))
			defer client.CloseIdleConnections()
			sleep.For(ctx, pause*time.Duration(i)/floodClients)
			for range reads {
				begun := time.Now()
				err := do(client, "GET", fmt.Sprint("http://", agent.HTTP, "/v1/kv/shop/", i), nil)
				latency := time.Since(begun)
				mu.Lock()
				if took = append(took, latency); err != nil {
					failures++
				}
				mu.Unlock()
				sleep.For(ctx, pause-latency)
			}
		})
	}
	all.Wait()
	slices.Sort(took)
	return took[len(took)/2], failures
}

// floodWith asks without a pause until ctx ends, whatever the responses say. No name comes twice.
func floodWith(ctx context.Context, agent *cluster.Process, kind string, conn int) {
	client := clientAt(flooder)
	defer client.CloseIdleConnections()
	resolver := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(flooder)}}}
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprint("n", conn, "-", i)
		if kind == "dns" {
			_, _, _ = resolver.Exchange(new(dns.Msg).SetQuestion(name+".service.consul.", dns.TypeA), agent.DNS)
			continue
		}
		if kind == "lists" {
			name = "shop/?recurse"
		}
		if resp, err := client.Get("http://" + agent.HTTP + "/v1/kv/" + name); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}
}
