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
const failuresFile = "internal/ci/search/failures.yaml"

// failure is an entry of that file.
type failure struct {
	ID      string `yaml:"id"`
	Job     string `yaml:"job"`
	Commit  string `yaml:"commit"`
	Command string `yaml:"command"` // repeats the failure on that commit
	Output  string `yaml:"output"`  // the only evidence of a failure that depends on timing
}

func newFailure(job, commit, command, output string) failure {
	return failure{failureID(commit, command), job, commit, command, excerpt(output)}
}

// failureID begins with a letter, so that YAML does not read it as a number.
func failureID(commit, command string) string {
	hash := sha256.Sum256([]byte(commit + "\n" + command))
	return fmt.Sprintf("f%x", hash[:4])
}

// failureSign matches a line with which a test or a simulator reports a failure.
var failureSign = regexp.MustCompile(`(?m)^\s*--- FAIL|^panic: |^fatal error: |^.* violated at `)

// excerpt returns the lines of a job's output that begin with its first failure, or else its last lines. Of later
// failures it keeps only the line that names each.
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
	for i, kept := 0, 0; i < len(lines) && kept < 2*maxLines; i++ {
		if i < maxLines || failureSign.MatchString(lines[i]) {
			fmt.Fprintf(&text, "%.*s\n", maxWidth, strings.Join(strings.Fields(lines[i]), " "))
			kept++
		}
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
	for _, f := range open {
		if f.ID != failureID(f.Commit, f.Command) {
			return nil, fmt.Errorf("repair %s: entry %q does not have the commit and the command that the search "+
				"recorded: take them from git", failuresFile, f.ID)
		}
	}
	return open, nil
}

// record adds a failure to the file, unless it is there already.
func record(f failure) error {
	open, err := openFailures()
	if err != nil || slices.ContainsFunc(open, func(o failure) bool { return o.ID == f.ID }) {
		return err
	}
	text, _ := os.ReadFile(failuresFile) // It was readable just now, or does not exist.
	var all []failure
	if text = append(text, encode(f)...); yaml.Unmarshal(text, &all) != nil || len(all) != len(open)+1 {
		text = encode(append(open, f)...) // Somebody has given the list a form that cannot be continued, such as [].
	}
	return os.WriteFile(failuresFile, text, 0o644)
}

func encode(list ...failure) []byte {
	text := bytes.NewBufferString("\n")
	encoder := yaml.NewEncoder(text)
	encoder.SetIndent(2)
	_ = encoder.Encode(list) // Strings always encode, and the buffer takes all.
	_ = encoder.Close()
	return text.Bytes()
}

// listFailures prints the open failures.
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
	return nil
}
