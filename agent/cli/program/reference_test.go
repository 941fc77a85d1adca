package program

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/client"
	"concord/agent/cli/clitest"
	"concord/agent/config"
	"concord/internal/test/golden"
	"concord/internal/version"
)

// TestReference compares docs/commands.md with the help of the commands.
func TestReference(t *testing.T) {
	t.Parallel()
	golden.File(t, "../../../docs/commands.md", reference(t))
}

// TestSettingsInDocuments looks whether the settings that documents show still exist. Their values are examples.
func TestSettingsInDocuments(t *testing.T) {
	t.Parallel()
	settings := regexp.MustCompile("(?s)```hcl\n(.*?)```")
	shown := 0
	for _, pattern := range []string{"../../../docs/*.md", "../../../docs/guides/*.md"} {
		pages, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			require.NoError(t, err)
			for _, block := range settings.FindAllStringSubmatch(string(text), -1) {
				if strings.HasPrefix(block[1], "path ") || strings.HasPrefix(block[1], "Kind ") || filepath.Base(page) == "nomad.md" {
					continue // a policy of Vault, a configuration entry, or what Nomad needs
				}
				shown++
				file := filepath.Join(t.TempDir(), "shown.hcl")
				require.NoError(t, os.WriteFile(file, []byte(block[1]), 0o600))
				if _, err := config.Validate([]string{file}, ""); err != nil {
					require.NotContains(t, err.Error(), "failed to parse", page)
				}
			}
		}
	}
	require.NotZero(t, shown)
}

// reference describes all commands, in groups by their first word.
func reference(t *testing.T) string {
	var b strings.Builder
	b.WriteString("# Commands\n\nGenerated from the help of the commands by `go test ./agent/cli/program -run Reference " +
		"-update`. `concord COMMAND -help`\nprints the same text, and `concord man` writes it as man pages. `concord " +
		"-autocomplete-install` sets up shell completion.\n\n## Options of all commands that contact an agent\n\n| " +
		"option | description |\n|---|---|\n")
	common := map[string]bool{}
	finding := flag.NewFlagSet("", flag.ContinueOnError)
	finding.SetOutput(io.Discard)
	new(client.Options).Flags(finding)
	finding.VisitAll(func(f *flag.Flag) {
		common[f.Name] = true
		fmt.Fprintf(&b, "| `-%s` | %s |\n", f.Name, f.Usage)
	})
	commands := allCommands(new(clitest.UI))
	group := ""
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		command := commands[name]
		if first, _, _ := strings.Cut(name, " "); first != group {
			group = first
			fmt.Fprintf(&b, "\n## %s\n", group)
		}
		help := strings.ReplaceAll(command.Help(), version.Program(), "concord")
		if strings.Contains(help, " <subcommand> ") {
			if name == group {
				fmt.Fprintf(&b, "\n%s.\n", command.Synopsis())
			}
			continue
		}
		describe(&b, name, help, common)
	}
	return b.String()
}

// describe turns a help text into Markdown. package main's manual says which form the text has.
func describe(b *strings.Builder, name, help string, common map[string]bool) {
	usage, rest, _ := strings.Cut(strings.TrimSpace(help), "\n")
	about, options, _ := strings.Cut(rest, "Options:")
	fmt.Fprintf(b, "\n### %s\n\n```text\n%s\n```\n", name, strings.TrimPrefix(usage, "Usage: "))
	blank := true
	for line := range strings.Lines(about) {
		text := strings.TrimSpace(line)
		if text == "" {
			blank = true
			continue
		}
		if blank {
			b.WriteString("\n")
		}
		blank = false
		if strings.HasPrefix(text, "$ ") {
			text = "    " + text
		}
		b.WriteString(text + "\n")
	}
	if name == "agent" {
		b.WriteString("\n[Configuration](configuration.md) lists the agent's flags with the keys that they set.\n")
		return
	}
	table := "\n| option | description |\n|---|---|\n"
	lines := strings.Split(strings.TrimSpace(options), "\n")
	for i := 0; i+1 < len(lines); i++ {
		option, is := strings.CutPrefix(lines[i], "  -")
		if i == 0 {
			option, is = strings.CutPrefix(lines[i], "-")
		}
		if is && !common[option] {
			fmt.Fprintf(b, "%s| `-%s` | %s |\n", table, option, strings.ReplaceAll(strings.TrimSpace(lines[i+1]), "|", "\\|"))
			table = ""
		}
	}
}
