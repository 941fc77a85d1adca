package command

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"concord/agent/cli/client"
	"concord/agent/daemon/watch"
	following "concord/client"
	"concord/internal/sys/subprocess"
)

// watchFlags are the parameters of a watch that a flag can give, with its help.
var watchFlags = [][2]string{
	{"type", "Specifies the watch type. One of key, keyprefix, services, nodes, service, checks, or event."},
	{"key", "Specifies the key to watch. Only for 'key' type."},
	{"prefix", "Specifies the key prefix to watch. Only for 'keyprefix' type."},
	{"service", "Specifies the service to watch. Required for 'service' type, optional for 'checks' type."},
	{"passingonly", "Specifies if only hosts passing all checks are displayed: true or false. Optional for 'service' " +
		"type."},
	{"state", "Specifies the states to watch. Optional for 'checks' type."},
	{"name", "Specifies an event name to watch. Only for 'event' type."},
	{"filter", "Specifies a filter expression. Not for 'key', 'keyprefix' and 'event' type."},
}

func watchVerb(fs *flag.FlagSet) func(*call) error {
	given := map[string]any{}
	for _, f := range watchFlags {
		fs.Func(f[0], f[1], func(v string) error {
			if v != "" {
				given[f[0]] = v
			}
			return nil
		})
	}
	var tags list
	fs.Var(&tags, "tag", "Specifies the service tag(s) to filter on. Optional for 'service' type. May be specified "+
		"multiple times.")
	shell := fs.Bool("shell", true, "Use a shell to run the command (can set a custom shell via the SHELL environment "+
		"variable).")
	return func(c *call) error {
		if len(tags) > 0 {
			given["tag"] = []string(tags)
		}
		if kind := given["type"]; kind == "connect_roots" || kind == "connect_leaf" {
			return badUsage("Type %s is not supported in the CLI tool", kind)
		}
		w, err := watch.New(given)
		if errors.Is(err, watch.ErrNoType) {
			return missing(err.Error())
		}
		if err != nil {
			return err
		}
		if len(c.args) == 0 {
			return c.watchOnce(w)
		}
		if err := c.reach("/v1/agent/self"); err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return c.watchWith(ctx, w, *shell)
	}
}

// reach tells whether there is an agent. What it answers does not matter.
func (c *call) reach(path string) error {
	_, err := c.api.Do("GET", path, nil, nil)
	var answered *client.StatusError
	if err != nil && !errors.As(err, &answered) {
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	return nil
}

// ask makes the requests of a watch.
func (c *call) ask(ctx context.Context, path string, query url.Values, _ string) (*watch.Answer, error) {
	status, header, body, err := c.api.Plain().Read(ctx, path, query)
	return &watch.Answer{Status: status, Header: header, Body: body}, err
}

func (c *call) watchOnce(w *watch.Watch) error {
	if err := c.reach("/v1/status/leader"); err != nil {
		return err
	}
	value, err := w.Once(context.Background(), c.ask)
	if err != nil {
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	return c.printJSON(value, "    ")
}

// watchWith runs the command with every new value until ctx ends or the command fails.
func (c *call) watchWith(ctx context.Context, w *watch.Watch, shell bool) error {
	failed := func(err error, pause time.Duration) {
		c.ui.Error(fmt.Sprintf("consul.watch: Watch (type: %s) errored: %v, retry in %v", w.Kind, err, pause))
	}
	agent, err := c.api.Follower(failed)
	if err != nil {
		return err
	}
	hear := w.To(ctx, watch.HandlerFunc(func(ctx context.Context, index uint64, value []byte) error {
		return c.handle(ctx, index, value, shell)
	}))
	err = agent.Follow(ctx, c.api.Path(w.Path()), func(a following.Answer) error { return hear(a.Index, a.Body) })
	if err != nil {
		return fmt.Errorf("Error executing handler: %w", err)
	}
	return nil
}

// handle runs the command with a value. When ctx ends, it interrupts the command, and kills it if that does not help.
func (c *call) handle(ctx context.Context, index uint64, value []byte, shell bool) error {
	args := c.args
	if shell {
		args = subprocess.Shell(strings.Join(c.args, " "))
	}
	cmd := subprocess.Command(ctx, killPatience, args...)
	cmd.Foreground, cmd.Cancel = true, cmd.Interrupt
	cmd.Env = append(os.Environ(), "CONSUL_INDEX="+strconv.FormatUint(index, 10))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(value), os.Stdout, os.Stderr
	return cmd.Run()
}
