// Command compare measures Concord in turns with Consul, etcd and another commit, and writes the table of
// docs/figures.md. bench/README.md describes its rows and methods.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"concord/bench/compare/scale"
)

const usage = `Usage: go run ./bench/compare [options]

  Measures the files as they are in turns with other programs. The tables have medians, and the median of the ratios
  within each round, so that a disturbance affects both sides. The machine should be quiet. It exits with 1 if Concord
  had errors, or if a rate is below -least times that of -base.

  Servers on loopback, beside those of Consul, etcd and another Concord that you name:

      $ go run ./bench/compare -consul PATH -etcd PATH -base 5264a38b
      $ go run ./bench/compare -rows put3,get -rounds 1 -profile /tmp/profiles
      $ go run ./bench/compare -rows put3 -rate 2000 -consul PATH

  The Go benchmarks of two commits. They run if you give -bench, or only options that have a * below:

      $ go run ./bench/compare -base main~10
      $ go run ./bench/compare -base v1.0 -bench 'Health|DNS' -rounds 9 -record

  Thousands of played client agents against three servers. "scale -help" lists its own options:

      $ go run ./bench/compare scale -agents 1000,10000 -consul PATH

  The CPU time that a server spends on each kind of request:

      $ go run ./bench/compare costs

Rows, of which "table" names all without a +, "history" those with and without the history, and "all" names all:
%s
Options:
`

// subcommands are chosen by the first argument, and get the others.
var subcommands = map[string]func(ctx context.Context, args []string) error{
	"bare":  serveBare,
	"costs": func(ctx context.Context, args []string) error { return scale.Costs(ctx, args, os.Stdout, os.Stderr) },
	"scale": func(ctx context.Context, args []string) error { return scale.Main(ctx, args, os.Stdout, os.Stderr) },
}

// The load that the manual describes.
const (
	usualClients = 64
	usualScale   = 1
)

type options struct {
	base, bench, history string
	rounds               int
	time                 time.Duration
	least                float64
	record               bool

	concord, consul, etcd          string
	works                          []*work
	clients, rate, redo            int
	scale                          float64
	add                            bool
	dir, profile, save, load, page string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	if err := run(ctx, os.Args[1:], os.Stdout, os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "compare:", err)
		if errors.Is(err, errUsage) {
			os.Exit(2)
		}
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out, progress io.Writer) (err error) {
	if len(args) > 0 && subcommands[args[0]] != nil {
		return subcommands[args[0]](ctx, args[1:])
	}
	o, err := parse(args, progress)
	if err != nil {
		return err
	}
	b := &bench{options: o, out: out, progress: progress, began: time.Now()}
	if o.load != "" {
		r, err := loadResults(o.load)
		if err != nil {
			return fmt.Errorf("-load: %w", err)
		}
		return b.publish(r)
	}
	defer func() { err = errors.Join(err, b.clean()) }()
	if err := b.prepare(ctx); err != nil {
		return err
	}
	if o.works != nil {
		err = b.servers(ctx)
	}
	if o.bench != "" && ctx.Err() == nil {
		err = errors.Join(err, b.goBenchmarks(ctx))
	}
	return err
}

var errUsage = errors.New("see -help")

func (o *options) flags(rows *string) *flag.FlagSet {
	f := flag.NewFlagSet("compare", flag.ContinueOnError)
	f.StringVar(&o.base, "base", "", "* another commit or binary of Concord (default: none for rows, else HEAD~1)")
	f.StringVar(&o.bench, "bench", "", "* the Go benchmarks to run, as for go test (default HTTP|DNS|Health|Register)")
	f.IntVar(&o.rounds, "rounds", 0, "* how often each program is measured (default: 3 for rows, else 5)")
	f.DurationVar(&o.time, "time", 0, "* how long each load runs, after a warm-up (default: 2s for rows, else 1s)")
	f.Float64Var(&o.least, "least", noLoss, "* the least ratio to -base that is no loss")
	f.BoolVar(&o.record, "record", false, "* print the rates beside those of -base as a line of JSON, too")
	f.StringVar(&o.history, "history", "", "* with -record: add the line to this `file` instead")
	f.StringVar(&o.consul, "consul", "", "the `path` of Consul")
	f.StringVar(&o.etcd, "etcd", "", "the `path` of etcd, 3.4 or later")
	f.StringVar(&o.concord, "concord", "", "the `path` of a Concord to measure instead of the files as they are")
	f.StringVar(rows, "rows", "table", "the rows to measure, with commas between them")
	f.IntVar(&o.clients, "clients", usualClients, "concurrent clients")
	f.IntVar(&o.rate, "rate", 0, "open loop: start so many operations a second, and count latency from the planned start")
	f.IntVar(&o.redo, "redo", 0, "measure a row of a round again if other programs disturbed it, at most so many `times`")
	f.Float64Var(&o.scale, "scale", usualScale, "multiplies the numbers of keys, watchers and instances")
	f.StringVar(&o.dir, "dir", os.TempDir(), "the `folder` for data directories, on the disk that you want to measure")
	f.StringVar(&o.profile, "profile", "", "profile Concord's servers for -time, save that in this `folder`, and sum it up")
	f.StringVar(&o.save, "save", "", "save the raw results in this `file`")
	f.BoolVar(&o.add, "add", false, "keep the other rows that the file of -save has, and show them too")
	f.StringVar(&o.load, "load", "", "measure nothing, and show the results that -save wrote to this `file`")
	f.StringVar(&o.page, "page", "", "write a table between the markers of this `file`, and its chart beside it")
	return f
}

func parse(args []string, help io.Writer) (o options, err error) {
	var rows string
	f := o.flags(&rows)
	f.SetOutput(io.Discard)
	if err := f.Parse(args); errors.Is(err, flag.ErrHelp) {
		fmt.Fprintf(help, usage, listWorks())
		f.SetOutput(help)
		f.PrintDefaults()
		return o, err
	} else if err != nil {
		return o, fmt.Errorf("%w: %w", err, errUsage)
	}
	given, servers := map[string]bool{}, isFile(o.base)
	f.Visit(func(f *flag.Flag) {
		given[f.Name], servers = true, servers || !strings.HasPrefix(f.Usage, "*")
	})
	if err := o.checkNumbers(given); err != nil {
		return o, fmt.Errorf("%w: %w", err, errUsage)
	}
	if servers {
		if o.works, err = chooseWorks(rows); err != nil {
			return o, err
		}
		o.rounds, o.time = cmp.Or(o.rounds, 3), cmp.Or(o.time, 2*time.Second)
	} else {
		o.base, o.bench = cmp.Or(o.base, "HEAD~1"), cmp.Or(o.bench, "HTTP|DNS|Health|Register")
		o.rounds, o.time = cmp.Or(o.rounds, 5), cmp.Or(o.time, time.Second)
	}
	delete(given, "page")
	switch {
	case f.NArg() > 0:
		err = fmt.Errorf("%q is no option", f.Arg(0))
	case o.load != "" && len(given) > 1:
		err = fmt.Errorf("-load goes only with -page, but there is -%s", strings.Join(slices.Sorted(maps.Keys(given)), ", -"))
	case o.add && o.save == "":
		err = errors.New("-add needs -save")
	case o.page != "" && (o.clients != usualClients || o.rate != 0 || o.scale != usualScale || o.profile != ""):
		err = errUnusual
	case o.profile != "" && !slices.ContainsFunc(o.works, func(w *work) bool { return w.servers > 0 }):
		err = errors.New("-profile needs a row that runs Concord, but these rows measure only the machine")
	case o.bench != "" && (o.base == "" || isFile(o.base)):
		err = errors.New("-bench needs a commit as -base")
	case o.record && (o.base == "" || o.rate > 0):
		err = errors.New("-record needs -base, and no -rate")
	default:
		return o, nil
	}
	return o, fmt.Errorf("%w: %w", err, errUsage)
}

// checkNumbers runs before -rounds and -time get their defaults.
func (o *options) checkNumbers(given map[string]bool) error {
	switch {
	case given["rounds"] && o.rounds < 1:
		return errors.New("-rounds must be positive")
	case given["time"] && o.time < time.Millisecond:
		return errors.New("-time must be at least 1ms")
	case o.clients < 1:
		return errors.New("-clients must be positive")
	case !(o.scale > 0):
		return errors.New("-scale must be positive")
	case o.rate < 0:
		return errors.New("-rate must not be negative")
	case o.redo < 0:
		return errors.New("-redo must not be negative")
	}
	return nil
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
