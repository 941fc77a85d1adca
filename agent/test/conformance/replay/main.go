// Command replay plays recorded conversations against an agent, and prints the answers that differ.
//
//	replay -bin PATH FILE...                one fresh agent per file; exit status 1 when an answer differs
//	replay -bin PATH -known LIST FILE...    exit status 1 when the differences are not those of the list
//	replay -bin PATH -record FILE...        write that agent's answers into the files
//
// README.md describes the form of the files, and which answers count as the same.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// options are the flags.
type options struct {
	bin           string
	record, extra bool
	only          string
	skip          []string
	parallel      int
	brief, quiet  bool
	known         string
	write         bool
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", "", "program that has the verb agent")
	flag.BoolVar(&o.record, "record", false, "write this program's answers into the files")
	flag.StringVar(&o.only, "only", "", "compare only steps whose id contains this (all are played)")
	flag.BoolVar(&o.extra, "extra", false, "fields that the recording lacks count as differences")
	flag.BoolVar(&o.brief, "brief", false, "one line a step, one a file")
	flag.BoolVar(&o.quiet, "quiet", false, "only the line for each file and the sum")
	skip := flag.String("skip-headers", "", "headers that are not compared, separated by commas")
	flag.IntVar(&o.parallel, "p", 2, "files at a time")
	flag.StringVar(&o.known, "known", "", "list of the steps that are known to differ")
	flag.BoolVar(&o.write, "write", false, "bring the list of -known up to date")
	flag.Parse()
	if o.bin == "" || flag.NArg() == 0 || o.write && o.known == "" {
		flag.Usage()
		os.Exit(2)
	}
	var err error
	o.bin, err = filepath.Abs(o.bin)
	check(err)
	o.skip = strings.Split(*skip, ",")
	if o.known != "" {
		os.Exit(ratchet(o, flag.Args()))
	}
	same, all := 0, 0
	for i, r := range playAll(o, flag.Args()) {
		same, all = same+r.same(), all+len(r.steps)
		r.print(flag.Arg(i), o.brief, o.quiet)
	}
	fmt.Printf("%d of %d answers are the same\n", same, all)
	if same < all {
		os.Exit(1)
	}
}

// playAll plays files, some at a time, and returns the result of each.
func playAll(o options, files []string) []report {
	reports := make([]report, len(files))
	tickets := make(chan struct{}, o.parallel)
	var wait sync.WaitGroup
	for i, file := range files {
		wait.Go(func() {
			tickets <- struct{}{}
			defer func() { <-tickets }()
			reports[i] = playFile(o, file)
		})
	}
	wait.Wait()
	return reports
}

// A report is the result of one file.
type report struct {
	err   error // the file could not be played to its end
	steps []result
}

// A result is the outcome of a step: the differences of its answer, one a line.
type result struct {
	id, title string
	lines     []string
}

func (r report) same() (n int) {
	for _, s := range r.steps {
		if len(s.lines) == 0 {
			n++
		}
	}
	return n
}

func (r report) print(file string, brief, quiet bool) {
	fmt.Printf("%-44s %3d of %3d\n", filepath.Base(file), r.same(), len(r.steps))
	if r.err != nil {
		fmt.Printf("  stopped: %v\n", r.err)
	}
	for _, s := range r.steps {
		switch {
		case quiet || len(s.lines) == 0:
		case brief:
			fmt.Printf("  %s: %s\n", s.title, s.lines[0])
		default:
			fmt.Printf("  %s\n    %s\n", s.title, strings.Join(s.lines, "\n    "))
		}
	}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}
