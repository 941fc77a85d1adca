package endpoint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryRouteIsFound(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, r := range table {
		name, path, params := r.parts()
		require.False(t, seen[name+path], "%s is there twice", r.request)
		seen[name+path] = true
		e, arg := Find(path)
		require.NotNil(t, e, r.request)
		require.Equal(t, path, e.Prefix+arg+e.Suffix)
		m := e.Route(name)
		require.NotNil(t, m, r.request)
		require.Equal(t, params, m.Params)
		require.NotNil(t, m.handle, r.request)
	}
}

// Clients of earlier releases find all endpoints, with their parameters.
func TestReleasedRoutes(t *testing.T) {
	t.Parallel()
	released, err := os.ReadFile("testdata/released-routes.txt")
	require.NoError(t, err)
	for line := range strings.FieldsFuncSeq(string(released), func(c rune) bool { return c == '\n' }) {
		name, path, params := (&row{request: line}).parts()
		e, _ := Find(path)
		require.NotNil(t, e, line)
		require.NotNil(t, e.Route(name), line)
		require.Subset(t, e.Route(name).Params, params, line)
	}
}

// These endpoints need no permission, and no others.
func TestFewRoutesAreOpen(t *testing.T) {
	t.Parallel()
	var open []string
	for _, r := range table {
		if len(r.needs) == 0 {
			_, path, _ := r.parts()
			open = append(open, path)
		}
	}
	require.ElementsMatch(t, words(`
		/v1/stream /v1/stream /v1/openapi.json /v1/catalog/datacenters /v1/coordinate/datacenters
		/v1/status/leader /v1/status/peers /v1/agent/version /v1/agent/ready
		/v1/agent/connect/ca/roots /v1/connect/ca/roots /v1/internal/acl/authorize /v1/internal/ui/proofread
		/v1/acl/bootstrap /v1/acl/login /v1/acl/logout
		/v1/acl/oidc/auth-url /v1/acl/oidc/callback /v1/acl/replication /v1/acl/token/self`), open)
}

func TestParametersAreDescribed(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, name := range commonNames {
		used[name] = true
	}
	for _, r := range table {
		_, _, params := r.parts()
		for _, name := range params {
			require.NotContains(t, commonNames, name, r.request)
			used[name] = true
		}
	}
	require.Equal(t, slices.Sorted(maps.Keys(used)), slices.Sorted(maps.Keys(parameters)))
}

// A handler reads exactly the parameters and the body that its route names.
func TestRoutesTellWhatTheirHandlersRead(t *testing.T) {
	t.Parallel()
	s := readSource(t)
	rows := s.table(t)
	require.Len(t, rows, len(table))
	for i, r := range table {
		_, _, declared := r.parts()
		found := s.reads(rows[i])
		for _, name := range commonNames {
			delete(found.params, name)
		}
		require.ElementsMatch(t, declared, slices.Collect(maps.Keys(found.params)), r.request)
		require.Equal(t, r.takes.text != "", found.body, "the body of %s", r.request)
	}
}

// source are the functions of this package by name, and its files.
type source struct {
	files     []*ast.File
	functions map[string]*ast.FuncDecl
}

func readSource(t *testing.T) source {
	t.Helper()
	names, err := filepath.Glob("*.go")
	require.NoError(t, err)
	s := source{functions: map[string]*ast.FuncDecl{}}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		s.files = append(s.files, file)
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && (f.Recv == nil || receiver(f) == "request") {
				s.functions[f.Name.Name] = f
			}
		}
	}
	return s
}

func receiver(f *ast.FuncDecl) string {
	if p, ok := f.Recv.List[0].Type.(*ast.StarExpr); ok {
		return p.X.(*ast.Ident).Name
	}
	return ""
}

// table are the rows of routes.
func (s source) table(t *testing.T) (rows []*ast.CompositeLit) {
	t.Helper()
	for _, file := range s.files {
		ast.Inspect(file, func(n ast.Node) bool {
			if v, ok := n.(*ast.ValueSpec); ok && v.Names[0].Name == "table" {
				for _, row := range v.Values[0].(*ast.CompositeLit).Elts {
					rows = append(rows, row.(*ast.CompositeLit))
				}
			}
			return true
		})
	}
	return rows
}

// reading has the parts of a request that a handler reads, itself or in a function that it calls.
type reading struct {
	functions map[string]bool // that were followed
	params    map[string]bool
	body      bool
	waits     bool // for an index or a hash
}

// reads finds out what the handler in a row of routes reads.
func (s source) reads(row *ast.CompositeLit) reading {
	found := reading{functions: map[string]bool{}, params: map[string]bool{}}
	ast.Inspect(row.Elts[1], func(n ast.Node) bool {
		if f, ok := n.(*ast.Ident); ok {
			s.enter(f.Name, &found)
		}
		return true
	})
	return found
}

func (s source) follow(n ast.Node, found *reading) {
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			called := n.Fun
			if generic, ok := called.(*ast.IndexExpr); ok {
				called = generic.X
			}
			if f, ok := called.(*ast.Ident); ok {
				s.enter(f.Name, found)
			}
			f, ok := called.(*ast.SelectorExpr)
			if ok && (slices.Contains(words("has flag conflict"), f.Sel.Name) || ofParams(f.X) && f.Sel.Name == "Get") {
				found.names(n.Args...)
			}
		case *ast.IndexExpr:
			if ofParams(n.X) {
				found.names(n.Index)
			}
		case *ast.SelectorExpr: // q.method
			if x, ok := n.X.(*ast.Ident); ok && x.Name == "q" {
				s.enter(n.Sel.Name, found)
			}
			if x, ok := n.X.(*ast.SelectorExpr); ok && x.Sel.Name == "call" {
				found.waits = found.waits || n.Sel.Name == "Read" || n.Sel.Name == "Hash"
			}
			found.body = found.body || n.Sel.Name == "Body"
		}
		return true
	})
}

// ofParams tells whether an expression is q.Params.
func ofParams(e ast.Expr) bool {
	s, ok := e.(*ast.SelectorExpr)
	return ok && s.Sel.Name == "Params"
}

func (s source) enter(function string, found *reading) {
	if f := s.functions[function]; f != nil && !found.functions[function] {
		found.functions[function] = true
		s.follow(f.Body, found)
	}
}

// names notes the parameters that are named in an expression.
func (r *reading) names(all ...ast.Expr) {
	for _, e := range all {
		if l, ok := e.(*ast.BasicLit); ok && l.Kind == token.STRING {
			name, _ := strconv.Unquote(l.Value)
			r.params[name] = true
		}
	}
}

// Streams follow exactly the reads that wait for a change.
func TestWhatCanBeFollowed(t *testing.T) {
	t.Parallel()
	source := readSource(t)
	rows := source.table(t)
	for i, r := range table {
		method, path, _ := r.parts()
		if method != http.MethodGet {
			continue
		}
		found := source.reads(rows[i])
		waits := found.waits || found.functions["listEvents"] || found.functions["listAgentRoots"] ||
			found.functions["issueLeaf"] || found.functions["historyQuery"]
		e, _ := Find(path)
		require.Equal(t, waits, e.Route(method).Is(Blocking), "%s: correct the trait Blocking", r.request)
	}
}
