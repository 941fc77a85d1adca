package program

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
)

func TestDispatch(t *testing.T) {
	t.Parallel()
	const all, kv = `(?s)^Usage: \S+ \[--version\].*\n    kv  +Reads and writes.*\n\n$`, `\n\nSubcommands:\n    delete     Deletes`
	for args, want := range map[string]struct {
		code      int
		out, errs string
	}{
		"":                    {127, "^$", all},
		"-h":                  {0, all, "^$"},
		"-v kv":               {0, `^Concord v`, "^$"},
		"kv":                  {1, "^$", kv},
		"--help kv":           {0, kv, "^$"},
		"kv get a -h":         {0, `^Usage: \S+ kv get `, "^$"},
		"-stale kv get":       {1, "^$", `^Invalid flags before the subcommand`},
		"keygen -- -h":        {0, `^\S{44}\n$`, "^$"},
		"operator raft -help": {0, `\n    list-peers  `, "^$"},
	} {
		ui := new(clitest.UI)
		require.Equal(t, want.code, run(ui, strings.Fields(args)), args)
		require.Regexp(t, want.out, ui.Stdout(), args)
		require.Regexp(t, want.errs, ui.Stderr(), args)
	}
}

// A command whose group is missing could not be called.
func TestEveryCommandHasItsGroup(t *testing.T) {
	t.Parallel()
	commands := allCommands(new(clitest.UI))
	for name := range commands {
		if i := strings.LastIndex(name, " "); i >= 0 {
			require.Contains(t, commands, name[:i])
		}
	}
}

// Bash passes the name of the program, the word and the one before as arguments. They are no command.
func TestShellsGetSuggestions(t *testing.T) {
	for line, want := range map[string]string{"c kv g": "get", "c -ver": "-version", "c agent -bootstrap-e": "-bootstrap-expect",
		"c kv get -rec": "-recurse", "c kv import program_t": "program_test.go"} {
		t.Setenv("COMP_LINE", line)
		ui := new(clitest.UI)
		require.Zero(t, run(ui, []string{"c", "word", "before"}))
		require.Equal(t, want+"\n", ui.Stdout())
	}
}
