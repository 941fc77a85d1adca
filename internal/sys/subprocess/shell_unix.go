//go:build unix

package subprocess

import (
	"cmp"
	"os"
)

// ScriptSuffix ends the name of a file for Script.
const ScriptSuffix = ""

// Shell returns the arguments that run a command line in the user's shell.
func Shell(line string) []string { return []string{cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-c", line} }

// SystemShell is like Shell, but ignores the user's choice.
func SystemShell(line string) []string { return []string{"/bin/sh", "-c", line} }

// Script returns the arguments that run an executable file of commands.
func Script(path string) []string { return Shell(path) }
