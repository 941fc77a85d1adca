package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// reached are the packages whose code runs because of messages to the ports of gossip and of servers. They are
// everything that Node.OnMessage can reach, and the transports before it.
var reached = []string{"agent/node", "transport/internal/stream", "transport/internal/datagram", "gossip/runner"}

// writers are the functions of those packages that write to a log without package loglimit. Node.log calls it itself.
var writers = []string{"agent/node.log"}

// TestLinesOfStrangersAreLimited looks at all calls that write a log line where a stranger's message may get to. Each
// must go through package loglimit.
func TestLinesOfStrangersAreLimited(t *testing.T) {
	t.Parallel()
	methods := []string{"Trace", "Debug", "Info", "Warn", "Error", "Log"}
	calls, all := 0, sources(t)
	for _, s := range all {
		if s.test || !slices.Contains(reached, s.dir) {
			continue
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || slices.Contains(writers, s.dir+"."+f.Name.Name) {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok || len(call.Args) == 0 { // err.Error()
					return true
				}
				method, ok := call.Fun.(*ast.SelectorExpr)
				if !ok || !slices.Contains(methods, method.Sel.Name) {
					return true
				}
				calls++
				require.True(t, limited(all, s.dir, method.X), "%s: %s writes to a log that a stranger can fill: use a *loglimit.Log, or Node.log",
					s.fset.Position(call.Pos()), f.Name.Name)
				return true
			})
		}
	}
	require.GreaterOrEqual(t, calls, 10, "the calls were not found")
}

// limited tells whether an expression ends in the name of a field that the package declares as a *loglimit.Log, and as
// nothing else.
func limited(all []source, dir string, x ast.Expr) bool {
	field, ok := x.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	types := map[string]bool{}
	for _, s := range all {
		if s.dir != dir || s.test {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if of, ok := n.(*ast.StructType); ok {
				for _, f := range of.Fields.List {
					if slices.ContainsFunc(f.Names, func(i *ast.Ident) bool { return i.Name == field.Sel.Name }) {
						types[typeName(f.Type)] = true
					}
				}
			}
			return true
		})
	}
	return len(types) == 1 && (types["loglimit.Log"] || types["quota.Log"])
}

func typeName(x ast.Expr) string {
	if p, ok := x.(*ast.StarExpr); ok {
		x = p.X
	}
	if s, ok := x.(*ast.SelectorExpr); ok {
		if p, ok := s.X.(*ast.Ident); ok {
			return strings.Join([]string{p.Name, s.Sel.Name}, ".")
		}
	}
	return "another"
}
