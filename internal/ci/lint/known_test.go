package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// knownImport is split, so that this file does not seem to have it.
const knownImport = `"concord/internal/test/` + `known"`

// bugRow matches a row of the table of known bugs, with the name in its first cell and the test in its last.
var bugRow = regexp.MustCompile("(?m)^\\| `([^`]+)` \\|.*\\| `?([^`|]*)`? \\|$")

// The page lists each call of known.Bug with its test, whatever its tier and module, and nothing else.
func TestKnownBugsAreListed(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/known-bugs.md")
	require.NoError(t, err)
	var listed, called []string
	for _, row := range bugRow.FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, row[1]+" "+row[2])
	}
	for path, text := range goFiles(t) {
		if strings.Contains(text, knownImport) {
			called = append(called, bugCalls(t, path, text)...)
		}
	}
	require.ElementsMatch(t, listed, called, "list A has the rows of docs/known-bugs.md, and B the calls of known.Bug")
}

// bugCalls has the name and the enclosing function of each call of known.Bug in a file.
func bugCalls(t *testing.T, path, text string) (calls []string) {
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	require.NoError(t, err)
	for _, d := range file.Decls {
		function := "?"
		if f, ok := d.(*ast.FuncDecl); ok {
			function = f.Name.Name
		}
		ast.Inspect(d, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "known.Bug" {
				name := strings.Trim(types.ExprString(call.Args[1]), `"`)
				calls = append(calls, name+" "+filepath.Dir(path)+"."+function)
			}
			return true
		})
	}
	require.NotEmpty(t, calls, "%s imports the package of known bugs: call known.Bug by that name", path)
	return calls
}
