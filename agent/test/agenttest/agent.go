package agenttest

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/internal/logging"
	"concord/agent/test/memnet"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft"
	"concord/raft/rafttest"
	"concord/spec"
	"concord/store"
	"concord/store/raftlog"
	"concord/transport/network"
)

// Agent is a host with an agent, which may be stopped and started again. Changes of Name, IP, DataDir and Config count
// from the next start, and those of Config also from the next reload.
type Agent struct {
	Name    string
	Host    *memnet.Host
	IP      netip.Addr // bind_addr
	DataDir string
	// Config has pieces of HCL, as for the flag -hcl. Later ones win, and all else has the shipped defaults,
	// except that allow_unauthenticated_servers is set.
	Config []string
	// Flags are further arguments, for what no file can say: -dev.
	Flags []string
	// State is the store of an agent with -dev; nil: a new one.
	State store.Store
	// LogSizes are those of a server's log files; zero: the shipped ones.
	LogSizes raftlog.Sizes
	// Level lets the agent take part in an upgrade from its next start (package catalog/level); 0: it takes part in
	// none. level.Newest-1 stands for the former release, and level.Newest for this release.
	Level uint8
	// Release is the name that the agent claims in gossip from its next start. It then refuses no older agent.
	Release string
	// BeforeRequest sees each request that the agent is about to make of the servers; nil: nothing does.
	BeforeRequest func(*wire.Request)
	// Token is sent with all requests and commands.
	Token string
	// HTTP makes requests from the agent's host.
	HTTP *http.Client

	w      *World
	who    string             // in the log
	pauses chan chan struct{} // The event loop waits until a channel from here is closed.

	disk, machine brake
	volume        volume

	mu      sync.Mutex
	process *daemon.Agent // nil: it was never started
	stop    func()
	ended   chan struct{}
}

// NewAgent adds a host with an agent that is not started yet.
func (w *World) NewAgent(name string, hcl ...string) *Agent {
	a := &Agent{w: w, Name: name, IP: w.NewIP(), Config: hcl, pauses: make(chan chan struct{})}
	a.Host, a.who = w.Net.Host(a.IP), fmt.Sprintf("%s/%s", name, a.IP)
	a.DataDir = filepath.Join(w.dir, a.IP.String())
	a.HTTP = &http.Client{Transport: withToken{a, &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 8,
		IdleConnTimeout: time.Minute, DialContext: network.Dialer{Network: a.Host}.DialContext}}}
	w.agents = append(w.agents, a)
	return a
}

func (a *Agent) load() (config.Runtime, error) {
	args := []string{"-node", a.Name, "-bind", a.IP.String(), "-data-dir", a.DataDir,
		"-hcl", "allow_unauthenticated_servers = true"} // the network in memory has only the test's hosts
	for _, piece := range a.Config {
		args = append(args, "-hcl", piece)
	}
	rt, _, err := config.Load(append(args, a.Flags...))
	rt.Agent.Network, rt.Agent.State, rt.Agent.BeforeRequest = a.Host, a.State, a.BeforeRequest
	rt.Agent.Delays.Sync, rt.Agent.Delays.Apply = a.disk.wait, a.machine.wait
	rt.Agent.Volume.FS, rt.Agent.Volume.LogSizes = volumeFS{vfs.Default, &a.volume}, a.LogSizes
	rt.Agent.Volume.MaxReserve = 2 << 20 // the data directories are in memory
	n := &rt.Agent.Node
	if a.Level != 0 {
		n.Level, n.OldestLevel = a.Level, level.Newest-1
	}
	if a.Level == level.Newest-1 {
		n.Build = "1.22.0+" + level.Name(a.Level) + ":"
	}
	if a.Release != "" {
		n.Build, n.OldestLevel = "1.22.0+"+a.Release+":", level.Oldest
	}
	rt.Agent.Log = logging.New(rt.Log.Level, rt.Log.JSON, logWriter{&a.w.log, a.who})
	return rt, err
}

// Start starts the agent. It does not wait for a cluster.
func (a *Agent) Start() *Agent {
	a.w.Helper()
	require.NoError(a.w, a.TryStart(), a.Name)
	return a
}

// entryTimeout bounds how long a new agent waits to be let into a closed cluster.
const entryTimeout = 10 * time.Minute

// TryStart is Start for an agent that may refuse to.
func (a *Agent) TryStart() error {
	if a.Running() {
		return fmt.Errorf("%s is running already", a.Name)
	}
	a.noteRebuild()
	rt, err := a.load()
	if err == nil && (rt.Introduce || rt.JoinSecret != nil) {
		ctx, cancel := context.WithTimeout(context.Background(), entryTimeout)
		defer cancel()
		if err = rt.Enter(ctx, rt.Agent.Log); err == nil {
			rt, err = a.load()
		}
	}
	if err != nil {
		return err
	}
	files := rt.Watcher()
	rt.Agent.Reload = func() (daemon.Reloaded, error) {
		again, err := a.load()
		if err != nil {
			return daemon.Reloaded{}, err
		}
		return files.Reloaded(again)
	}
	p, err := daemon.Start(a.judged(rt.Agent))
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.process, a.stop, a.ended = p, stop, ended
	go func() {
		defer close(ended)
		for p != nil {
			reloadOnChange(files, p, rt.Agent.Log)
			p = a.runUntil(ctx, p, rt.Agent.Log)
		}
	}()
	return nil
}

// reloadOnChange serves auto_reload_config until the agent ends, as the program does.
func reloadOnChange(files *config.Watcher, p *daemon.Agent, log hclog.Logger) {
	go files.Run(p, func() {
		if err := p.Reload(context.Background()); err != nil {
			log.Error("agent: failed to reload", "error", err)
		}
	})
}

// runUntil closes an agent when it has ended or is stopped. Like the program, it starts another if the agent asks for that.
func (a *Agent) runUntil(stopped context.Context, p *daemon.Agent, log hclog.Logger) (next *daemon.Agent) {
	select {
	case <-p.Done():
	case <-stopped.Done():
	}
	a.disk.release()
	a.machine.release()
	if err := p.Close(); err != nil {
		log.Error("agent: failed to close", "error", err)
		return nil
	}
	if !p.Reopens() || stopped.Err() != nil {
		return nil
	}
	next, err := daemon.Start(a.judged(p.Successor()))
	if err != nil {
		log.Error("agent: failed to start again", "error", err)
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.process = next
	return next
}

// judged has each step of a server's Raft checked against the specification. Each start has a new judge, because tests
// change data directories behind the agent's back.
func (a *Agent) judged(c daemon.Config) daemon.Config {
	judge, who := rafttest.NewJudge(""), a.who
	judge.Violated = func(v *spec.Violation) { a.w.Errorf("%s: %v", who, v) }
	c.Node.Raft.Observe = func(o raft.Observation) {
		judge.Observe(o)
		select {
		case resumed := <-a.pauses:
			<-resumed
		default:
		}
	}
	return c
}

// Pause stops the event loop of a running server after its next step of Raft. As after SIGSTOP, its host still takes
// packets, and the server finds them when it resumes. It must resume before it can stop.
func (a *Agent) Pause() (resume func()) {
	resumed := make(chan struct{})
	a.pauses <- resumed
	return func() { close(resumed) }
}

// Running tells whether the agent was started, and has neither been stopped nor ended by itself.
func (a *Agent) Running() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case <-a.ended:
		return false
	default:
		return a.process != nil
	}
}

// Process is the agent of the last start, for its ID or exit code.
func (a *Agent) Process() *daemon.Agent {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.process
}

// Stop ends the agent without leaving the cluster. Its peers see their connections close.
func (a *Agent) Stop() {
	a.mu.Lock()
	stop, ended := a.stop, a.ended
	a.mu.Unlock()
	if stop != nil {
		stop()
		<-ended
		// After a restart, the client could still pick a connection to this run, and it repeats no PUT that fails there.
		a.HTTP.CloseIdleConnections()
	}
}

// Crash ends the agent without a packet, as a reboot does, so its peers keep half-open connections. New ones are
// refused, unless the test cuts the host off. The disk loses nothing.
func (a *Agent) Crash() {
	defer a.w.Net.Cut(a.Host, nil)()
	a.Stop()
	a.Host.ForgetConnections()
}

// Restart stops the agent if it runs, and starts it.
func (a *Agent) Restart() {
	a.w.Helper()
	a.Stop()
	a.Start()
}

// Move gives the host another address, which may have been another host's. The agent binds to it at its next start.
func (a *Agent) Move(to netip.Addr) {
	a.IP = to
	a.Host.SetAddrs(to)
}

// Log is what the agent has logged, in all its runs.
func (a *Agent) Log() string { return a.w.log.of(a.who) }
