package program

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
)

// Scripts call commands with the flags of earlier releases. COMMON stands for those of all commands that ask an agent.
func TestReleasedCommands(t *testing.T) {
	t.Parallel()
	released, err := os.ReadFile("testdata/released-commands.txt")
	require.NoError(t, err)
	common := "http-addr token token-file ca-file ca-path client-cert client-key tls-server-name datacenter stale"
	commands := allCommands(new(clitest.UI))
	for line := range strings.Lines(string(released)) {
		name, flags, _ := strings.Cut(line, ":")
		require.Contains(t, commands, name)
		command := commands[name]
		help := command.Help()
		for flag := range strings.FieldsSeq(strings.Replace(flags, "COMMON", common, 1)) {
			require.Regexp(t, `(?m)^  -`+flag+`(=.*)?$`, help, name)
		}
	}
}
