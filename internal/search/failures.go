package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// failuresFile lists the failures that a search has found and nobody has fixed yet.
const failuresFile = "internal/search/failures.yaml"

// failure is an entry of that file.
type failure struct {
	ID      string `yaml:"id"`
	Job     string `yaml:"job"`
	Commit  string `yaml:"commit"`
	Command string `yaml:"command"` // repeats the failure on that commit
	Output  string `yaml:"output"`  // the only evidence of a failure that depends on timing
}

func newFailure(job, commit, command, output string) failure {
	hash := sha256.Sum256([]byte(commit + "\n" + command))
	// The letter keeps YAML from reading the ID as a number.
	return failure{fmt.Sprintf("f%x", hash[:4]), job, commit, command, excerpt(output)}
}

// failureSign matches a line with which a test or a simulator reports a failure.
var failureSign = regexp.MustCompile(`(?m)^\s*--- FAIL|^panic: |^fatal error: |^.* violated at `)

// excerpt returns the lines of a job's output that begin with its first failure, or else its last lines.
func excerpt(output string) string {
	const maxLines, maxWidth = 20, 300
	at := failureSign.FindStringIndex(output)
	if at != nil {
		output = output[at[0]:]
	}
	lines := strings.Split(strings.TrimSpace(strings.ToValidUTF8(output, "?")), "\n")
	if at == nil {
		lines = lines[max(0, len(lines)-maxLines):]
	}
	var text strings.Builder
	for _, line := range lines[:min(len(lines), maxLines)] {
		fmt.Fprintf(&text, "%.*s\n", maxWidth, strings.Join(strings.Fields(line), " "))
	}
	return text.String()
}

func openFailures() (open []failure, err error) {
	text, err := os.ReadFile(failuresFile)
	if err == nil {
		err = yaml.Unmarshal(text, &open)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("repair %s: %w", failuresFile, err)
	}
	if slices.ContainsFunc(open, func(f failure) bool { return f.ID == "" || f.Commit == "" || f.Command == "" }) {
		return nil, fmt.Errorf("repair %s: each entry needs its id, commit and command", failuresFile)
	}
	return open, nil
}

// record appends a failure to the file, unless it is there already.
func record(f failure) error {
	open, err := openFailures()
	if err != nil || slices.ContainsFunc(open, func(o failure) bool { return o.ID == f.ID }) {
		return err
	}
	entry := bytes.NewBufferString("\n")
	encoder := yaml.NewEncoder(entry)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode([]failure{f}), encoder.Close()); err != nil {
		return err
	}
	file, err := os.OpenFile(failuresFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = entry.WriteTo(file)
	return errors.Join(err, file.Close())
}

// listFailures prints the open failures. It returns an error if an entry has left the file without a fix.
func listFailures(out io.Writer) error {
	open, err := openFailures()
	if err != nil {
		return err
	}
	for _, f := range open {
		fmt.Fprintf(out, "open failure %s: %s at %s: %.300s\n", f.ID, f.Job, f.Commit, f.Command)
	}
	if len(open) == 0 {
		fmt.Fprintln(out, "the search has no open failure")
	}
	if !hasHistory() {
		fmt.Fprintln(out, "skipped: without the history in git, nobody can tell whether a failure has left the list")
		return nil
	}
	return checkRemovals(open)
}
