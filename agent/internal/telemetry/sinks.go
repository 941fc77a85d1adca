package telemetry

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-metrics"
	"github.com/hashicorp/go-metrics/datadog"
)

// sinks returns a sink for each program that gets metrics. The sinks of StatsD and statsite connect in the background,
// and log their failures and retry by themselves.
func (c Config) sinks() (out metrics.FanoutSink, err error) {
	if c.Statsd != "" {
		sink, err := metrics.NewStatsdSink(c.Statsd)
		if err != nil {
			return nil, fmt.Errorf("telemetry.statsd_address: %w", err)
		}
		out = append(out, sink)
	}
	if c.Statsite != "" {
		sink, err := metrics.NewStatsiteSink(c.Statsite)
		if err != nil {
			return nil, fmt.Errorf("telemetry.statsite_address: %w", err)
		}
		out = append(out, sink)
	}
	if c.Dogstatsd != "" {
		sink, err := c.dogstatsdSink()
		if err != nil {
			return nil, fmt.Errorf("telemetry.dogstatsd_addr: %w", err)
		}
		out = append(out, sink)
	}
	return out, nil
}

// dogstatsdSink adds the retries that the library lacks: it resolves the address once, when the sink is made.
func (c Config) dogstatsdSink() (metrics.ShutdownSink, error) {
	open := func() (metrics.ShutdownSink, error) {
		sink, err := datadog.NewDogStatsdSink(c.Dogstatsd, c.Hostname)
		if err != nil {
			return nil, err
		}
		sink.SetTags(c.DogstatsdTags)
		return sink, nil
	}
	if !c.Retry {
		return open()
	}
	if err := checkDogstatsd(c.Dogstatsd); err != nil {
		return nil, err
	}
	s := &retryingSink{stop: make(chan struct{})}
	go s.connect(open, c.Log.With("dogstatsd_addr", c.Dogstatsd))
	return s, nil
}

// checkDogstatsd refuses a malformed address, which no retry can repair. A host alone gets the default port.
func checkDogstatsd(address string) error {
	if !strings.Contains(address, ":") || strings.HasPrefix(address, "unix://") {
		return nil
	}
	_, port, err := net.SplitHostPort(address)
	if n, notNumber := strconv.Atoi(port); notNumber == nil && (n < 0 || n > 65535) {
		return &net.AddrError{Err: "invalid port", Addr: port}
	}
	return err
}

const (
	// retryPause is the time between two attempts to open a sink, as in the sinks of StatsD and statsite.
	retryPause = 5 * time.Second
	// attemptsPerWarning makes the warning repeat every five minutes.
	attemptsPerWarning = 60
)

// retryingSink drops metrics until its sink is open. Neither the agent's start nor its end waits for an attempt, because
// a resolver can hang, or be this agent itself.
type retryingSink struct {
	metrics.BlackholeSink // for the methods that a Reporter does not call
	stop                  chan struct{}

	mu   sync.Mutex
	sink metrics.ShutdownSink // nil: it is not open
}

func (s *retryingSink) connect(open func() (metrics.ShutdownSink, error), log hclog.Logger) {
	for failures := 0; ; failures++ {
		sink, err := open()
		if err == nil {
			if s.adopt(sink) && failures > 0 {
				log.Info("agent: the metrics sink is open now")
			}
			return
		}
		if failures%attemptsPerWarning == 0 {
			log.Warn("agent: failed to open a metrics sink, so it gets no metrics until a retry succeeds", "error", err)
		}
		select {
		case <-s.stop:
			return
		case <-time.After(retryPause):
		}
	}
}

// adopt begins to use a sink, or closes it if Shutdown came first.
func (s *retryingSink) adopt(sink metrics.ShutdownSink) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.stop:
		sink.Shutdown()
		return false
	default:
		s.sink = sink
		return true
	}
}

func (s *retryingSink) ifOpen(use func(metrics.ShutdownSink)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sink != nil {
		use(s.sink)
	}
}

func (s *retryingSink) SetGaugeWithLabels(key []string, value float32, labels []Label) {
	s.ifOpen(func(to metrics.ShutdownSink) { to.SetGaugeWithLabels(key, value, labels) })
}

func (s *retryingSink) IncrCounterWithLabels(key []string, value float32, labels []Label) {
	s.ifOpen(func(to metrics.ShutdownSink) { to.IncrCounterWithLabels(key, value, labels) })
}

func (s *retryingSink) AddSampleWithLabels(key []string, value float32, labels []Label) {
	s.ifOpen(func(to metrics.ShutdownSink) { to.AddSampleWithLabels(key, value, labels) })
}

// Shutdown ends the retries, and sends what waits.
func (s *retryingSink) Shutdown() {
	close(s.stop)
	s.ifOpen(metrics.ShutdownSink.Shutdown)
}
