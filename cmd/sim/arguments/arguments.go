// Package arguments reads the arguments of the simulator's commands.
package arguments

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"concord/internal/text/escape"
	"concord/internal/text/typo"
)

// Parse reads the arguments of a command that takes flags only. A first argument may name an unknown subcommand. If the
// arguments ask for help, or are wrong, Parse says so and returns an error, for Code.
func Parse(fs *flag.FlagSet, usage string, args []string, below ...string) error {
	err := flags(fs, usage, args)
	if err == nil && fs.NArg() > 0 {
		return Check(fs, unknown(fs.Name(), fs.Arg(0), below))
	}
	return err
}

// ParseWords is Parse for a command that also takes other words, before or after its flags. It returns those.
func ParseWords(fs *flag.FlagSet, usage string, args []string) (words []string, err error) {
	for {
		if err := flags(fs, usage, args); err != nil || fs.NArg() == 0 {
			return words, err
		}
		words, args = append(words, fs.Arg(0)), fs.Args()[1:]
	}
}

func flags(fs *flag.FlagSet, usage string, args []string) error {
	defer fs.SetOutput(fs.Output())
	fs.SetOutput(io.Discard)
	fs.Usage = func() {}
	err := fs.Parse(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Print(Named(usage))
		fs.SetOutput(os.Stdout)
		fs.PrintDefaults()
		return err
	}
	if err != nil {
		err = typo.Flag(err, fs)
	}
	return Check(fs, err)
}

// Check prints and returns what is wrong with the arguments, if anything.
func Check(fs *flag.FlagSet, err error) error {
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %s\nSee '%[1]s -help'.\n", fs.Name(),
			escape.Controls(strings.ReplaceAll(err.Error(), "\n", "; "), ""))
	}
	return err
}

// Code is the exit code after an error of Parse or Check.
func Code(err error) int {
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	return 2
}

func unknown(name, word string, below []string) error {
	text := fmt.Sprintf("there is no command %q", word)
	if meant := typo.Nearest(word, below); meant != "" {
		text += fmt.Sprintf(": did you mean %q?", name+" "+meant)
	}
	return errors.New(text)
}

// Given tells whether the command line has a flag, even with its default value.
func Given(fs *flag.FlagSet, name string) (given bool) {
	fs.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

// Outputs refuses the named flags if their files cannot be written, so that no long run is lost at its end. It also
// refuses to overwrite the file of another flag.
func Outputs(fs *flag.FlagSet, names ...string) error {
	var errs []error
	for _, name := range names {
		given := fs.Lookup(name).Value.String()
		if given == "" {
			continue
		}
		if folder, err := os.Stat(filepath.Dir(given)); err != nil || !folder.IsDir() {
			errs = append(errs, fmt.Errorf("-%s needs a folder that exists: create %q", name, filepath.Dir(given)))
		}
		if file, err := os.Stat(given); err == nil && file.IsDir() {
			errs = append(errs, fmt.Errorf("-%s needs a file, and %q is a folder", name, given))
		}
		fs.Visit(func(f *flag.Flag) {
			if errs == nil && f.Name != name && filepath.Clean(f.Value.String()) == filepath.Clean(given) {
				errs = append(errs, fmt.Errorf("-%s and -%s need different files", name, f.Name))
			}
		})
	}
	return errors.Join(errs...)
}
