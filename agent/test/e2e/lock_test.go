//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/catalog"
)

// TestLock: a command runs while its lock is held, and no longer.
func TestLock(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "dev", map[string]any{"server": true, "bootstrap_expect": 1})
	p.Start()
	p.WaitForLeader()
	p.WaitFor(t, "it can have sessions", serfHealthOf(p), 1)
	type ended struct {
		out  string
		code int
	}
	run := func(args ...string) <-chan ended {
		c := make(chan ended, 1)
		go func() {
			out, code := p.Run(append([]string{"lock"}, args...)...)
			c <- ended{out, code}
		}()
		return c
	}
	holder := func(key string) (session string) {
		testcluster.Eventually(t, "a holder of "+key, func() string {
			var found []catalog.DirEntry
			_, _, out, err := p.Try(http.MethodGet, "/v1/kv/"+key, nil)
			if err != nil || json.Unmarshal(out, &found) != nil || found[0].Session == "" {
				return "not held: " + string(out)
			}
			session = found[0].Session
			return ""
		})
		return session
	}

	trapped := filepath.Join(p.Dir, "trapped")
	first := run("job", "trap 'echo stopped; exit 0' TERM; sleep 1000 & : >"+trapped+"; wait")
	awaitFile(t, trapped)
	session := holder("job/.lock")
	late := ended{"Shutdown triggered or timeout during lock acquisition\n", 1}
	require.Equal(t, late, <-run("-try=300ms", "job", "true"))
	p.Must(http.MethodPut, "/v1/session/destroy/"+session, nil)
	require.Equal(t, ended{"stopped\nLock release failed: Lock not held\n", 1}, <-first)

	// Each ends only when the other runs, too.
	one := run("-n=2", "jobs", fmt.Sprintf("touch %[1]s/a; until test -e %[1]s/b; do sleep 0.05; done", p.Dir))
	other := run("-n=2", "jobs", fmt.Sprintf("touch %[1]s/b; until test -e %[1]s/a; do sleep 0.05; done", p.Dir))
	require.Equal(t, []ended{{}, {}}, []ended{<-one, <-other})
	killed := exec.Command(testcluster.Program(t), "lock", "killed", fmt.Sprintf("sleep 1000 & echo $! >%s/pid; wait",
		p.Dir))
	killed.Env = append(os.Environ(), fmt.Sprintf("CONSUL_HTTP_ADDR=%s:%d", p.Host, p.HTTP))
	require.NoError(t, killed.Start())
	session = holder("killed/.lock")
	var child string
	testcluster.Eventually(t, "the command to run", func() string {
		text, err := os.ReadFile(filepath.Join(p.Dir, "pid"))
		if child = strings.TrimSpace(string(text)); err != nil || child == "" {
			return "no process ID yet"
		}
		return ""
	})
	require.NoError(t, killed.Process.Kill())
	_ = killed.Wait() // says that it was killed
	testcluster.Eventually(t, "the end of what the command started", func() string {
		if stat, err := os.ReadFile("/proc/" + child + "/stat"); err == nil && !strings.Contains(string(stat), ") Z ") {
			return string(stat)
		}
		return ""
	})
	p.Must(http.MethodPut, "/v1/session/destroy/"+session, nil)

	testcluster.Eventually(t, "no sessions", func() string {
		if left := p.Must(http.MethodGet, "/v1/session/list", nil); string(left) != "[]" {
			return string(left)
		}
		return ""
	})
}
