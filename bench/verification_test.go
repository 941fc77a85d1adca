package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"concord/bench/cluster"
)

// verifiedKeys of 8 KiB keep a pass busy for more than one measurement.
const verifiedKeys = 3000

// BenchmarkVerification saturates a server with reads and writes, and compares the time during a pass over its files with
// that before and after. Each iteration restarts the server, because a pass begins 5 s later.
func BenchmarkVerification(b *testing.B) {
	ctx := b.Context()
	program, err := cluster.Build(ctx, "..", filepath.Join(b.TempDir(), "concord"))
	require.NoError(b, err)
	c, err := cluster.Start(ctx, program, cluster.Options{Servers: 1})
	require.NoError(b, err)
	defer c.Close()
	server, value := c.Servers[0], make([]byte, 8<<10)
	for i := range verifiedKeys {
		rand.Read(value)
		require.NoError(b, server.Call(ctx, "PUT", fmt.Sprint("/v1/kv/stored/", i), value, nil))
	}
	completed := func(ctx context.Context) error {
		var config struct {
			Servers []struct{ Verification struct{ Completed bool } }
		}
		require.NoError(b, server.Call(ctx, "GET", "/v1/operator/raft/configuration?verification", nil, &config))
		if !config.Servers[0].Verification.Completed {
			return errors.New("it has not ended")
		}
		return nil
	}
	var resting, verifying mixedLoad
	for b.Loop() {
		server.Kill()
		require.NoError(b, server.Start(ctx))
		started := time.Now()
		require.NoError(b, c.Ready(ctx))
		new(mixedLoad).run(b, server, started.Add(3*time.Second)) // it fills the caches
		resting.run(b, server, started.Add(5*time.Second))
		new(mixedLoad).run(b, server, started.Add(5500*time.Millisecond))
		verifying.run(b, server, started.Add(9500*time.Millisecond))
		require.Error(b, completed(ctx), "the pass was too short")
		require.NoError(b, c.Await(ctx, "the pass", completed))
		resting.run(b, server, time.Now().Add(2*time.Second))
	}
	resting.report(b, "resting")
	verifying.report(b, "verifying")
}

// mixedLoad sums up periods in which half of 32 clients read random keys, and the others write.
type mixedLoad struct {
	latencies []time.Duration
	took, cpu time.Duration
}

func (l *mixedLoad) run(b *testing.B, server *cluster.Process, until time.Time) {
	var clients errgroup.Group
	latencies, begun, cpu := make([][]time.Duration, 32), time.Now(), server.CPU()
	http, base := client(), "http://"+server.HTTP+"/v1/kv/"
	defer http.CloseIdleConnections()
	for i := range latencies {
		clients.Go(func() (err error) {
			for sent := time.Now(); err == nil && sent.Before(until); sent = time.Now() {
				if i%2 == 0 {
					err = do(http, "GET", fmt.Sprint(base, "stored/", mathrand.IntN(verifiedKeys), "?raw"), nil)
				} else {
					err = do(http, "PUT", fmt.Sprint(base, "written/", i), []byte(rand.Text()))
				}
				latencies[i] = append(latencies[i], time.Since(sent))
			}
			return err
		})
	}
	require.NoError(b, clients.Wait())
	l.latencies = append(l.latencies, slices.Concat(latencies...)...)
	l.took, l.cpu = l.took+time.Since(begun), l.cpu+server.CPU()-cpu
}

func (l *mixedLoad) report(b *testing.B, name string) {
	slices.Sort(l.latencies)
	requests := len(l.latencies)
	b.ReportMetric(float64(requests)/l.took.Seconds(), name+"-ops/s")
	b.ReportMetric(l.latencies[requests*99/100].Seconds()*1e3, name+"-p99-ms")
	b.ReportMetric(l.cpu.Seconds()*1e6/float64(requests), name+"-cpu-µs/op")
}
