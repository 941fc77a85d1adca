// Package lint tests the code itself: the order of the folders, the purity of the cores, the size of files and
// functions, and what documents cite. No package imports it.
package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	maxFunction = 70
	maxFile     = 500
)

// pure are the packages that act only through their results: they have no goroutines, clocks, files or sockets. Time
// and randomness are arguments.
var pure = []string{
	"agent/api/fielddocs", "agent/budget", "agent/budget/fair", "agent/mesh/xds", "agent/node/clock", "agent/node/clusterid",
	"agent/node/disks", "agent/node/duty", "agent/node/forward", "agent/node/identity", "agent/node/lists",
	"agent/node/readers", "agent/node/route", "agent/node/upgrade", "agent/test/formats",
	"catalog", "catalog/acl", "catalog/entry", "catalog/filter", "catalog/health", "catalog/level", "catalog/template",
	"internal/faultpoint", "internal/field", "internal/invariant", "internal/msgpack", "internal/portable", "internal/prng",
	"internal/ruleset", "internal/text/checksum", "internal/text/pattern", "internal/text/spelling", "internal/text/typo",
	"internal/tick", "prng", "raft", "raft/autopilot", "raft/progress", "raft/quorum", "raft/rafttest",
	"replica/internal/divergence", "sim/playground", "sim/trace", "sim/virtual", "spec", "spec/raftspec", "spec/swimspec",
	"swim", "swim/coordinate", "swim/internal/guard", "swim/swimtest",
}

// withoutIO are like the pure ones, but may import other modules, and those of inert.
var withoutIO = []string{"agent/node", "agent/node/local", "agent/mesh/envoy", "protocol", "replica", "replica/chunk",
	"replica/logwriter", "replica/receipts", "replica/stall"}

// inert are the impure packages that have uses without I/O: addresses, a cache, and a value that a driver reads.
// The lint of sockets refuses the other uses of package net.
var inert = []string{"net", "sync", "sync/atomic"}

// impure are the packages of the standard library that a pure core must not import. It imports no other modules.
var impure = []string{"os", "net", "net/http", "sync", "sync/atomic", "log", "math/rand", "math/rand/v2", "io/ioutil", "syscall", "os/exec"}

// impureCalls are calls that read the world or the clock.
var impureCalls = []string{"time.Now", "time.Since", "time.Until", "time.Sleep", "time.After", "time.AfterFunc", "time.NewTimer", "time.NewTicker", "time.Tick",
	"fmt.Print", "fmt.Println", "fmt.Printf"}

type source struct {
	path, dir string
	test      bool
	file      *ast.File
	fset      *token.FileSet
	lines     int
	text      string
}

// sources are all files of Go, which the tests share and do not change.
func sources(t *testing.T) []source {
	all, err := parsed()
	require.NoError(t, err)
	require.Greater(t, len(all), 20, "the sources were not found")
	return all
}

var parsed = sync.OnceValues(func() (out []source, err error) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		return nil, err
	}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(root, path)
		if d.IsDir() {
			_, err := os.Stat(filepath.Join(path, "go.mod"))
			nested := err == nil && filepath.ToSlash(rel) != "replica/raftfsm" // a library, so it keeps the same rules
			if rel != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || nested) {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return err
		}
		out = append(out, source{path: rel, dir: filepath.ToSlash(filepath.Dir(rel)), test: strings.HasSuffix(rel, "_test.go"),
			file: file, fset: fset, lines: strings.Count(string(text), "\n"), text: string(text)})
		return nil
	})
	return out, err
})

func imports(s source) []string {
	var out []string
	for _, i := range s.file.Imports {
		p, _ := strconv.Unquote(i.Path.Value)
		out = append(out, p)
	}
	return out
}

func TestPurity(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		strict := slices.Contains(pure, s.dir)
		if s.test || !strict && !slices.Contains(withoutIO, s.dir) {
			continue
		}
		for _, p := range imports(s) {
			root, _, _ := strings.Cut(p, "/")
			if slices.Contains(impure, p) && (strict || !slices.Contains(inert, p)) || strict && strings.Contains(root, ".") {
				t.Errorf("%s: a pure core imports %s", s.path, p)
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s: a pure core starts a goroutine", s.fset.Position(n.Pos()))
			case *ast.ChanType:
				t.Errorf("%s: a pure core has a channel", s.fset.Position(n.Pos()))
			case *ast.SelectStmt:
				t.Errorf("%s: a pure core selects", s.fset.Position(n.Pos()))
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && slices.Contains(impureCalls, x.Name+"."+n.Sel.Name) {
					t.Errorf("%s: a pure core calls %s.%s", s.fset.Position(n.Pos()), x.Name, n.Sel.Name)
				}
			}
			return true
		})
	}
}

func TestSizes(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		if s.lines > maxFile {
			t.Errorf("%s: %d lines, at most %d", s.path, s.lines, maxFile)
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			if n := s.fset.Position(f.End()).Line - s.fset.Position(f.Pos()).Line + 1; n > maxFunction {
				t.Errorf("%s: %s has %d lines, at most %d", s.fset.Position(f.Pos()), f.Name.Name, n, maxFunction)
			}
		}
	}
}

func TestPackagesAreDocumented(t *testing.T) {
	t.Parallel()
	documented := map[string]bool{}
	for _, s := range sources(t) {
		if s.test && s.file.Doc == nil {
			continue
		}
		documented[s.dir] = documented[s.dir] || s.file.Doc != nil
	}
	for dir, ok := range documented {
		if !ok {
			t.Errorf("%s: no file has a package comment", dir)
		}
	}
}
