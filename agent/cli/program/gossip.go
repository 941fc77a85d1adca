package program

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"concord/agent/cli"
	"concord/agent/serf"
	"concord/agent/serf/logs"
)

// gossipAgentCommand runs a gossip-only agent until it is told to end.
type gossipAgentCommand struct{ ui cli.UI }

func (c *gossipAgentCommand) Synopsis() string { return "Runs a gossip-only agent" }

func (c *gossipAgentCommand) Help() string {
	return named(`Usage: PROGRAM gossip agent [options]

  Runs a gossip-only agent until it is interrupted. Such agents form their own pool, with membership, user events
  and queries, and need no servers. Flags, configuration files, event handlers and RPC are compatible with Serf.

      $ PROGRAM gossip agent -node web-1 -tag role=web -retry-join 10.0.0.1

  A handler for deployments, and a file to rejoin from after a restart:

      $ PROGRAM gossip agent -event-handler user:deploy=deploy.sh -snapshot /var/lib/concord/gossip.snapshot

Options:

`) + serf.FlagHelp()
}

// Run runs the agent. It returns 0 if it was told to end, 1 if it could not start or go on.
func (c *gossipAgentCommand) Run(args []string) int {
	cfg, warnings, err := serf.Load(args)
	if errors.Is(err, flag.ErrHelp) {
		c.ui.Output(c.Help())
		return 0
	}
	con := newConsole(func(w io.Writer, lines int) {
		logs.New(w, logPrefix, logs.Warn).Printf(logs.Warn,
			"agent: %d log lines were dropped, because the output was too slow or full", lines)
	})
	defer con.close()
	c.ui = con.ui
	for _, w := range warnings {
		c.say("%s", w)
	}
	if err != nil {
		return c.fail(err)
	}
	level, _ := logs.ParseLevel(cfg.LogLevel) // Load has looked at it
	log := logs.New(con.log, logPrefix, level)
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	c.say("Starting Concord gossip agent...")
	a, err := serf.Start(cfg, log)
	if err != nil {
		return c.fail(err)
	}
	c.banner(&cfg, a)
	if err := c.startJoin(&cfg, a); err != nil {
		c.ui.Error("==> " + err.Error())
		a.Close()
		return 1
	}
	c.say("Log data will now stream in as it occurs:\n")
	con.log.open()
	tellSystemd(systemd.SdNotifyReady)
	code := c.serve(a, args, cfg, log, signals)
	if err := a.Close(); err != nil {
		return c.fail(err)
	}
	return code
}

// logPrefix stands before each line of the log, as Serf has it.
const logPrefix = "    "

func (c *gossipAgentCommand) say(format string, args ...any) {
	c.ui.Output("==> " + fmt.Sprintf(format, args...))
}

func (c *gossipAgentCommand) fail(err error) int {
	for _, line := range strings.Split(err.Error(), "\n") {
		c.ui.Error("==> " + line)
	}
	return 1
}

func (c *gossipAgentCommand) banner(cfg *serf.Config, a *serf.Agent) {
	c.say("Concord gossip agent running!")
	for _, row := range [][2]string{
		{"Node name", "'" + cfg.NodeName + "'"},
		{"Bind addr", "'" + a.Addr().String() + "'"},
		{"RPC addr", "'" + cfg.RPCAddr + "'"},
		{"Encrypted", fmt.Sprint(cfg.Encrypted())},
		{"Snapshot", fmt.Sprint(cfg.SnapshotPath != "")},
		{"Profile", cfg.Profile},
	} {
		c.ui.Output(fmt.Sprintf("    %27s: %s", row[0], row[1]))
	}
	c.ui.Output("")
}

func (c *gossipAgentCommand) startJoin(cfg *serf.Config, a *serf.Agent) error {
	if len(cfg.StartJoin) == 0 {
		return nil
	}
	c.say("Joining cluster...(replay: %v)", cfg.ReplayOnJoin)
	n, err := a.StartJoin()
	if err == nil {
		c.say("Join completed. Synced with %d initial agents", n)
	}
	return err
}

// serve waits for a signal, or for the end of the agent, and returns the exit code.
func (c *gossipAgentCommand) serve(a *serf.Agent, args []string, cfg serf.Config, log *logs.Log,
	signals <-chan os.Signal) int {
	for {
		select {
		case <-a.Done():
			tellSystemd(systemd.SdNotifyStopping)
			return a.ExitCode()
		case s := <-signals:
			c.say("Caught signal: %v", s)
			if s == syscall.SIGHUP {
				if err := reloading(func() error { return c.reload(a, args) }); err != nil {
					log.Printf(logs.Err, "agent: failed to reload, nothing was changed: %v", err)
				}
				continue
			}
			tellSystemd(systemd.SdNotifyStopping)
			if s == os.Interrupt && !cfg.SkipLeaveOnInt || s == syscall.SIGTERM && cfg.LeaveOnTerm {
				return c.leave(a, signals)
			}
			return 1
		}
	}
}

func (c *gossipAgentCommand) reload(a *serf.Agent, args []string) error {
	c.say("Reloading configuration...")
	cfg, _, err := serf.Load(args)
	if err != nil {
		return err
	}
	return a.Reload(context.Background(), cfg)
}

// leave leaves the pool; a second signal ends that at once.
func (c *gossipAgentCommand) leave(a *serf.Agent, signals <-chan os.Signal) int {
	c.say("Gracefully shutting down agent...")
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	left := make(chan error, 1)
	go func() { left <- a.Leave(ctx) }()
	select {
	case err := <-left:
		if err != nil {
			return c.fail(err)
		}
		return 0
	case <-signals:
		return 1
	}
}
