//go:build system && linux

package e2e

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// These are two rows of TestOneServerMisleadsNobody in package agenttest, with real system calls and signals. That test
// checks the 10 s, which a busy machine could not. Each server has the fault in turn, so it strikes the leader, and the
// one that the client agent uses.
func TestReadersLeaveAFaultyServer(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		begin    func(*testing.T, *testcluster.Agent) (heal func())
		responds bool
	}{"disk hangs": {hangSyncs, true}, "paused": {pauseProcess, false}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == "disk hangs" {
				need.Program(t, "strace")
				need.Root(t) // The agent is not strace's child.
			}
			c := testcluster.StartCluster(t)
			movePrimary(t, c.Client, "192.0.2.100")
			for i, victim := range c.Servers {
				other, address := c.Servers[(i+1)%len(c.Servers)], fmt.Sprint("192.0.2.", 101+i)
				awaitFailureTolerance(t, other, 1)
				agents := []*testcluster.Agent{c.Client}
				if fault.responds {
					agents = append(agents, victim)
				}
				watchers := watchPrimary(t, agents, address)
				heal := fault.begin(t, victim)
				movePrimary(t, other, address)
				committed := time.Now()
				watchers.Wait()
				for _, p := range agents {
					awaitPrimaryInDNS(t, p, address)
				}
				t.Logf("%s: all readers have the commit after %v", victim.Name, time.Since(committed))
				awaitFailureTolerance(t, other, 0)
				heal()
			}
		})
	}
}

// hangSyncs lets each fsync of a running agent wait.
func hangSyncs(t *testing.T, p *testcluster.Agent) (heal func()) {
	strace := exec.Command("strace", "-f", "-o", os.DevNull, "-p", strconv.Itoa(p.Cmd.Process.Pid),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=1000s")
	messages, err := strace.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, strace.Start())
	heal = sync.OnceFunc(func() {
		assert.NoError(t, strace.Process.Kill())
		_ = strace.Wait() // It reports the signal.
	})
	t.Cleanup(heal)
	first, err := bufio.NewReader(messages).ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, first, "attached")
	return heal
}

func pauseProcess(t *testing.T, p *testcluster.Agent) (heal func()) {
	require.NoError(t, p.Freeze())
	return func() { require.NoError(t, p.Resume()) }
}

func movePrimary(t *testing.T, p *testcluster.Agent, address string) {
	testcluster.Eventually(t, "the registration", func() string {
		status, _, out, err := p.Try("PUT", "/v1/catalog/register",
			fmt.Sprintf(`{"Node": "db", "Address": %q, "Service": {"Service": "primary"}}`, address))
		if status != 200 {
			return fmt.Sprint(status, string(out), err)
		}
		return ""
	})
}

// watchPrimary starts blocking queries in each mode. They end when they show an address, and fail after Try's timeout.
func watchPrimary(t *testing.T, agents []*testcluster.Agent, address string) *sync.WaitGroup {
	var ended, begun sync.WaitGroup
	t.Cleanup(ended.Wait)
	for _, p := range agents {
		for _, mode := range []string{"", "&stale", "&cached"} {
			begun.Add(1)
			responded := sync.OnceFunc(begun.Done)
			ended.Go(func() {
				for index := "0"; ; {
					status, header, out, err := p.Try("GET", "/v1/health/service/primary?index="+index+mode, nil)
					responded()
					if !assert.Equal(t, 200, status, "%q at %s: %s %v", mode, p.Name, out, err) ||
						strings.Contains(string(out), address) {
						return
					}
					index = header.Get("X-Consul-Index")
				}
			})
		}
	}
	begun.Wait()
	return &ended
}

func awaitPrimaryInDNS(t *testing.T, p *testcluster.Agent, address string) {
	testcluster.Eventually(t, "DNS at "+p.Name, func() string {
		if answer := p.Lookup("primary.service.consul.", dns.TypeA).String(); !strings.Contains(answer, address) {
			return answer
		}
		return ""
	})
}

func awaitFailureTolerance(t *testing.T, p *testcluster.Agent, want int) {
	testcluster.Eventually(t, fmt.Sprint("the failure tolerance ", want), func() string {
		status, _, out, err := p.Try("GET", "/v1/operator/autopilot/health", nil)
		if !strings.Contains(string(out), fmt.Sprint(`"FailureTolerance":`, want)) {
			return fmt.Sprint(status, string(out), err)
		}
		return ""
	})
}
