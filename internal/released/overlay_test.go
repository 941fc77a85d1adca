//go:build system

package released

import (
	"encoding/json"
	"go/ast"
	"go/format"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// compile builds the release's tests of a package with today's code, and returns the program and the tests that it had
// to leave out. An example is the release's as a whole, because it stands for a user's program.
func (tr trees) compile(t *testing.T, pkg string) (program string, leftOut []string) {
	isExample := strings.HasPrefix(pkg, "examples/")
	files, tags := []string{pkg + "/*_test.go"}, "-tags="
	if isExample { // The tests that run an example as a process are of the system tier.
		files, tags = []string{pkg + "/*.go", "examples/internal/*/*.go"}, "-tags=system"
	}
	overlay := tr.overlay(t, files)
	program = filepath.Join(t.TempDir(), filepath.Base(pkg)+".test")
	build := func() (string, error) {
		cmd := exec.CommandContext(t.Context(), need.Go(t), "test", "-c", "-vet=off", tags, overlay, "-o", program, "./"+pkg)
		cmd.Dir = tr.today
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := build()
	if err != nil && !isExample {
		leftOut = tr.prune(t, pkg, overlay)
		out, err = build()
	}
	require.NoError(t, err, "%s", out)
	return program, leftOut
}

// overlay returns the flag that shows the go command the release's files in place of today's, for some patterns.
// Unlike a copy of the sources, it lets the command use all that it has compiled before.
func (tr trees) overlay(t *testing.T, patterns []string) string {
	replace := map[string]string{}
	for _, pattern := range patterns {
		for _, name := range glob(t, tr.today, pattern) {
			replace[filepath.Join(tr.today, name)] = ""
		}
		for _, name := range glob(t, tr.release, pattern) {
			replace[filepath.Join(tr.today, name)] = filepath.Join(tr.release, name)
		}
	}
	// These tests build earlier releases from git, which the release's folder lacks. Today's copy of them runs anyway.
	replace[filepath.Join(tr.today, "examples/kv/releases_system_test.go")] = ""
	text, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return "-overlay=" + path
}

// prune removes from the release's tests inside a package what no longer compiles, and returns the names of the tests
// among that. They use unexported names, which are not promised: .ci/api guards the others. Tests outside the package
// stay whole.
func (tr trees) prune(t *testing.T, pkg, overlay string) (leftOut []string) {
	list := func(args ...string) []string {
		return strings.Fields(output(t, tr.today, need.Go(t), append([]string{"list", overlay}, args...)...))
	}
	positions := token.NewFileSet()
	parse := func(root, field string) (files []*ast.File) {
		for _, name := range list("-f", `{{join .`+field+` " "}}`, "./"+pkg) {
			file, err := parser.ParseFile(positions, filepath.Join(root, pkg, name), nil, parser.ParseComments)
			require.NoError(t, err)
			files = append(files, file)
		}
		return files
	}
	product, tests := parse(tr.today, "GoFiles"), parse(tr.release, "TestGoFiles")
	imported := list("-f", `{{join .Imports " "}} {{join .TestImports " "}}`, "./"+pkg)
	compiled := list(append([]string{"-export", "-f", "{{.ImportPath}} {{.Export}}"}, imported...)...)
	imports := importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(compiled[slices.Index(compiled, path)+1])
	})
	// What is removed breaks its users, so this repeats until nothing changes.
	for changed := true; changed; {
		var faults []types.Error
		config := types.Config{Importer: imports, Error: func(err error) { faults = append(faults, err.(types.Error)) }}
		_, _ = config.Check("concord/"+pkg, positions, slices.Concat(product, tests), nil)
		changed = false
		for _, fault := range faults {
			for _, file := range tests {
				test, removed := remove(file, fault.Pos)
				if changed = changed || removed; test != "" {
					leftOut = append(leftOut, test)
				}
			}
		}
	}
	for _, file := range tests {
		var text strings.Builder
		require.NoError(t, format.Node(&text, positions, file))
		require.NoError(t, os.WriteFile(positions.File(file.Pos()).Name(), []byte(text.String()), 0o600))
	}
	return leftOut
}

// remove takes the import or declaration at a position out of a file, and returns its name if it is a test.
func remove(file *ast.File, at token.Pos) (test string, removed bool) {
	covers := func(n ast.Node) bool { return n.Pos() <= at && at < n.End() }
	i := slices.IndexFunc(file.Decls, func(d ast.Decl) bool { return covers(d) })
	if i < 0 {
		return "", false
	}
	switch d := file.Decls[i].(type) {
	case *ast.GenDecl:
		if d.Tok == token.IMPORT && len(d.Specs) > 1 {
			before := len(d.Specs)
			d.Specs = slices.DeleteFunc(d.Specs, func(s ast.Spec) bool { return covers(s) })
			return "", len(d.Specs) < before
		}
	case *ast.FuncDecl:
		if d.Recv == nil && testName.MatchString(d.Name.Name) {
			test = d.Name.Name
		}
	}
	file.Decls = slices.Delete(file.Decls, i, i+1)
	return test, true
}
