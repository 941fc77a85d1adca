// Package quinttest runs Quint, for tests that compare a judge with the text of its specification. They belong in the
// system tier, and skip where the program quint is missing.
//
// Quint always runs with its TypeScript evaluator, because the default one is downloaded at its first use.
package quinttest

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// Command runs a command of Quint, such as "typecheck" or "run", and returns what it prints. The command must succeed.
func Command(t testing.TB, command, file string, flags ...string) string {
	t.Helper()
	args := append([]string{command, file}, flags...)
	if command != "typecheck" { // that one evaluates nothing, and refuses the flag
		args = append(args, "--backend=typescript")
	}
	out, err := exec.Command(need.Program(t, "quint"), args...).CombinedOutput()
	require.NoError(t, err, "quint %v:\n%s", args, out)
	return string(out)
}

// Call applies a pure operator of a specification to Go values. Integers, strings, booleans and maps are the same in
// Quint. A slice is a list, a pointer is what it points to, and a struct is the record of its Fields. See also Set,
// Record and Result.
type Call struct {
	Operator string
	Args     []any
}

// Result is an argument that stands for the result of an earlier Call, or for one Field of it. So traces that begin
// alike share the calls of their beginning.
type Result struct {
	Call  int
	Field string
}

// Evaluation is a series of calls.
type Evaluation struct {
	// File has the operators, or imports them.
	File  string
	Calls []Call
	// Field, if set, is the only one of each result that is wanted. A result without it gives the zero value.
	Field string
	// Convert, if set, replaces each argument, and each of its parts, before that is translated.
	Convert func(any) any
}

//go:embed evaluate.js
var evaluate string

// Evaluate returns the result of each call, decoded by package json: a set or a tuple is an array, a map whose keys are
// strings or integers is an object, and a variant is an object with "tag" and "value".
//
// It hands the values to Quint's evaluator directly. As text they would be parsed and type-checked, which takes more
// than 30 ms for each call. So only a Command checks the types of the file.
func Evaluate[T any](t testing.TB, e Evaluation) (results []T) {
	t.Helper()
	program, err := filepath.EvalSymlinks(need.Program(t, "quint"))
	require.NoError(t, err)
	file, err := filepath.Abs(e.File)
	require.NoError(t, err)
	calls := make([]Call, len(e.Calls))
	for i, c := range e.Calls {
		calls[i] = Call{c.Operator, encodeEach(c.Args, e.Convert)}
	}
	input, err := json.Marshal(map[string]any{"library": filepath.Dir(program), "file": file, "field": e.Field,
		"calls": calls})
	require.NoError(t, err)

	var problem bytes.Buffer
	node := exec.Command("node", "-e", evaluate) // quint is itself a script for it
	node.Stdin, node.Stderr = bytes.NewReader(input), &problem
	out, err := node.Output()
	require.NoError(t, err, "evaluate %s:\n%s", e.File, &problem)
	require.NoError(t, decode(out, &results))
	require.Len(t, results, len(calls))
	return results
}
