//go:build system && linux

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"concord/agent/test/testcluster"
)

// traffic writes and reads keys all the time, each client at all agents in turn.
type traffic struct {
	agents []*testcluster.Agent
	stop   context.CancelFunc
	done   sync.WaitGroup
	pause  sync.RWMutex // its writer holds up the clients

	mu      sync.Mutex
	written map[string]string // what an agent acknowledged
	failed  error
}

// mostRetries is how long a client tries one request. An election and the start of an agent take less.
const mostRetries = 15 * time.Second

// trafficPace is the least time between two writes of a client. It bounds the number of keys on a fast machine.
const trafficPace = 10 * time.Millisecond

func startTraffic(agents []*testcluster.Agent, clients int) *traffic {
	l := &traffic{agents: agents, written: map[string]string{}}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	for id := range clients {
		l.done.Go(func() {
			pace := time.Tick(trafficPace)
			for n := 0; ctx.Err() == nil; n++ {
				<-pace
				if err := l.step(id, n); err != nil {
					l.mu.Lock()
					l.failed = errors.Join(l.failed, err)
					l.mu.Unlock()
					return
				}
			}
		})
	}
	return l
}

// step writes a key at one agent, and reads it at the next one. Each key is new, so no write hides a lost one.
func (l *traffic) step(id, n int) error {
	l.pause.RLock()
	defer l.pause.RUnlock()
	key, value := fmt.Sprintf("load/%d/%d", id, n), fmt.Sprint(n)
	if answer, err := l.insist(id+n, "PUT", "/v1/kv/"+key, value); err != nil || answer != "true" {
		return fmt.Errorf("write %s: %q %w", key, answer, err)
	}
	l.mu.Lock()
	l.written[key] = value
	l.mu.Unlock()
	if answer, err := l.insist(id+n+1, "GET", "/v1/kv/"+key+"?raw", nil); err != nil || answer != value {
		return fmt.Errorf("%s is %q after the write of %s: %w", key, answer, value, err)
	}
	return nil
}

// insist makes a request at one agent after another until one carries it out.
func (l *traffic) insist(first int, method, path string, body any) (string, error) {
	begun := time.Now()
	for n := first; ; n++ {
		p := l.agents[n%len(l.agents)]
		status, _, answer, err := p.Try(method, path, body)
		if err == nil && status == 200 {
			return string(answer), nil
		}
		if time.Since(begun) > mostRetries {
			return "", fmt.Errorf("%s: %d %s %w", p.Name, status, answer, err)
		}
		time.Sleep(20 * time.Millisecond) // as clients do between attempts
	}
}

// check waits until a server has what was acknowledged, and nothing else.
func (l *traffic) check(t *testing.T, p *testcluster.Agent) {
	t.Helper()
	testcluster.Eventually(t, "the keys at "+p.Name, func() string {
		var have []struct {
			Key   string
			Value []byte
		}
		if err := json.Unmarshal(p.Must("GET", "/v1/kv/load/?recurse&stale", nil), &have); err != nil {
			return err.Error()
		}
		for _, e := range have {
			if want := l.written[e.Key]; string(e.Value) != want {
				return fmt.Sprintf("%s is %q, want %q", e.Key, e.Value, want)
			}
		}
		if len(have) != len(l.written) {
			return fmt.Sprintf("%d keys, want %d", len(have), len(l.written))
		}
		return ""
	})
}
