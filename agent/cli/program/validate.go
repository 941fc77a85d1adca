package program

import (
	"errors"
	"flag"
	"io"

	"concord/agent/cli"
	"concord/agent/config"
)

// validateCommand checks configuration files without starting an agent.
type validateCommand struct{ ui cli.UI }

func (c *validateCommand) Synopsis() string { return "Validates configuration files" }

func (c *validateCommand) Help() string {
	return named(`Usage: PROGRAM validate [options] FILE_OR_DIRECTORY...

  Reads configuration files, and the .json and .hcl files in directories, as the agent does, and reports every problem.
  The exit code is 0 if there is none. What depends on this host, such as its interfaces and directories, is only a
  warning. The files of certificates are checked for damaged PEM blocks, if they are readable here.

      $ PROGRAM validate /etc/concord.d

Options:

  -config-format
     Format of all files: json or hcl.
  -quiet
     Print only errors, what would stop an agent on this host, and each null that has no effect.
`)
}

// Run validates the files.
func (c *validateCommand) Run(args []string) int {
	fs := flag.NewFlagSet("validate", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	format := fs.String("config-format", "", "")
	quiet := fs.Bool("quiet", false, "")
	if err := fs.Parse(args); err != nil || fs.NArg() == 0 {
		c.ui.Error("Must specify at least one config file or directory")
		return 1
	}
	warnings, err := config.Validate(fs.Args(), *format)
	if errors.Is(err, config.ErrFormat) {
		c.ui.Error(err.Error())
		return 1
	}
	if err != nil {
		for _, problem := range config.Each(err) {
			c.ui.Error("Config validation failed: " + problem)
		}
		return 1
	}
	for _, w := range warnings {
		if !*quiet || config.Grave(w) {
			c.ui.Warn(w)
		}
	}
	if !*quiet {
		c.ui.Output("Configuration is valid!")
	}
	return 0
}
