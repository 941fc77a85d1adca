package program

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"

	"concord/agent/cli"
	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/internal/logging"
	"concord/agent/node"
	"concord/internal/version"
	"concord/store"
)

// agentCommand runs an agent until it is told to end.
type agentCommand struct{ ui cli.UI }

func (c *agentCommand) Synopsis() string { return "Runs a Concord agent" }

func (c *agentCommand) Help() string {
	return named(`Usage: PROGRAM agent [options]

  Runs an agent until it is interrupted: a server, or a client agent that forwards requests to servers.

  An in-memory server, for development:

      $ PROGRAM agent -dev

  One of three servers that bootstrap a cluster once all have joined:

      $ PROGRAM agent -server -bootstrap-expect 3 -data-dir /var/lib/concord -retry-join 10.0.0.1

  A client agent with a configuration directory:

      $ PROGRAM agent -data-dir /var/lib/concord -config-dir /etc/concord.d -retry-join 10.0.0.1

Options:

`) + config.FlagHelp()
}

// named puts the program's own name into a help text.
func named(help string) string { return strings.ReplaceAll(help, "PROGRAM", version.Program()) }

func (c *agentCommand) Completes() (*flag.FlagSet, bool) { return config.Flags(), false }

// Run runs the agent. It returns 0 if the agent was told to end, and 1 if it could not start or go on.
func (c *agentCommand) Run(args []string) int {
	args, imageWarnings := withImageDirectories(args)
	rt, warnings, err := config.Load(args)
	if errors.Is(err, config.ErrHelp) {
		c.ui.Output(c.Help())
		return 0
	}
	con := newConsole(func(w io.Writer, lines int) {
		logging.New(hclog.Warn, rt.Log.JSON, w).Warn("agent: log lines were dropped, because the output was too slow or "+
			"full", "lines", lines)
	})
	defer con.close()
	if c.ui = con.ui; rt.Log.JSON {
		c.ui = con.entries()
	}
	for _, w := range warnings {
		c.ui.Warn("==> " + w)
	}
	if err != nil {
		for _, problem := range config.Each(err) {
			c.ui.Error("==> " + problem)
		}
		return 1
	}
	tune()
	log, err := openLog(rt, con)
	if err != nil {
		c.ui.Error("==> " + err.Error())
		return 1
	}
	for _, w := range imageWarnings {
		log.Warn("agent: " + w)
	}
	logOverrides(rt, log)
	logNested(rt, log, hclog.Info)
	// Catch signals before the agent starts, so that none is missed.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	if rt.JoinSecret != nil || rt.Introduce {
		if rt, err = c.enter(rt, args, signals, log, con); err != nil {
			c.ui.Error("==> " + err.Error())
			return 1
		}
	}
	files := rt.Watcher()
	rt.Agent.Log, rt.Agent.Reload = log, func() (daemon.Reloaded, error) { return readAgain(files, args, log) }
	for restarts := false; ; restarts = true {
		code, next := c.runOnce(rt, restarts, files, signals, con)
		if next == nil {
			return code
		}
		rt.Agent = *next
	}
}

// runOnce runs an agent until it ends. If that asks for another in its place, next is the configuration for it.
func (c *agentCommand) runOnce(rt config.Runtime, restarts bool, files *config.Watcher, signals chan os.Signal,
	con *console) (code int, next *daemon.Config) {
	cfg, log := rt.Agent, rt.Agent.Log
	p, err := daemon.Start(cfg)
	if restarts && store.IsFull(err) { // another program may have taken the space, and nobody would start this server again
		log.Error("agent: the disk is too full for the restart, so this server waits for space", "error", err)
		if !pausesToTheEnd(signals) {
			return 0, nil
		}
		return 1, &cfg
	}
	if err != nil {
		con.log.open()
		for _, line := range strings.Split(err.Error(), "\n") {
			c.ui.Error("==> " + line)
		}
		adviseOnFailure(rt, log, err)
		return 1, nil
	}
	publishAddress(&cfg, log)
	c.banner(cfg, p)
	con.log.open()
	go files.Run(p, func() { signals <- syscall.SIGHUP })
	code = serve(p, rt, signals, log)
	if code == reopen {
		if err = p.Close(); err != nil {
			log.Error("agent: failed to close", "error", err)
		}
		if err != nil && !store.IsFull(err) { // a full disk leaves the stores as a crash does
			return 1, nil
		}
		return 1, new(p.Successor())
	}
	if code != 0 {
		// After a failure, some part may wait for a disk that never answers. All acknowledged writes are on it.
		time.AfterFunc(closeTimeout, func() { os.Exit(code) })
		adviseOnFailure(rt, log, p.Err())
	}
	if err := p.Close(); err != nil {
		log.Error("agent: failed to close", "error", err)
		code = 1
	}
	log.Info("agent: Exit code", "code", code)
	return code, nil
}

// spacePause is the time between two attempts to restart on a full disk.
const spacePause = 2 * time.Second

// pausesToTheEnd waits for spacePause, and tells whether no signal has asked the process to end. It leaves a request for a
// reload to the next agent.
func pausesToTheEnd(signals chan os.Signal) bool {
	reloads := false
	for end := time.After(spacePause); ; {
		select {
		case s := <-signals:
			if reloads = s == syscall.SIGHUP; !reloads {
				return false
			}
		case <-end:
			if reloads {
				go func() { signals <- syscall.SIGHUP }()
			}
			return true
		}
	}
}

// openLog returns the log. It goes to standard output, and to the places in the configuration.
func openLog(rt config.Runtime, con *console) (hclog.Logger, error) {
	out := []io.Writer{con.log}
	if rt.Log.File.Path != "" {
		f, err := logging.OpenFile(rt.Log.File)
		if err != nil {
			return nil, err
		}
		out = append(out, con.also(f))
	}
	var away error
	if rt.Log.Syslog != "" {
		var s *logging.Syslog
		s, away = logging.NewSyslog(rt.Log.Syslog, "consul")
		out = append(out, con.also(s))
	}
	log := logging.New(rt.Log.Level, rt.Log.JSON, io.MultiWriter(out...))
	if away != nil {
		log.Warn("agent: syslog is not available yet", "error", away)
	}
	return log, nil
}

// tune sets what the runtime cannot know, unless the environment says otherwise. A goroutine that waits for the disk in
// a system call occupies a processor until the scheduler notices. With a few more processors than cores, the others go
// on meanwhile.
//
// A container with a quota gets fewer processors than there are cores. More would use up its time at once, and then the
// whole program stands still. The runtime also follows changes of the quota, unless it is told a number.
func tune() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) == runtime.NumCPU() {
		runtime.GOMAXPROCS(2 * runtime.NumCPU())
	}
	if os.Getenv("GOGC") == "" {
		paceCollector()
	}
}

func (c *agentCommand) banner(cfg daemon.Config, p *daemon.Agent) {
	n := &cfg.Node
	at := func(addrs []string) string {
		if len(addrs) == 0 {
			return "-1"
		}
		return fmt.Sprint(addrs)
	}
	c.ui.Output(fmt.Sprintf(`==> Starting Concord agent...
              Version: '%s'
              Node ID: '%s'
            Node name: '%s'
           Datacenter: '%s' (Segment: '<all>')
               Server: %v (Bootstrap: %v)
          Client Addr: (HTTP: %v, HTTPS: %v, gRPC: %v, gRPC-TLS: %v, DNS: %v)
         Cluster Addr: %s (Server: %d, LAN: %d, WAN: %d)
    Gossip Encryption: %v
          ACL Enabled: %v

==> Log data will now stream in, as it occurs:
`, strings.TrimSuffix(n.Build, ":"), p.ID(), n.Name, n.Datacenter, n.Server, n.Bootstrap, at(cfg.HTTPAddrs), at(cfg.HTTPSAddrs),
		at(cfg.GRPC.Addrs), at(cfg.GRPCTLS.Addrs), at(cfg.DNSAddrs), cfg.Advertise,
		cfg.ServerPort, cfg.SerfPort, cfg.SerfWANPort, p.Encrypted(), n.ACL.Enabled))
}

// reopen takes the place of an exit code if the process goes on with another agent.
const reopen = -1

// serve reports when the agent is ready. It waits for a signal, or for the end of the agent, and returns the exit code.
func serve(p *daemon.Agent, rt config.Runtime, signals chan os.Signal, log hclog.Logger) int {
	starting := readiness(p, rt.Agent.Node.Server, log)
	reload := func() error { return p.Reload(context.Background()) }
	for {
		select {
		case <-starting:
			starting = nil
			tellSystemd(systemd.SdNotifyReady + "\nSTATUS=")
		case <-p.Done():
			if p.Reopens() {
				return reopen
			}
			tellSystemd(systemd.SdNotifyStopping)
			return p.ExitCode()
		case s := <-signals:
			log.Info("agent: Caught", "signal", s.String())
			if s == syscall.SIGHUP {
				var err error
				if starting == nil {
					err = reloading(reload)
				} else {
					err = reload() // systemd would take the end of a reported reload for readiness
				}
				if err != nil && p.Reopens() { // the restart has interrupted the reload, so the next agent repeats it
					go func() { signals <- s }()
					return reopen
				}
				if err != nil {
					log.Error("agent: failed to reload", "error", err)
				}
				continue
			}
			tellSystemd(systemd.SdNotifyStopping)
			// SIGQUIT is for restarts: it never leaves.
			leave := s == os.Interrupt && !rt.SkipLeaveOnInterrupt || s == syscall.SIGTERM && rt.LeaveOnTerminate
			if !leave {
				log.Info("agent: Graceful shutdown disabled. Exiting")
				return 0
			}
			return leaveGracefully(p, signals, log)
		}
	}
}

// closeTimeout bounds the end of an agent that failed.
const closeTimeout = 5 * time.Second

// leaveTimeout bounds a graceful leave; a second signal ends it at once.
const leaveTimeout = 15 * time.Second

func leaveGracefully(p *daemon.Agent, signals <-chan os.Signal, log hclog.Logger) int {
	log.Info("agent: Gracefully shutting down agent...")
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	left := make(chan error, 1)
	go func() { left <- p.Leave(ctx) }()
	select {
	case err := <-left:
		if errors.Is(err, node.ErrVoteNeeded) { // a signal stops the agent in any case
			log.Error("agent: exiting as a voter: keep this server's data, and start it again", "reason", node.ErrVoteNeeded)
			return 0
		}
		if err != nil {
			log.Error("agent: failed to leave", "error", err)
			return 1
		}
		return 0
	case s := <-signals:
		log.Warn("agent: Second signal, exiting immediately", "signal", s.String())
		return 1
	}
}

// readAgain reads the configuration of a running agent again.
func readAgain(files *config.Watcher, args []string, log hclog.Logger) (daemon.Reloaded, error) {
	again, warnings, err := config.Load(args)
	if err != nil {
		return daemon.Reloaded{}, err
	}
	for _, w := range warnings {
		log.Warn("agent: " + w)
	}
	logOverrides(again, log)
	return files.Reloaded(again)
}
