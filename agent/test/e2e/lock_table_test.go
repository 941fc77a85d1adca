//go:build system && linux

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// An outcome is the exit code of a `lock` whose command has not finished, or one of these.
const (
	lockFinishes = -1 // the command runs to its end, and the exit code is 0
	lockVanishes = -2 // the shell does not report the exit code
)

// lockEvent is a row of the table.
type lockEvent struct {
	name           string
	typed          string // starts the job in a terminal; empty: there is none, as under systemd
	flags, also    string // of `lock`, and a further line of the command
	steps          []lockStep
	waiter, holder int  // are the outcomes
	abrupt         bool // frees the lock before its holder can know, or ends a successor too, so there is none
	// outage gives the row its own agents, and returns what happens to them.
	outage func(t *testing.T) (agent *testcluster.Agent, cause func([]*lockJob))
}

type lockStep = func(*lockJob)

func lockEvents() []lockEvent {
	const plain, script, pipeline = "sh job", "bash -c 'sh job; exit $?'", "sh job | cat"
	const prompt = "stty -echo </dev/tty; echo 1 >asked; head -n1 </dev/tty >answer"
	const cleanup = ". ./tidy"
	const wrapped = "flock wrapper sh tidy"
	const nested = `"$LOCK" lock "inner$PWD" ". ./tidy"`
	const likeSu = `setsid -w sh -c "echo 1 >ready; flock -s gate true"`
	do := func(steps ...lockStep) []lockStep { return steps }
	press := func(keys string) lockStep { return func(j *lockJob) { j.press(keys) } }
	send := func(s syscall.Signal) lockStep {
		return func(j *lockJob) { require.NoError(j.t, syscall.Kill(j.number("lock.pid"), s)) }
	}
	holding := func(step lockStep) lockStep {
		return func(j *lockJob) {
			if j.holds {
				step(j)
			}
		}
	}
	written := func(name string) lockStep { return holding(func(j *lockJob) { j.number(name) }) }
	state := func(states string) lockStep {
		return func(j *lockJob) {
			if j.awaitState(j.number("lock.pid"), states); j.holds {
				j.awaitState(j.number("work.pid"), states)
			}
		}
	}
	stopped, resumed, ctrlC, ctrlZ, fg := state("T"), state("SR"), press("\x03"), press("\x1a"), press("fg\n")
	expired := func(j *lockJob) { j.await("the expiry", func() bool { return j.session() == "" }) }
	gone := func(j *lockJob) { require.True(j.t, j.idle(), "the command could be resumed: %v", j) }
	destroy := func(j *lockJob) { j.agent.Must(http.MethodPut, "/v1/session/destroy/"+j.session(), nil) }
	remove := holding(func(j *lockJob) { j.agent.Must(http.MethodDelete, j.key(".lock"), nil) })
	answer := holding(func(j *lockJob) { j.number("asked"); j.press("42\n"); require.Equal(j.t, 42, j.number("answer")) })
	killShell := holding(func(j *lockJob) { require.NoError(j.t, syscall.Kill(j.number("work.pid"), syscall.SIGKILL)) })
	shellExited := holding(func(j *lockJob) { j.awaitState(j.number("work.pid"), "Z") })
	noticedLoss := holding(func(j *lockJob) {
		j.awaitState(j.number("lock.pid"), "Z")
		require.Contains(j.t, j.read("out"), "Lock lost, killing child")
	})
	// After tellShell, the first process exits, and lock gets its signal only then.
	const lateSignal = `trap "(while kill -0 $$; do sleep 0.01; done; kill -HUP $PPID) & exit 1" USR1; echo 1 >ready`
	tellShell := holding(func(j *lockJob) { require.NoError(j.t, syscall.Kill(j.number("work.pid"), syscall.SIGUSR1)) })
	hangUp := func(j *lockJob) { j.terminal.Close() }
	const ok = lockFinishes
	const anyCode = "-child-exit-code=false" // the shell decides whether a signal or a trap ends the command
	return []lockEvent{                      // the slow ones first
		{name: "SIGKILL", steps: do(send(syscall.SIGKILL)), waiter: 137, holder: 137},
		{name: "SIGKILL in a terminal", typed: plain, steps: do(send(syscall.SIGKILL)), waiter: 137, holder: 137},
		{name: "SIGQUIT", steps: do(send(syscall.SIGQUIT)), waiter: 2, holder: 2},
		{name: "Ctrl-Backslash", typed: plain, steps: do(press("\x1c")), waiter: 2, holder: 2},
		{name: "Ctrl-Z past the TTL", typed: plain, steps: do(ctrlZ, stopped, expired, gone, fg), waiter: 1, holder: 1},
		{name: "SIGSTOP past the TTL", steps: do(send(syscall.SIGSTOP), stopped, expired, gone, send(syscall.SIGCONT)), waiter: 1, holder: 1},
		{name: "stalled agent", flags: "-monitor-retry=100", outage: stalledAgent, waiter: ok, holder: 1},
		{name: "lost agent", outage: lostAgent, abrupt: true, waiter: 1, holder: 1},
		{name: "failover", outage: lostLeader, waiter: ok, holder: ok},
		{name: "SIGTERM is ignored", also: `trap "" TERM; echo 1 >deaf; flock -s gate true`, flags: "-child-exit-code",
			steps: do(written("deaf"), send(syscall.SIGTERM)), waiter: 1, holder: 2},
		{name: "SIGINT in a terminal", flags: anyCode, typed: plain, steps: do(send(syscall.SIGINT)), waiter: 1},
		{name: "child in its own session", flags: anyCode, also: likeSu, steps: do(written("ready"), send(syscall.SIGTERM)), waiter: 1},
		{name: "SIGTERM", steps: do(send(syscall.SIGTERM)), waiter: 1, holder: 143},
		{name: "nested lock", flags: anyCode, also: nested, steps: do(written("ready"), send(syscall.SIGTERM), written("cleaned")), waiter: 1},
		{name: "SIGINT", steps: do(send(syscall.SIGINT)), waiter: 1, holder: 143},
		{name: "SIGHUP", steps: do(send(syscall.SIGHUP)), waiter: 1, holder: 143},
		{name: "SIGHUP under nohup", typed: "nohup sh job", steps: do(send(syscall.SIGHUP)), waiter: ok, holder: ok},
		{name: "harmless signals", steps: do(send(syscall.SIGUSR1), send(syscall.SIGUSR2), send(syscall.SIGPIPE),
			send(syscall.SIGALRM), send(syscall.SIGWINCH), send(syscall.SIGCONT)), waiter: ok, holder: ok},
		{name: "SIGSTOP", steps: do(send(syscall.SIGSTOP), stopped, send(syscall.SIGCONT)), waiter: ok, holder: ok},
		{name: "SIGTSTP", typed: plain, steps: do(send(syscall.SIGTSTP), stopped, fg), waiter: ok, holder: ok},
		{name: "SIGTTIN", typed: plain, steps: do(send(syscall.SIGTTIN), stopped, fg), waiter: ok, holder: ok},
		{name: "Ctrl-Z and bg", typed: plain, steps: do(ctrlZ, stopped, press("bg; wait %1\n"), resumed), waiter: ok, holder: ok},
		{name: "Ctrl-Z in a script", typed: script, steps: do(ctrlZ, stopped, fg), waiter: ok, holder: ok},
		{name: "Ctrl-Z in a pipeline", typed: pipeline, steps: do(ctrlZ, stopped, fg), waiter: ok, holder: ok},
		{name: "Ctrl-C", flags: anyCode, typed: plain, steps: do(ctrlC), waiter: 1},
		{name: "Ctrl-C with a cleanup", flags: anyCode, typed: plain, also: cleanup, steps: do(written("ready"), ctrlC, written("cleaned")), waiter: 1},
		{name: "Ctrl-C with a child's cleanup", flags: anyCode, typed: plain, also: wrapped, steps: do(written("ready"), ctrlC, written("cleaned")), waiter: 1},
		{name: "Ctrl-C at a nested lock", flags: anyCode, typed: plain, also: `"$LOCK" lock "inner$PWD" ` + wrapped,
			steps: do(written("ready"), ctrlC, written("cleaned")), waiter: 1},
		{name: "Ctrl-C and a deleted key", typed: plain, also: "echo 1 >ready", steps: do(written("ready"), ctrlC, shellExited, remove, noticedLoss),
			abrupt: true, waiter: 1, holder: 1},
		{name: "Ctrl-C in a script", flags: anyCode, typed: script, steps: do(ctrlC), waiter: 1},
		{name: "closed terminal", typed: plain, steps: do(hangUp), waiter: lockVanishes, holder: lockVanishes},
		{name: "closed terminal with a cleanup", typed: plain, also: ". ./hangup", steps: do(written("ready"), hangUp, written("cleaned")),
			waiter: lockVanishes, holder: lockVanishes},
		{name: "signal that lock handles late", flags: anyCode, typed: plain, also: lateSignal, steps: do(written("ready"), tellShell), waiter: ok},
		{name: "prompt in a script", flags: anyCode, typed: script, also: prompt, steps: do(answer, ctrlC), waiter: 1},
		{name: "prompt in the background", flags: anyCode, typed: "sh job & wait $!; fg", also: prompt, steps: do(answer, send(syscall.SIGTERM)),
			waiter: lockVanishes},
		{name: "killed shell", flags: "-child-exit-code", steps: do(killShell), waiter: ok, holder: 2},
		{name: "destroyed session", flags: "-pass-stdin", steps: do(destroy), abrupt: true, waiter: 1, holder: 1},
		{name: "destroyed session in a pipeline", typed: pipeline, steps: do(destroy), abrupt: true, waiter: 1, holder: 1},
		{name: "deleted key in a script", typed: script, flags: "-pass-stdin", steps: do(remove), abrupt: true, waiter: ok, holder: 1},
	}
}

func startLockServer(t *testing.T, strict bool) *testcluster.Agent {
	p := testcluster.NewAgent(t, "dev", map[string]any{"server": true, "bootstrap_expect": 1, "session_ttl_strict": strict,
		"log_level": "warn"})
	p.Start()
	p.WaitFor(t, "it can have sessions", serfHealthOf(p), 1)
	return p
}

// stalledAgent does not respond until the holders have given up. All sessions stay valid.
func stalledAgent(t *testing.T) (*testcluster.Agent, func([]*lockJob)) {
	p := startLockServer(t, false)
	return p, func(jobs []*lockJob) {
		require.NoError(t, p.Freeze())
		for _, j := range jobs {
			j.await("the end of the command", j.idle)
		}
		require.NoError(t, p.Resume())
	}
}

func lostAgent(t *testing.T) (*testcluster.Agent, func([]*lockJob)) {
	p := startLockServer(t, false)
	return p, func([]*lockJob) { p.Kill() }
}

func lostLeader(t *testing.T) (*testcluster.Agent, func([]*lockJob)) {
	c := testcluster.StartCluster(t)
	c.Client.WaitFor(t, "it can have sessions", serfHealthOf(c.Client), 1)
	return c.Client, func(jobs []*lockJob) {
		jobs[0].await("three voters", func() bool {
			s := c.Client.RaftServers()
			return len(s) == 3 && s[0].Voter && s[1].Voter && s[2].Voter
		})
		leader, _ := c.Leader(c.Servers...)
		leader.Kill()
		c.Client.Must(http.MethodPut, "/v1/kv/elected", nil)
	}
}

// TestLockTable runs each event against a lock and a semaphore, each while it waits and while it holds.
func TestLockTable(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash", "flock", "setsid", "timeout")
	shared := startLockServer(t, true) // the strict TTL leaves a holder the least time
	// The rows mostly wait, so more of them run at once than t.Parallel would allow.
	var wg sync.WaitGroup
	slots := make(chan struct{}, 9)
	for _, e := range lockEvents() {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			t.Run(e.name, func(t *testing.T) { e.run(t, shared) })
		})
	}
	wg.Wait()
}

func (e *lockEvent) run(t *testing.T, agent *testcluster.Agent) {
	cause := func([]*lockJob) {}
	if e.outage != nil {
		agent, cause = e.outage(t)
	}
	jobs := []*lockJob{{}, {semaphore: true}, {holds: true}, {semaphore: true, holds: true}}
	for _, j := range jobs {
		j.t, j.agent = t, agent
		if j.start(e); j.holds && !e.abrupt {
			j.startSuccessor()
		}
	}
	cause(jobs)
	for _, step := range e.steps {
		for _, j := range jobs {
			step(j)
		}
	}
	for _, j := range jobs {
		e.check(j)
	}
}

func (e *lockEvent) check(j *lockJob) {
	t, want := j.t, e.holder
	if !j.holds {
		want = e.waiter
		require.Empty(t, j.read("work.pid"), "the command has run without the lock: %v", j)
	}
	switch want {
	case lockFinishes:
		if !j.holds {
			j.agent.Must(http.MethodPut, "/v1/session/destroy/"+j.rival, nil)
		}
		require.NoError(t, j.gate.Close())
		require.Zero(t, j.exitCode(), "%v", j)
		require.FileExists(t, filepath.Join(j.dir, "finished"), "%v", j)
	case lockVanishes:
		j.awaitState(j.number("lock.pid"), "Z")
	default:
		require.Equal(t, want, j.exitCode(), "%v", j)
		require.Equal(t, j.holds, j.read("work.pid") != "", "%v", j)
	}
	j.await("the end of all processes", j.idle)
	if j.successor != nil {
		require.NoError(t, j.successor.Wait(), "the next holder has met the command: %v", j)
	}
}

// The shortest -try gets a free lock, leaves it free, and gives up at a held one or at a stalled agent.
func TestLockTriesOnce(t *testing.T) {
	t.Parallel()
	p := startLockServer(t, false)
	for _, j := range []*lockJob{{prefix: "one"}, {prefix: "two", semaphore: true}} {
		try := func(want string, wantCode int) {
			out, code := p.Run("lock", "-try=1ns", fmt.Sprint("-n=", j.limit()), j.prefix, "echo ran")
			require.Equal(t, want, out)
			require.Equal(t, wantCode, code)
		}
		try("ran\n", 0)
		try("ran\n", 0)
		j.agent = p
		j.occupy()
		try("Shutdown triggered or timeout during lock acquisition\n", 1)
	}
	require.NoError(t, p.Freeze())
	out, code := p.Run("lock", "-try=1ns", "job", "true")
	require.Contains(t, out, "the agent did not respond in time")
	require.Equal(t, 1, code)
}
