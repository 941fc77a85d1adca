package main

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"

	"concord/internal/text/escape"
)

var failingInput = regexp.MustCompile(`Failing input written to (testdata/fuzz/(\w+/\w+))`)

// failingInputCommand returns a command that runs the input on which a fuzzer in a folder has failed, if its output names
// one. The command holds the input, and the returned file can then go: `go test` runs each file of testdata/fuzz, so
// that file would fail every commit until the bug is fixed.
func failingInputCommand(folder, output string) (command, file string) {
	found := failingInput.FindStringSubmatch(output)
	if found == nil {
		return "", ""
	}
	file = path.Join(folder, found[1])
	input, err := os.ReadFile(file)
	if err != nil {
		return "", ""
	}
	write := append([]string{"printf", `%s\n`}, strings.Split(strings.TrimSpace(string(input)), "\n")...)
	return fmt.Sprintf("mkdir -p %s && %s >%s && go test ./%s -run=%s", path.Dir(file), escape.Shell(write...), file, folder,
		found[2]), file
}
