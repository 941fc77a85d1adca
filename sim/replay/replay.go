// Package replay writes the commands that repeat a run of a simulator.
package replay

import (
	"cmp"
	"os"
)

// Variable is the environment variable that has the beginning of such commands, if this program is not the one that
// the source gives. A program with a planted bug gets it, because its runs need that bug again.
const Variable = "CONCORD_REPLAY_WITH"

// Altered tells whether this program is not the one that the source gives, so that no test repeats its runs.
func Altered() bool { return os.Getenv(Variable) != "" }

// Command returns the command that runs a program of the folder cmd. The arguments are already quoted for a shell.
func Command(program, arguments string) string {
	return cmp.Or(os.Getenv(Variable), "go run ./cmd/"+program) + " " + arguments
}
