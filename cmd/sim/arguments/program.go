package arguments

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
)

// Program is the folder in cmd of the running program. Two programs share commands, whose help and replay lines must
// name the one that the user has built. Only a main function sets it.
var Program = "sim"

// Package is what 'go run' takes for a program that is not in cmd, but in the user's module.
var Package string

// Named replaces each {program} in a text. Parse does so in a usage.
func Named(text string) string {
	return strings.NewReplacer("./cmd/{program}", cmp.Or(Package, "./cmd/"+Program), "{program}", Program).Replace(text)
}

// NewFlags returns an empty set of flags for a command of the program.
func NewFlags(command string) *flag.FlagSet {
	return flag.NewFlagSet(Program+" "+command, flag.ContinueOnError)
}

// Complain prints an error, and returns the exit code of bad usage.
func Complain(err error) int {
	fmt.Fprintf(os.Stderr, "%s: %v\n", Program, err)
	return 2
}

// Save writes the file that a flag names, unless the path is empty. Then it prints what and the path to log.
func Save(log io.Writer, what, path string, write func(io.Writer) error) error {
	if path == "" {
		return nil
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return err
	}
	fmt.Fprintf(log, "%s: %s\n", what, path)
	return nil
}
