//go:build system

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/examples/internal/exampletest"
	"concord/replica"
)

func TestMain(m *testing.M) { exampletest.Main(m, main) }

// process is one server.
type process struct {
	t               *testing.T
	dir, raft, http string
	cmd             *exec.Cmd
}

func newProcess(t *testing.T) *process {
	p := &process{t: t, dir: t.TempDir(), raft: exampletest.Address(t), http: exampletest.Address(t)}
	t.Cleanup(p.kill)
	return p
}

func (p *process) command(args ...string) *exec.Cmd {
	return exampletest.Command(p.t.Context(), append([]string{"-dir", p.dir, "-raft", p.raft, "-http", p.http}, args...)...)
}

// operate runs a command of the operator.
func (p *process) operate(args ...string) {
	p.t.Helper()
	out, err := p.command(args...).CombinedOutput()
	require.NoError(p.t, err, "%s", out)
}

func (p *process) refuses(why string, args ...string) {
	p.t.Helper()
	out, err := p.command(args...).CombinedOutput()
	require.Error(p.t, err)
	require.Contains(p.t, string(out), why)
}

func (p *process) serve(lease string, peers []*process) {
	p.cmd = p.command("-lease", lease, "-peers", strings.Join(addresses(peers), ","), "serve")
	p.cmd.Stderr = p.t.Output()
	require.NoError(p.t, p.cmd.Start())
	p.await("it listens", func(replica.Status) bool { return true })
}

func (p *process) kill() {
	if p.cmd != nil {
		p.cmd.Process.Kill()
		p.cmd.Wait()
		p.cmd = nil
	}
}

// client keeps no connection, because that could be one to a server that was killed.
var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// do returns the status 0 if there was no response.
func (p *process) do(method, path, body string) (status int, response string) {
	req, _ := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.http+path, strings.NewReader(body))
	resp, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	all, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(all)
}

func (p *process) want(want int, method, path, body string) string {
	p.t.Helper()
	status, response := p.do(method, path, body)
	require.Equal(p.t, want, status, "%s %s: %s", method, path, response)
	return response
}

func (p *process) await(what string, f func(replica.Status) bool) (st replica.Status) {
	p.t.Helper()
	require.Eventually(p.t, func() bool {
		_, response := p.do(http.MethodGet, "/status", "")
		st = replica.Status{}
		return json.Unmarshal([]byte(response), &st) == nil && f(st)
	}, time.Minute, 10*time.Millisecond, what)
	return st
}

func addresses(all []*process) (list []string) {
	for _, p := range all {
		list = append(list, p.raft)
	}
	return list
}

// awaitVoters waits until the servers are among three voters and one of them leads, and returns that one.
func awaitVoters(all []*process) *process {
	var st replica.Status
	for _, p := range all {
		st = p.await("all are voters", func(st replica.Status) bool {
			isMissing := func(p *process) bool { return !slices.Contains(st.Voters, p.raft) }
			return slices.Contains(addresses(all), st.Leader) && len(st.Voters) == 3 && !slices.ContainsFunc(all, isMissing)
		})
	}
	return all[slices.IndexFunc(all, func(p *process) bool { return p.raft == st.Leader })]
}

// grow starts a server whose folder has a cluster, and lets two with empty folders join. Their leases do not expire.
func grow(first *process) []*process {
	all := []*process{first, newProcess(first.t), newProcess(first.t)}
	restart(all, "1h")
	return all
}

func restart(all []*process, lease string) {
	for _, p := range all {
		p.kill()
	}
	for _, p := range all {
		p.serve(lease, all)
	}
	awaitVoters(all)
}

func newCluster(t *testing.T) []*process {
	first := newProcess(t)
	first.operate("form")
	return grow(first)
}

// putJobs adds the jobs from one number to another, which must be the next ones.
func (p *process) putJobs(first, last int) {
	p.t.Helper()
	for n := first; n <= last; n++ {
		require.Equal(p.t, fmt.Sprint(n), p.want(http.StatusOK, http.MethodPost, "/jobs", fmt.Sprint("job ", n)))
	}
}

// requireJobs demands that all servers have exactly the jobs up to a number.
func requireJobs(all []*process, last int) {
	for _, p := range all {
		for n := 1; n <= last; n++ {
			require.Equal(p.t, fmt.Sprint(n, " job ", n), p.want(http.StatusOK, http.MethodGet, fmt.Sprint("/jobs/", n), ""))
		}
		p.want(http.StatusConflict, http.MethodGet, fmt.Sprint("/jobs/", last+1), "")
	}
}

// requireRestored demands the jobs up to a number, and that the next one gets a number that no lost job had.
func requireRestored(all []*process, last int) {
	next := fmt.Sprint(1_000_000_000_001 + uint64(last))
	require.Equal(all[2].t, next, all[2].want(http.StatusOK, http.MethodPost, "/jobs", "new"))
	for _, p := range all {
		require.Equal(p.t, next+" new", p.want(http.StatusOK, http.MethodGet, "/jobs/"+next, ""))
	}
	requireJobs(all, last)
}

func TestLeaseOutlivesItsLeaderAndExpiresOnce(t *testing.T) {
	t.Parallel()
	all := newCluster(t)
	leader := awaitVoters(all)
	leader.putJobs(1, 2)
	require.Equal(t, "3 1 job 1", leader.want(http.StatusOK, http.MethodPost, "/leases", ""))
	require.Equal(t, "4 2 job 2", leader.want(http.StatusOK, http.MethodPost, "/leases", ""))
	leader.kill()
	others := slices.DeleteFunc(slices.Clone(all), func(p *process) bool { return p == leader })
	others[0].want(http.StatusOK, http.MethodDelete, "/leases/3", "")

	restart(others, "20ms")
	for _, p := range others {
		p.await("the sixth command expires the lease", func(st replica.Status) bool { return st.Commands >= 6 })
	}
	restart(all, "20ms") // another leader finds nothing to expire
	leader.want(http.StatusConflict, http.MethodDelete, "/leases/4", "")
	restart(all, "1h")
	require.Equal(t, "8 2 job 2", leader.want(http.StatusOK, http.MethodPost, "/leases", ""))
	leader.want(http.StatusConflict, http.MethodPost, "/leases", "")
	leader.want(http.StatusOK, http.MethodDelete, "/leases/8", "")
	leader.want(http.StatusConflict, http.MethodGet, "/jobs/2", "")
}

func TestBackupFormsANewCluster(t *testing.T) {
	t.Parallel()
	old := newCluster(t)
	old[0].putJobs(1, 5)
	backup, file := old[1].want(http.StatusOK, http.MethodGet, "/backup", ""), filepath.Join(t.TempDir(), "backup")
	old[0].putJobs(6, 7)

	first := newProcess(t)
	require.NoError(t, os.WriteFile(file, []byte(backup[:len(backup)/2]), 0o600))
	first.refuses("the backup is damaged", "form", file)
	first.refuses("repeat it", "serve")
	require.NoError(t, os.WriteFile(file, []byte(backup), 0o600))
	first.operate("form", file)
	first.refuses("it has a cluster's data", "form")
	all := grow(first)
	requireRestored(all, 5)
	requireJobs(old, 7)
}

func TestRecoveryFromOneFolderAtANewAddress(t *testing.T) {
	t.Parallel()
	old := newCluster(t)
	old[2].putJobs(1, 5)
	for _, p := range old {
		p.kill()
	}
	survivor := newProcess(t)
	survivor.dir = old[2].dir
	survivor.operate("recover")
	all := grow(survivor)
	requireRestored(all, 5)
}

func TestServerMoves(t *testing.T) {
	t.Parallel()
	all := newCluster(t)
	moved := all[0]
	moved.putJobs(1, 3)
	id := moved.await("its ID", func(replica.Status) bool { return true }).Raft.ID
	moved.kill()
	moved.raft = exampletest.Address(t)
	moved.refuses("call Move", "serve")
	moved.operate("move")
	moved.serve("1h", nil)
	awaitVoters(all)
	all[1].kill() // the quorum now needs the server that has moved
	moved.putJobs(4, 5)
	requireJobs([]*process{moved, all[2]}, 5)
	require.Equal(t, id, moved.await("its ID", func(replica.Status) bool { return true }).Raft.ID)
}

func TestBadInputIsRefused(t *testing.T) {
	t.Parallel()
	p := newProcess(t)
	for _, args := range [][]string{{}, {"start"}, {"recover", "now"}, {"form", "a", "b"}, {"-cluster", "", "serve"},
		{"-lease", "0", "serve"}} {
		p.refuses("usage:", args...)
	}
	p.refuses("no such file", "form", filepath.Join(t.TempDir(), "missing"))
	p.operate("form")
	p.refuses("correct the name or the folder", "-cluster", "other", "serve")
	p.serve("1h", nil)
	p.want(http.StatusConflict, http.MethodPost, "/jobs", "")
	p.want(http.StatusBadRequest, http.MethodPost, "/jobs", strings.Repeat("x", maxPayload+1))
	p.want(http.StatusOK, http.MethodPost, "/jobs", strings.Repeat("x", maxPayload))
	p.want(http.StatusConflict, http.MethodGet, "/jobs/x", "")
	p.want(http.StatusConflict, http.MethodDelete, "/leases/x", "")
}
