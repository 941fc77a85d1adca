//go:build system

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/examples/internal/exampletest"
	lin "concord/linearizability"
)

func TestMain(m *testing.M) { exampletest.Main(m, main) }

// process is one server.
type process struct {
	t               *testing.T
	dir, raft, http string
	program         string // empty: that of the present release
	cmd             *exec.Cmd
}

func newProcess(t *testing.T) *process {
	p := &process{t: t, dir: t.TempDir(), raft: exampletest.Address(t), http: exampletest.Address(t)}
	t.Cleanup(p.kill)
	return p
}

func (p *process) command(ctx context.Context, args ...string) *exec.Cmd {
	args = append([]string{"-dir", p.dir, "-raft", p.raft, "-http", p.http}, args...)
	if p.program != "" {
		return exec.CommandContext(ctx, p.program, args...)
	}
	return exampletest.Command(ctx, args...)
}

func (p *process) start(args ...string) {
	p.cmd = p.command(p.t.Context(), args...)
	p.cmd.Stderr = p.t.Output()
	require.NoError(p.t, p.cmd.Start())
}

func (p *process) kill() {
	if p.cmd != nil {
		p.cmd.Process.Kill()
		p.cmd.Wait()
		p.cmd = nil
	}
}

// do returns the status 0 if there was no answer.
func (p *process) do(method, key, value string) (status int, body string) {
	req, _ := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.http+"/"+key, strings.NewReader(value))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	all, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, ""
	}
	return resp.StatusCode, string(all)
}

func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	require.Eventually(t, f, time.Minute, 10*time.Millisecond, what)
}

// answer asks the servers in turn, until one gives a certain answer.
func answer(t *testing.T, all []*process, method, key, value string) (by *process, status int, body string) {
	t.Helper()
	turn := 0
	eventually(t, method+" "+key, func() bool {
		turn++
		by = all[turn%len(all)]
		status, body = by.do(method, key, value)
		return status != 0 && status < http.StatusInternalServerError
	})
	return by, status, body
}

// use writes and reads one key at all servers, and records that.
func use(ctx context.Context, all []*process, client int, began time.Time, history *lin.History, writes *atomic.Int64) {
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		op := lin.Op{Client: client, Kind: lin.Get, Key: "x", Outcome: lin.Unknown, Call: time.Since(began)}
		method := http.MethodGet
		if i%2 == 0 {
			method, op.Kind, op.Value = http.MethodPut, lin.Put, fmt.Sprint(client, ".", i)
		}
		status, body := all[(client+i)%len(all)].do(method, "kv/"+op.Key, op.Value)
		op.Return = time.Since(began)
		switch status {
		case http.StatusOK, http.StatusNotFound:
			op.Outcome = lin.Done
			if op.Kind == lin.Put {
				writes.Add(1)
			} else if status == http.StatusOK {
				op.Got = map[string]string{op.Key: body}
			}
		case http.StatusServiceUnavailable:
			op.Outcome = lin.Failed
		}
		history.Add(op)
		if op.Kind == lin.Get { // a read follows its write at once, when the followers may not have it yet
			<-pace.C
		}
	}
}

func TestLinearizableThroughKills(t *testing.T) {
	t.Parallel()
	all := []*process{newProcess(t), newProcess(t), newProcess(t)}
	for _, p := range all {
		p.start(all[0].raft, all[1].raft, all[2].raft)
	}
	answer(t, all, http.MethodPut, "kv/a%20key", "a value")
	leader := all[0]
	answer(t, all, http.MethodPut, "leader/"+leader.raft, "")

	var history lin.History
	var writes atomic.Int64
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	began := time.Now()
	for client := range 3 {
		clients.Go(func() { use(ctx, all, client, began, &history, &writes) })
	}
	goesOn := func(when string) {
		before := writes.Load()
		eventually(t, "writes "+when, func() bool { return writes.Load() >= before+30 })
	}
	goesOn("at first")
	leader.kill()
	goesOn("without the leader")
	leader.start()
	goesOn("with it again")
	for _, p := range all {
		p.kill()
	}
	for _, p := range all {
		p.start()
	}
	goesOn("after all were killed")
	stop()
	clients.Wait()
	require.NoError(t, lin.BlackBox(history.Ops(), 100, time.Minute))

	for _, p := range all {
		_, _, value := answer(t, []*process{p}, http.MethodGet, "kv/a%20key", "")
		require.Equal(t, "a value", value)
	}
	answer(t, all, http.MethodDelete, "kv/a%20key", "")
	_, status, _ := answer(t, all, http.MethodGet, "kv/a%20key", "")
	require.Equal(t, http.StatusNotFound, status)

	answer(t, all, http.MethodPut, "kv/empty", "")
	_, status, _ = answer(t, all, http.MethodGet, "kv/empty", "")
	require.Equal(t, http.StatusOK, status)
}

func TestServerIsReplaced(t *testing.T) {
	t.Parallel()
	first, second := newProcess(t), newProcess(t)
	first.start(first.raft)
	second.start()
	answer(t, []*process{first}, http.MethodPut, "kv/x", "1")
	answer(t, []*process{first}, http.MethodPut, "servers/"+second.raft, "")
	answer(t, []*process{second}, http.MethodDelete, "servers/"+first.raft, "")
	require.Error(t, first.cmd.Wait(), "a removed server ends")
	_, _, value := answer(t, []*process{second}, http.MethodGet, "kv/x", "")
	require.Equal(t, "1", value)
}
