package program

import (
	"fmt"
	"slices"
	"strings"

	"concord/agent/cli"
	"concord/internal/text/typo"
)

// notYet are commands of Consul that Concord does not have yet.
const notYet = " resource "

// isMissing is what the user hears of them.
const isMissing = "is a Consul command that Concord does not implement."

// unknownCommand says that a command does not exist, and suggests a similar one; empty: the command exists.
func unknownCommand(commands cli.Commands, args []string) string {
	group := ""
	for _, word := range args {
		below, name := commands.Below(group), cli.Join(group, word)
		switch {
		case len(below) == 0 || strings.HasPrefix(word, "-"):
			return ""
		case slices.Contains(below, word):
			group = name
			continue
		case strings.Contains(notYet, " "+name+" "):
			return fmt.Sprintf("%q %s", name, isMissing)
		}
		text := fmt.Sprintf("There is no command %q.", name)
		if meant := typo.Nearest(word, below); meant != "" {
			text += fmt.Sprintf(" Did you mean %q?", cli.Join(group, meant))
		}
		return text
	}
	return ""
}
