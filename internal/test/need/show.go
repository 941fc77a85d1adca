package need

import (
	"flag"
	"io/fs"
	"os"
	"testing"
)

// Show gets a text to the user if `go test` hides the output of this package, as it does without -v when the package
// passes. The text goes to the standard error of `go test` itself, or else to the terminal.
func Show(text string) {
	byGoTest := flag.Lookup("test.paniconexit0").Value.String() == "true"
	out, err := os.Stdout.Stat()
	if !byGoTest || testing.Verbose() || err != nil || out.Mode()&fs.ModeNamedPipe == 0 {
		return
	}
	if !writeToParent(text) {
		_ = appendTo("/dev/tty", text) // there is no other way left
	}
}
