package scale

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"concord/bench/cluster"
	"concord/internal/descriptors"
)

// command is what the flags say.
type command struct {
	concord, consul, agents, profiles string
	instances, watchers               int // of each agent
	opts                              Options
}

func (c *command) flags(help io.Writer) *flag.FlagSet {
	f := flag.NewFlagSet("scale", flag.ContinueOnError)
	f.SetOutput(help)
	usual := Usual(1)
	f.StringVar(&c.concord, "concord", "", "the `path` of Concord's binary, or none (default: it is built from here)")
	f.StringVar(&c.consul, "consul", "", "the `path` of Consul's binary, to measure that too")
	f.StringVar(&c.agents, "agents", "1000", "the `numbers` of client agents, with commas: one run for each")
	f.IntVar(&c.instances, "instances", usual.Instances, "service instances on each agent, each with one check")
	f.IntVar(&c.watchers, "watchers", usual.Watchers, "watchers on each agent, each of one service")
	f.IntVar(&c.opts.PerService, "service-size", usual.PerService, "instances of each service")
	f.Float64Var(&c.opts.Churn, "churn", usual.Churn, "the `percentage` of the checks that change each second")
	f.BoolVar(&c.opts.ConsulAgents, "consul-agents", false, "play Consul's agents against Concord too, and not its own")
	f.BoolVar(&c.opts.Blocking, "blocking", false, "like -consul-agents, with blocking queries instead of subscriptions")
	f.DurationVar(&c.opts.Duration, "duration", 10*time.Second, "how long the changes are measured")
	f.DurationVar(&c.opts.Patience, "patience", 2*time.Minute, "how long each other step may take")
	f.StringVar(&c.opts.Dir, "dir", "", "the `directory` for the servers' data (default: the temporary one)")
	f.StringVar(&c.profiles, "profiles", "", "a `directory` for CPU profiles of the leaders")
	return f
}

// Main runs the subcommand. It fails if Concord does not survive a run. That Consul does not is a result.
func Main(ctx context.Context, args []string, out, progress io.Writer) error {
	var c command
	f := c.flags(progress)
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q: scale takes only flags, see -help", f.Arg(0))
	}
	estates, err := c.estates()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.opts.Dir, "scale")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	programs, err := c.programs(ctx, dir, progress)
	if err != nil {
		return err
	}
	var columns []column
	for _, e := range estates {
		for _, program := range programs {
			if ctx.Err() != nil {
				break
			}
			col := c.run(ctx, program, e, progress)
			if columns = append(columns, col); col.err != nil && program.Product == cluster.Concord {
				err = fmt.Errorf("%s: %w", col.name(), col.err)
			}
		}
	}
	report(out, columns)
	return errors.Join(err, ctx.Err())
}

// estates checks the flags before anything starts, and returns the estate of each size.
func (c *command) estates() (list []Estate, _ error) {
	if c.opts.Duration <= 0 {
		return nil, errors.New("-duration must be positive")
	}
	if c.opts.Patience <= 0 {
		return nil, errors.New("-patience must be positive")
	}
	for text := range strings.SplitSeq(c.agents, ",") {
		agents, err := strconv.Atoi(text)
		if err != nil {
			return nil, fmt.Errorf("-agents takes numbers such as 1000,10000, not %q", c.agents)
		}
		e := c.opts.Estate
		e.Agents, e.Instances, e.Watchers = agents, agents*c.instances, agents*c.watchers
		if err := e.Validate(); err != nil {
			return nil, err
		}
		if _, err := e.watchingAgents(descriptors.Own().Limit); err != nil {
			return nil, err
		}
		list = append(list, e)
	}
	if c.profiles != "" {
		return list, os.MkdirAll(c.profiles, 0o755)
	}
	return list, nil
}

func (c *command) programs(ctx context.Context, dir string, progress io.Writer) (list []cluster.Program, err error) {
	var concord, consul cluster.Program
	if c.consul != "" {
		if consul, err = cluster.Open(ctx, cluster.Consul, c.consul); err != nil {
			return nil, err
		}
		list = append(list, consul)
	}
	switch {
	case c.concord == "none" && list == nil:
		return nil, errors.New("-concord none leaves nothing to measure: give -consul")
	case c.concord == "none":
		return list, nil
	case c.concord != "":
		concord, err = cluster.Open(ctx, cluster.Concord, c.concord)
	default:
		fmt.Fprintln(progress, "building Concord")
		concord, err = cluster.Build(ctx, ".", filepath.Join(dir, "concord"))
	}
	return append([]cluster.Program{concord}, list...), err
}

func (c *command) run(ctx context.Context, program cluster.Program, e Estate, progress io.Writer) column {
	col, opts := column{program: program, Estate: e}, c.opts
	opts.Estate, opts.Progress = e, func(line string) { fmt.Fprintf(progress, "%s: %s\n", col.name(), line) }
	if c.profiles != "" {
		opts.Profile = filepath.Join(c.profiles, fmt.Sprintf("%s-%d.pprof", strings.ToLower(program.Product), e.Agents))
	}
	opts.Progress("starting the servers")
	col.Result, col.err = Run(ctx, program, opts)
	return col
}
