//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const firstKey = "cg8StVXbQJ0gPvMd9o7yrg==" // AES-128

type wanMember struct {
	Name   string
	Status int
}

// load writes at each agent as fast as it answers, and checks the members.
type load struct {
	end    chan struct{}
	wg     sync.WaitGroup
	mu     sync.Mutex
	writes int
	failed []string
}

func startLoad(c *testcluster.Cluster) *load {
	l := &load{end: make(chan struct{})}
	for i, p := range c.All() {
		l.wg.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-l.end:
					return
				default:
				}
				status, _, out, err := p.Try("PUT", fmt.Sprintf("/v1/kv/load/%d", i), fmt.Sprint(n))
				l.mu.Lock()
				if l.writes++; err != nil || status != 200 || string(out) != "true" {
					l.failed = append(l.failed, fmt.Sprintf("write at %s: %d %s %v", p.Name, status, out, err))
				}
				l.mu.Unlock()
				l.look(p, len(c.All()))
			}
		})
	}
	return l
}

// look tells whether an agent takes all members for alive.
func (l *load) look(p *testcluster.Agent, members int) {
	status, _, out, err := p.Try("GET", "/v1/agent/members", nil)
	var list []wanMember
	if err != nil || status != 200 || json.Unmarshal(out, &list) != nil {
		return
	}
	alive := 0
	for _, m := range list {
		if m.Status == 1 {
			alive++
		}
	}
	if alive != members {
		l.mu.Lock()
		l.failed = append(l.failed, fmt.Sprintf("%s sees %d members alive: %s", p.Name, alive, out))
		l.mu.Unlock()
	}
}

func (l *load) stop(t *testing.T) {
	t.Helper()
	testcluster.Eventually(t, "enough writes", func() string {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.writes <= 100 {
			return fmt.Sprint(l.writes)
		}
		return ""
	})
	close(l.end)
	l.wg.Wait()
	require.Empty(t, l.failed)
	t.Logf("%d writes, none failed", l.writes)
}

func allAlive(t *testing.T, p *testcluster.Agent, n int) {
	t.Helper()
	testcluster.Eventually(t, p.Name+" sees the members", func() string {
		status, _, out, err := p.Try("GET", "/v1/agent/members", nil)
		var list []wanMember
		if err != nil || status != 200 || json.Unmarshal(out, &list) != nil {
			return fmt.Sprint(status, err)
		}
		alive := 0
		for _, m := range list {
			if m.Status == 1 {
				alive++
			}
		}
		if alive != n {
			return fmt.Sprintf("%d of %d", alive, n)
		}
		return ""
	})
}
