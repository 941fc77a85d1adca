package program

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"concord/agent/cli"
	"concord/internal/version"
)

// manCommand writes a manual page for each command. All their text is that of the commands' help.
type manCommand struct{ ui cli.UI }

func (c *manCommand) Synopsis() string { return "Writes manual pages for all commands" }

func (c *manCommand) Help() string {
	return named(`Usage: PROGRAM man DIRECTORY

  Writes a man page for each command to a directory, which is created if needed.

      $ PROGRAM man /usr/local/share/man/man1
`)
}

// Run writes the pages.
func (c *manCommand) Run(args []string) int {
	if len(args) != 1 || strings.HasPrefix(args[0], "-") {
		c.ui.Error(c.Help())
		return 1
	}
	if err := os.MkdirAll(args[0], 0o755); err != nil {
		c.ui.Error(err.Error())
		return 1
	}
	for name, text := range manuals(version.Program(), allCommands(c.ui)) {
		if err := os.WriteFile(filepath.Join(args[0], name), []byte(text), 0o644); err != nil {
			c.ui.Error(err.Error())
			return 1
		}
	}
	return 0
}

// manuals returns a page for each command by the name of its file, and one for the program that lists the others.
func manuals(program string, commands cli.Commands) map[string]string {
	out := map[string]string{}
	all := strings.Builder{}
	fmt.Fprintf(&all, "Usage: %s COMMAND [options] [args]\n\n  A service registry with health checks, DNS, a key-value "+
		"store and gossip.\n  Each command has a page of its own, such as %[1]s-agent(1).\n\nCommands:\n\n", program)
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		command := commands[name]
		fmt.Fprintf(&all, "  -%s\n     %s.\n", name, strings.TrimSuffix(command.Synopsis(), "."))
		page := program + "-" + strings.ReplaceAll(name, " ", "-")
		out[page+".1"] = manual(page, version.Version, command.Synopsis(), command.Help())
	}
	// Commands are listed like flags, but without the dash.
	out[program+".1"] = strings.ReplaceAll(manual(program, version.Version, "service registry and cluster membership", all.String()),
		`\fB\-`, `\fB`)
	return out
}

var (
	heading = regexp.MustCompile(`^(\w+):$`)
	option  = regexp.MustCompile(`^  (-.*)$`)
	example = regexp.MustCompile(`^      +(\S.*)$`)
)

// manual turns a help text into a page. The text has headings at the margin, options after two spaces, what they do
// after five, and examples after six.
func manual(page, release, synopsis, help string) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s 1 \"\" %q\n.SH NAME\n%s \\- %s\n", strings.ToUpper(roff(page)), "Concord "+release,
		roff(page), roff(synopsis))
	for _, line := range strings.Split(strings.TrimSpace(help), "\n") {
		usage, isUsage := strings.CutPrefix(line, "Usage: ")
		switch found := heading.FindStringSubmatch(line); {
		case isUsage:
			fmt.Fprintf(&b, ".SH SYNOPSIS\n%s\n.SH DESCRIPTION\n", roff(usage))
		case found != nil:
			fmt.Fprintf(&b, ".SH %s\n", strings.ToUpper(found[1]))
		case option.MatchString(line):
			fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n", roff(line[2:]))
		case example.MatchString(line):
			fmt.Fprintf(&b, ".RS 4\n.nf\n%s\n.fi\n.RE\n", roff(strings.TrimSpace(line)))
		case strings.TrimSpace(line) == "":
			if !strings.HasSuffix(b.String(), ".PP\n") {
				b.WriteString(".PP\n")
			}
		default:
			b.WriteString(roff(strings.TrimSpace(line)) + "\n")
		}
	}
	return b.String()
}

// roff escapes what the formatter would take for a command.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`).Replace(text)
	if strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}
