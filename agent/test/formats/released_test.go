//go:build system

package formats

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

var (
	backticks      = regexp.MustCompile("`[^`]+`")
	backtickedCell = regexp.MustCompile("^`[^`]+` \\|$")
)

// typeNames turns the names that earlier pages had for types into the present ones.
var typeNames = strings.NewReplacer("` text ", "` string ", "` true or false ", "` boolean ")

// promises are the names in a page that was made from the code: of flags with their command, of parameters with their
// endpoint, of configuration keys with type, default and flag, and of metrics with their kind.
func promises(name, page string) map[string]bool {
	all, command := map[string]bool{}, ""
	page, _, _ = strings.Cut(page, "## Consul metrics that Concord lacks") // what is absent may be added
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		if heading, ok := strings.CutPrefix(line, "### "); ok {
			command = heading
		}
		cells := strings.Split(line, " | ")
		first := backticks.FindString(cells[0])
		if !strings.HasPrefix(line, "| ") || first == "" {
			continue
		}
		switch {
		case name == "commands.md":
			all[command+" "+first] = true
		case len(cells) == 2 && !backtickedCell.MatchString(cells[1]): // a name with an explanation, which may be reworded
			all[first] = true
		case name == "api.md":
			all[first] = true
			for _, parameter := range backticks.FindAllString(cells[2], -1) {
				all[first+" "+parameter] = true
			}
		case name == "configuration.md":
			all[typeNames.Replace(strings.Join(append([]string{first}, cells[1:min(4, len(cells))]...), " "))] = true
		default:
			all[first+" "+cells[1]] = true
		}
	}
	return all
}

// What programs and people use of the last release has the same names in this one.
func TestReleasedNames(t *testing.T) {
	t.Parallel()
	release, err := os.ReadFile("../../../.ci/released")
	require.NoError(t, err)
	commit := need.Commit(t, strings.TrimSpace(string(release)))
	for name, least := range map[string]int{"commands.md": 500, "api.md": 300, "configuration.md": 200, "metrics.md": 80} {
		was, err := exec.Command("git", "show", commit+":docs/"+name).Output()
		require.NoError(t, err)
		is, err := os.ReadFile("../../../docs/" + name)
		require.NoError(t, err)
		has := promises(name, string(is))
		released := promises(name, string(was))
		require.Greater(t, len(released), least, name)
		for promise := range released {
			if !has[promise] {
				t.Errorf("%s had %s", name, promise)
			}
		}
	}
}
