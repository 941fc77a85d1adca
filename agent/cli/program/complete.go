package program

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posener/complete"

	"concord/agent/cli"
	"concord/internal/version"
)

// completes are the options that set up completion in the user's shells, and remove it.
var completes = map[string]func(path string, lines []string) (bool, error){
	"autocomplete-install": addLines, "autocomplete-uninstall": removeLines}

// suggest writes what may follow in the line that the user types.
func suggest(ui cli.UI, commands cli.Commands) {
	all := commands.Suggestions("")
	for _, option := range append(slices.Collect(maps.Keys(completes)), "help", "version") {
		all.Flags["-"+option] = complete.PredictNothing
	}
	var words strings.Builder
	(&complete.Complete{Command: all, Out: &words}).Complete()
	for word := range strings.Lines(words.String()) {
		ui.Output(strings.TrimSuffix(word, "\n"))
	}
}

// startups are the files that the user's shells read when they start, with the lines that make them complete the
// commands of a program.
func startups(home, program, name string) map[string][]string {
	out := map[string][]string{}
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	for _, file := range []string{".bashrc", ".bash_profile", ".bash_login", ".profile"} {
		if path := filepath.Join(home, file); exists(path) {
			out[path] = []string{fmt.Sprintf("complete -C %s %s", program, name)}
			break
		}
	}
	if path := filepath.Join(home, ".zshrc"); exists(path) {
		out[path] = []string{"autoload -U +X bashcompinit && bashcompinit",
			fmt.Sprintf("complete -o nospace -C %s %s", program, name)}
	}
	if fish := filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), filepath.Join(home, ".config")), "fish"); exists(fish) {
		function := "__complete_" + name
		out[filepath.Join(fish, "completions", name+".fish")] = []string{"function " + function,
			"    set -lx COMP_LINE (commandline -cp)", "    test -z (commandline -ct)", `    and set COMP_LINE "$COMP_LINE "`,
			"    " + program, "end", fmt.Sprintf(`complete -f -c %s -a "(%s)"`, name, function)}
	}
	return out
}

// completion changes the files of the shells, and names them.
func completion(ui cli.UI, option string) int {
	home, err := os.UserHomeDir()
	program, missing := os.Executable()
	if err = errors.Join(err, missing); err != nil {
		ui.Error(err.Error())
		return 1
	}
	files := startups(home, program, version.Program())
	if len(files) == 0 {
		ui.Error(fmt.Sprintf("No startup file of bash, zsh or fish found in %s: create one, such as .bashrc, and try "+
			"again", home))
		return 1
	}
	code := 0
	for path, lines := range files {
		changed, err := completes[strings.TrimLeft(option, "-")](path, lines)
		switch {
		case err != nil:
			ui.Error(err.Error())
			code = 1
		case changed:
			ui.Output("Changed " + path + ": it takes effect in new shells")
		default:
			ui.Output(path + " is already up to date")
		}
	}
	return code
}

func addLines(path string, lines []string) (changed bool, err error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	there := strings.Split(string(text), "\n")
	if slices.Contains(there, lines[len(lines)-1]) {
		return false, nil
	}
	if len(text) > 0 && there[len(there)-1] != "" {
		text = append(text, '\n')
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return false, err
	}
	return true, os.WriteFile(path, append(text, strings.Join(lines, "\n")+"\n"...), 0o644)
}

// removeLines leaves the line that zsh needs for other programs, too.
func removeLines(path string, lines []string) (changed bool, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if filepath.Ext(path) == ".fish" {
		return true, os.Remove(path)
	}
	there := strings.Split(string(text), "\n")
	left := slices.DeleteFunc(slices.Clone(there), func(line string) bool { return line == lines[len(lines)-1] })
	if len(left) == len(there) {
		return false, nil
	}
	return true, os.WriteFile(path, []byte(strings.Join(left, "\n")), 0o644)
}
