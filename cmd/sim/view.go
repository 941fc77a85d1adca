package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"concord/cmd/sim/arguments"
	"concord/sim/trace"
	"concord/sim/trace/viewer"
)

const viewUsage = `Usage: sim view [options] TRACE

  Draws a trace as one HTML file: a lane for each node, an arrow for each message, and the logs side by side. A trace has
  one JSON event on each line. The option -trace of sim and sim explore writes one, and docs/traces.md has the format.

      $ go run ./cmd/sim -seed=7 -quiet -trace=run.jsonl
      $ go run ./cmd/sim view run.jsonl -html=run.html

Options:
`

// view is the command view.
func view(args []string) int {
	fs := flag.NewFlagSet("sim view", flag.ContinueOnError)
	page := fs.String("html", "trace.html", "write the page to this file")
	files, err := arguments.ParseWords(fs, viewUsage, args)
	if err == nil {
		err = arguments.Check(fs, errors.Join(checkView(files, *page), arguments.Outputs(fs, "html")))
	}
	if err != nil {
		return arguments.Code(err)
	}
	in, err := os.Open(files[0])
	if err != nil {
		return complain(err)
	}
	defer in.Close()
	events, err := trace.Read(in)
	if err != nil {
		return complain(fmt.Errorf("%s: %w", files[0], err))
	}
	draw := func(w io.Writer) error { return viewer.WritePage(w, filepath.Base(files[0]), events) }
	if err := writeFile("report", *page, draw); err != nil {
		return complain(err)
	}
	return 0
}

func checkView(files []string, page string) error {
	if len(files) != 1 || page == "" {
		return errors.New("name one trace file, and a file for -html")
	}
	in, _ := os.Stat(files[0])
	if out, _ := os.Stat(page); os.SameFile(in, out) {
		return errors.New("-html would overwrite the trace: name another file")
	}
	return nil
}
