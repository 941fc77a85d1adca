// Package papers is the command papers of cmd/sim: the experiments of the papers, repeated.
package papers

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"concord/cmd/sim/arguments"
	"concord/sim/papers"
)

const usage = `Usage: sim papers NAME [options]

  Repeats an experiment of the papers with the real code, in virtual time. It prints a table with the paper's numbers
  beside ours, and writes it into a directory with the plots. docs/papers.md explains them.

      $ go run ./cmd/sim papers elections
      $ go run ./cmd/sim papers all -quick

  The pool of 10,000 members takes 6 GiB of memory and some minutes, which -members=1024 saves.

Names:
%s  all         all of them

Options:
`

const plotsUsage = `Usage: sim gossip plots [options]

  Runs all experiments of 'sim papers' that are about gossip.

Options:
`

// Main runs the command and returns its exit code.
func Main(args []string) int {
	names, list := []string{"all"}, ""
	for _, f := range papers.Figures {
		names, list = append(names, f.Name), list+fmt.Sprintf("  %-11s %s\n", f.Name, f.About)
	}
	name := ""
	if len(args) > 0 && slices.Contains(names, args[0]) {
		name, args = args[0], args[1:]
	}
	fs := flag.NewFlagSet("sim papers", flag.ContinueOnError)
	o, err := parse(fs, fmt.Sprintf(usage, list), args, "figures", names...)
	if err == nil && name == "" {
		err = arguments.Check(fs, fmt.Errorf("name an experiment: %s", strings.Join(names, ", ")))
	}
	if err != nil {
		return arguments.Code(err)
	}
	return run(o, func(f papers.Figure) bool { return name == "all" || name == f.Name })
}

// Plots runs the command gossip plots and returns its exit code.
func Plots(args []string) int {
	o, err := parse(flag.NewFlagSet("sim gossip plots", flag.ContinueOnError), plotsUsage, args, "docs/gossip")
	if err != nil {
		return arguments.Code(err)
	}
	return run(o, func(f papers.Figure) bool { return f.Gossip })
}

func parse(fs *flag.FlagSet, usage string, args []string, out string, names ...string) (papers.Options, error) {
	o := papers.Options{Tables: os.Stdout, Progress: os.Stderr}
	fs.StringVar(&o.Out, "out", out, "directory for plots and tables")
	fs.BoolVar(&o.Quick, "quick", false, "take few samples, in small pools, which takes seconds")
	fs.IntVar(&o.Members, "members", papers.MaxMembers, "the size of the largest pool")
	fs.BoolVar(&o.Patient, "patient", false, "also the largest pools under much loss, and their coordinates: much slower")
	fs.Uint64Var(&o.Seed, "seed", 0, "seed of all randomness")
	err := arguments.Parse(fs, usage, args, names...)
	if err == nil && (o.Members < papers.MinMembers || o.Members > papers.MaxMembers) {
		err = arguments.Check(fs, fmt.Errorf("-members must be %d to %d", papers.MinMembers, papers.MaxMembers))
	}
	return o, err
}

func run(o papers.Options, chosen func(papers.Figure) bool) int {
	if os.Getenv("GOMEMLIMIT") == "" {
		// Memory grows with the square of the largest pool, and little of that is garbage.
		debug.SetMemoryLimit(900<<20 + 54*int64(o.Members)*int64(o.Members))
	}
	for _, f := range papers.Figures {
		if !chosen(f) {
			continue
		}
		if err := f.Run(o); err != nil {
			fmt.Fprintln(os.Stderr, "sim:", err)
			return 1
		}
	}
	fmt.Fprintln(os.Stderr, "plots and tables are in the directory", o.Out)
	return 0
}
