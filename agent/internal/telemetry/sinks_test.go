package telemetry

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-metrics"
	"github.com/stretchr/testify/require"
)

type closableSink struct {
	*metrics.InmemSink
	closed bool
}

func newClosableSink() *closableSink {
	return &closableSink{InmemSink: metrics.NewInmemSink(time.Hour, time.Hour)}
}

func (s *closableSink) Shutdown() { s.closed = true }

func TestASinkGetsMetricsOnceItOpens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var resolves atomic.Bool
		var logged strings.Builder
		s, sink := &retryingSink{stop: make(chan struct{})}, newClosableSink()
		go s.connect(func() (metrics.ShutdownSink, error) {
			if !resolves.Load() {
				return nil, errors.New("no such host")
			}
			return sink, nil
		}, hclog.New(&hclog.LoggerOptions{Output: &logged}))
		send := func(name string) {
			s.SetGaugeWithLabels([]string{name}, 1, nil)
			s.IncrCounterWithLabels([]string{name}, 1, nil)
			s.AddSampleWithLabels([]string{name}, 1, nil)
		}
		send("dropped")
		time.Sleep(6*time.Minute + time.Second)
		resolves.Store(true)
		time.Sleep(retryPause)
		synctest.Wait()
		send("sent")
		s.Shutdown()

		got := sink.Data()[0]
		require.Equal(t, []int{1, 1, 1}, []int{len(got.Gauges), len(got.Counters), len(got.Samples)})
		require.Contains(t, got.Counters, "sent")
		require.True(t, sink.closed)
		require.Regexp(t, `^(.*WARN.*no such host.*\n){2}.*INFO.*open now\n$`, logged.String())
	})
}

// The bubble also fails if the retries outlast Shutdown.
func TestShutdownWaitsForNoResolver(t *testing.T) {
	t.Parallel()
	for _, result := range []error{nil, errors.New("timeout")} {
		synctest.Test(t, func(t *testing.T) {
			s, sink, responds := &retryingSink{stop: make(chan struct{})}, newClosableSink(), make(chan error)
			go s.connect(func() (metrics.ShutdownSink, error) { return sink, <-responds }, hclog.NewNullLogger())
			synctest.Wait()
			s.Shutdown()
			responds <- result
			synctest.Wait()
			require.Equal(t, result == nil, sink.closed)
		})
	}
}

func TestRetriesExcuseNoMalformedAddress(t *testing.T) {
	t.Parallel()
	for address, problem := range map[string]string{
		"127.0.0.1": "", "127.0.0.1:1": "", "[::1]:1": "", "unix:///missing/a:b": "",
		"127.0.0.1:port":    "", // It is looked up, like the name of a host.
		"udp://127.0.0.1:1": "too many colons", "127.0.0.1:65536": "invalid port",
	} {
		sinks, err := Config{Dogstatsd: address, Retry: true, Log: hclog.NewNullLogger()}.sinks()
		if problem != "" {
			require.ErrorContains(t, err, problem)
			continue
		}
		require.NoError(t, err)
		require.Len(t, sinks, 1)
		sinks.Shutdown()
	}
}
