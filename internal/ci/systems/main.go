// Command systems type-checks all packages of the module in the current directory, with the tests of all tiers, for the
// systems in its arguments. The compiler itself would need minutes for each, mostly for the code of dependencies.
//
//	go run ./internal/ci/systems darwin/arm64 windows/amd64
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "name at least one system, such as windows/amd64")
		os.Exit(2)
	}
	c, code := newChecker("."), 0
	for _, system := range os.Args[1:] {
		if err := c.check(system); err != nil {
			fmt.Printf("FAIL %s\n%v\n", system, err)
			code = 1
		} else {
			fmt.Println("ok  ", system)
		}
	}
	os.Exit(code)
}

// listed is a package as `go list` describes it. It is also the importer of its own files.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Module          struct{ Main bool }
	checked         map[string]*types.Package
}

func (p *listed) Import(path string) (*types.Package, error) {
	return p.checked[cmp.Or(p.ImportMap[path], path)], nil
}

// checker parses each file once for all systems.
type checker struct {
	module string // its directory
	fset   *token.FileSet
	files  map[string]*ast.File
}

func newChecker(module string) *checker {
	return &checker{module, token.NewFileSet(), map[string]*ast.File{}}
}

// check returns all errors for a system.
func (c *checker) check(system string) error {
	goos, goarch, _ := strings.Cut(system, "/")
	list := exec.Command("go", "list", "-tags=system,search", "-deps", "-test",
		"-json=ImportPath,Dir,GoFiles,ImportMap,Module", "./...")
	list.Dir, list.Stderr = c.module, os.Stderr
	list.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	var errs []error
	seen, checked := map[*ast.File]bool{}, map[string]*types.Package{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		p := &listed{checked: checked}
		if err := packages.Decode(p); err != nil {
			return err
		}
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // The go command writes a test's main.
			continue
		}
		files, err := c.parse(p)
		if err != nil {
			return err
		}
		unseen := false // A package is listed again for each test that changes one of its dependencies.
		for _, f := range files {
			unseen, seen[f] = unseen || !seen[f], true
		}
		config := types.Config{Importer: p, IgnoreFuncBodies: !p.Module.Main || !unseen, Sizes: types.SizesFor("gc", goarch),
			Error: func(err error) { errs = append(errs, err) }}
		path, _, _ := strings.Cut(p.ImportPath, " ")
		checked[p.ImportPath], _ = config.Check(path, c.fset, files, nil)
	}
	return errors.Join(errs...)
}

func (c *checker) parse(p *listed) (files []*ast.File, err error) {
	for _, name := range p.GoFiles {
		if name = filepath.Join(p.Dir, name); c.files[name] == nil {
			f, err := parser.ParseFile(c.fset, name, nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			c.files[name] = f
		}
		files = append(files, c.files[name])
	}
	return files, nil
}
