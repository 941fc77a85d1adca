package program

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
)

func TestUnknownCommand(t *testing.T) {
	t.Parallel()
	commands := allCommands(new(clitest.UI))
	for args, want := range map[string]string{
		"":                              "",
		"-foo":                          "",
		"membrs -wan":                   `There is no command "membrs". Did you mean "members"?`,
		"kv gett a":                     `There is no command "kv gett". Did you mean "kv get"?`,
		"operator raft lst-peers":       `There is no command "operator raft lst-peers". Did you mean "operator raft list-peers"?`,
		"frobnicate":                    `There is no command "frobnicate".`,
		"resource a true":               `"resource" is a Consul command that Concord does not implement.`,
		"kv get missing":                "",
		"operator autopilot get-config": "",
		"operator":                      "",
	} {
		require.Equal(t, want, unknownCommand(commands, strings.Fields(args)), args)
	}
}
