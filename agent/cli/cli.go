// Package cli finds the command that the arguments name. It shows help, and completes names and flags in shells.
package cli

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posener/complete"
)

// Command is what a user can call.
type Command interface {
	Synopsis() string // its line in a list of commands
	Help() string
	Run(args []string) (exitCode int)
}

// Completer is a Command for which shells make suggestions.
type Completer interface {
	Completes() (flags *flag.FlagSet, files bool)
}

// ShowHelp is what a Command returns to end with its help and the exit code 1.
const ShowHelp = -1

// Commands are named with their groups, such as "kv put". Each group is a command, too.
type Commands map[string]Command

// Run runs the command of the arguments, or answers -help or -version. It returns the exit code.
func (all Commands) Run(ui UI, program, version string, args []string) int {
	options := args
	if end := slices.Index(args, "--"); end >= 0 {
		options = args[:end]
	}
	first := slices.IndexFunc(options, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if first < 0 {
		first = len(options)
	}
	name, rest := all.find(args[first:])
	help := hasAny(options, "-h", "-help", "--help")
	switch {
	case hasAny(args[:first], "-v", "-version", "--version"):
		ui.Output(version)
		return 0
	case help && first == len(options):
		ui.Output(all.usage(program))
		return 0
	case name == "":
		ui.Error(all.usage(program))
		return 127
	case help:
		ui.Output(all.help(name))
		return 0
	case first > 0:
		ui.Error("Invalid flags before the subcommand. If these flags are for\n" +
			"the subcommand, please put them after the subcommand.\n")
	default:
		if code := all[name].Run(rest); code != ShowHelp {
			return code
		}
	}
	ui.Error(all.help(name))
	return 1
}

func hasAny(args []string, of ...string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(of, arg) })
}

// find returns the longest name with which the arguments begin, and the arguments behind it.
func (all Commands) find(args []string) (name string, rest []string) {
	for len(args) > 0 && slices.Contains(all.Below(name), args[0]) {
		name, args = Join(name, args[0]), args[1:]
	}
	return name, args
}

// Join is the name of a command in a group. The group of the whole program is "".
func Join(group, word string) string { return strings.TrimPrefix(group+" "+word, " ") }

// Below returns the words that may follow a name, in order.
func (all Commands) Below(group string) (words []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if word, ok := strings.CutPrefix(name, Join(group, "")); ok && !strings.Contains(word, " ") {
			words = append(words, word)
		}
	}
	return words
}

func (all Commands) usage(program string) string {
	return "Usage: " + program + " [--version] [--help] <command> [<args>]\n\nAvailable commands are:" + all.list("") + "\n"
}

func (all Commands) help(name string) string {
	if list := all.list(name); list != "" {
		return all[name].Help() + "\n\nSubcommands:" + list
	}
	return all[name].Help()
}

// list has a row for each command of a group, each behind a line break.
func (all Commands) list(group string) (rows string) {
	words, width := all.Below(group), 0
	for _, word := range words {
		width = max(width, len(word))
	}
	for _, word := range words {
		rows += fmt.Sprintf("\n    %-*s    %s", width, word, all[Join(group, word)].Synopsis())
	}
	return rows
}

// Suggestions are what a shell may offer behind the name of a command.
func (all Commands) Suggestions(name string) complete.Command {
	out := complete.Command{Sub: complete.Commands{}, Flags: complete.Flags{}}
	for _, word := range all.Below(name) {
		out.Sub[word] = all.Suggestions(Join(name, word))
	}
	if c, ok := all[name].(Completer); ok {
		flags, files := c.Completes()
		flags.VisitAll(func(f *flag.Flag) { out.Flags["-"+f.Name] = complete.PredictAnything })
		if files {
			out.Args = complete.PredictFiles("*")
		}
	}
	return out
}
