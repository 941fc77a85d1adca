// Search runs the search tier of the tests: fresh seeds, tests at their full size, fuzzing and the planted bugs.
//
//	go run ./internal/ci/search -budget=1h    searches until the time is up
//	go run ./internal/ci/search -share=TEXT   runs the few jobs that the text selects, such as the hash of a commit's tree
//	go run ./internal/ci/search -failures     lists the open failures
//
// It reports what it covered, and appends each failure to failures.yaml. The exit code is 1 if a job or the check
// failed or the search was interrupted, and 2 for a wrong command line.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	kinds, err := discover(os.DirFS("."))
	if err != nil {
		fmt.Fprintln(os.Stderr, "search: run it in the root of the repository:", err)
		os.Exit(2)
	}
	os.Exit(search(ctx, kinds, os.Args[1:], os.Stdout))
}

// options are the command line.
type options struct {
	budget   time.Duration // 0: run a share
	seed     uint64        // decides the order of the jobs, and their seeds
	only     *regexp.Regexp
	failures bool // list them, and do not search
}

func parse(args []string, out io.Writer) (options, error) {
	o := options{seed: uint64(rand.Uint32()), only: regexp.MustCompile("")}
	flags, share := flag.NewFlagSet("search", flag.ContinueOnError), ""
	flags.SetOutput(out)
	flags.DurationVar(&o.budget, "budget", 0, "how long to search, with new seeds each time")
	flags.StringVar(&share, "share", "", "run the few jobs and the seeds that this `text` selects")
	flags.BoolVar(&o.failures, "failures", false, "list the open failures")
	flags.Func("only", "run only the jobs whose name matches this regular `expression`", func(s string) (err error) {
		o.only, err = regexp.Compile(s)
		return err
	})
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if o.failures && len(args) == 1 {
		return o, nil
	}
	if o.failures || flags.NArg() > 0 || o.budget < 0 || (o.budget == 0) == (share == "") {
		err := errors.New("search: give either a positive -budget, such as -budget=1h, or a -share, or only -failures")
		fmt.Fprintln(out, err)
		return o, err
	}
	if share != "" {
		hash := fnv.New32a()
		hash.Write([]byte(share))
		o.seed = uint64(hash.Sum32())
	}
	return o, nil
}

// search does what the command line asks for, and returns the exit code.
func search(ctx context.Context, kinds []kind, args []string, out io.Writer) int {
	o, err := parse(args, out)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	} else if err != nil {
		return 2
	}
	if o.failures {
		err = listFailures(out)
	} else {
		_, err = openFailures() // A search must be able to record what it finds.
	}
	if err != nil {
		fmt.Fprintln(out, "search:", err)
		return 1
	} else if o.failures {
		return 0
	}
	return runJobs(ctx, kinds, o, out)
}

func runJobs(ctx context.Context, kinds []kind, o options, out io.Writer) int {
	kinds = arrange(kinds, o.only, o.seed)
	if len(kinds) == 0 {
		fmt.Fprintf(out, "search: no job matches %q: try seeds/, properties/, full/, fuzz/, agents/ or planted/\n", o.only)
		return 2
	}
	r := newRunner(out)
	if o.budget == 0 {
		r.runAll(ctx, share(kinds, o.seed))
	} else {
		limited, cancel := context.WithTimeout(ctx, o.budget)
		defer cancel()
		r.runAll(limited, rounds(kinds, o.seed))
	}
	r.report(kinds)
	switch {
	case len(r.failed) > 0:
	case ctx.Err() != nil:
		fmt.Fprintln(out, "the search was interrupted")
	case len(r.covered) == 0 && o.budget == 0:
		fmt.Fprintln(out, "no share has these jobs: run them with -budget")
	case len(r.covered) == 0:
		fmt.Fprintln(out, "no job has ended: give the search more time")
	default:
		return 0
	}
	return 1
}
