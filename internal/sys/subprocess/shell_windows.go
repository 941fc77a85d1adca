package subprocess

import (
	"cmp"
	"os"
	"slices"

	"golang.org/x/sys/windows"
)

// ScriptSuffix ends the name of a file for Script.
const ScriptSuffix = ".cmd"

// Shell returns the arguments that run a command line in cmd.exe. It ignores SHELL, which Git's bash sets.
func Shell(line string) []string { return SystemShell(line) }

// SystemShell is the same as Shell.
func SystemShell(line string) []string {
	return []string{cmp.Or(os.Getenv("ComSpec"), "cmd.exe"), "/D", "/S", "/C", line}
}

// Script returns the arguments that run a batch file.
func Script(path string) []string { return Shell(`"` + path + `"`) }

// commandLine joins arguments. cmd.exe does not know the escapes of other programs: with /S it removes the outer quotes,
// and takes the rest as it is.
func commandLine(args []string) string {
	if last := len(args) - 1; slices.Equal(args, Shell(args[last])) {
		return windows.ComposeCommandLine(args[:last]) + ` "` + args[last] + `"`
	}
	return windows.ComposeCommandLine(args)
}
