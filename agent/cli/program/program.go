// Package program is the program: an agent, as a server or a client, and the command line that talks to one.
package program

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"golang.org/x/term"

	"concord/agent/cli"
	"concord/agent/cli/command"
	"concord/internal/version"
)

// Main runs the command that the arguments of the process name, and ends the process.
func Main() {
	out := new(stdout)
	ui := cli.Streams{Out: out, Err: os.Stderr, Terminal: term.IsTerminal(int(os.Stdout.Fd()))}
	code := run(ui, os.Args[1:])
	if err := out.failed.Load(); err != nil {
		ui.Error("Error! The output is not complete: " + (*err).Error())
		code = max(code, 1)
	}
	os.Exit(code)
}

// stdout remembers a failed write, so that a backup on a full disk does not pass for a success.
type stdout struct{ failed atomic.Pointer[error] }

func (s *stdout) Write(p []byte) (int, error) {
	n, err := os.Stdout.Write(p)
	if err != nil {
		s.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}

func allCommands(ui cli.UI) cli.Commands {
	all := command.Commands(ui)
	all["agent"] = &agentCommand{ui: ui}
	all["gossip agent"] = &gossipAgentCommand{ui: ui}
	all["validate"] = &validateCommand{ui: ui}
	all["man"] = &manCommand{ui: ui}
	return all
}

func run(ui cli.UI, args []string) int {
	commands := allCommands(ui)
	program := version.Program()
	if os.Getenv("COMP_LINE") != "" { // a shell asks, and the arguments are its own
		suggest(ui, commands)
		return 0
	}
	args, err := inContainer(args)
	if err != nil {
		ui.Error(err.Error())
		return 1
	}
	if text := unknownCommand(commands, args); text != "" {
		ui.Error(fmt.Sprintf("Usage: %s COMMAND [args], see '%[1]s -help'\n\n%s", program, text))
		if strings.HasSuffix(text, isMissing) || commands[args[0]] != nil {
			return 1 // 127 would say that there is no such command
		}
		return 127
	}
	if len(args) == 1 && completes[strings.TrimLeft(args[0], "-")] != nil {
		return completion(ui, args[0])
	}
	return commands.Run(ui, program, command.Version(), args)
}
