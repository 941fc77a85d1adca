//go:build system

// Package examples tests that other modules can use the offered packages. Its folders are small programs that do so.
package examples

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/gossip"
	"concord/internal/test/need"
	"concord/raft"
	"concord/swim"
	"concord/swim/coordinate"
)

// offered are the packages for other programs. .ci/api compares the same list with the last release.
func offered(t *testing.T) []string {
	text, err := os.ReadFile("../.ci/offered")
	require.NoError(t, err)
	return strings.Fields(string(text))
}

// list returns what `go list` prints in the root of the checkout: for each first word the rest of its line.
func list(t *testing.T, format string, args ...string) map[string]string {
	cmd := exec.Command(need.Go(t), append([]string{"list", "-f", format}, args...)...)
	cmd.Dir, cmd.Stderr = "..", t.Output()
	out, err := cmd.Output()
	require.NoError(t, err)
	found := map[string]string{}
	for line := range strings.Lines(string(out)) {
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		found[first] = rest
	}
	return found
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// Another module cannot name a type of an internal package. So no exported name may lead to one, however far, except
// through an alias that is exported itself. Such types stay where they were released, because .ci/api compares paths.
func TestNothingInternalIsExported(t *testing.T) {
	t.Parallel()
	compiled := list(t, "{{.ImportPath}} {{.Export}}", append([]string{"-export"}, offered(t)...)...)
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(compiled[path])
	})
	w := walker{t, map[types.Type]bool{}}
	for path := range compiled {
		if isInternal(path) {
			continue
		}
		p, err := imports.Import(path)
		require.NoError(t, err)
		for _, name := range p.Scope().Names() {
			w.object(path, p.Scope().Lookup(name))
		}
	}
	require.Greater(t, len(w.seen), 500, "the types were not found")
}

// walker visits the types that exported names lead to.
type walker struct {
	t    *testing.T
	seen map[types.Type]bool
}

func (w walker) object(way string, o types.Object) {
	if field, ok := o.(*types.Var); o.Exported() || ok && field.Embedded() {
		w.visit(way+"."+o.Name(), o.Type())
	}
}

// isOurs tells whether a type is of this module, and may be exported.
func (w walker) isOurs(way string, name *types.TypeName) bool {
	if name.Pkg() == nil || !strings.HasPrefix(name.Pkg().Path(), "concord/") {
		return false
	}
	if isInternal(name.Pkg().Path()) {
		w.t.Errorf("%s has the type %s.%s, which other modules cannot name", way, name.Pkg().Path(), name.Name())
		return false
	}
	return true
}

func (w walker) visit(way string, of types.Type) {
	if alias, ok := of.(*types.Alias); ok && alias.Obj().Exported() {
		named, ok := alias.Rhs().(*types.Named)
		if ok && named.Obj().Pkg() != nil && isInternal(named.Obj().Pkg().Path()) {
			w.isOurs(way, alias.Obj())
			return
		}
	}
	of = types.Unalias(of)
	if named, ok := of.(*types.Named); ok {
		for argument := range named.TypeArgs().Types() {
			w.visit(way, argument)
		}
		if !w.isOurs(way, named.Obj()) {
			return
		}
	}
	if w.seen[of] {
		return
	}
	w.seen[of] = true
	switch of := of.(type) {
	case *types.Named:
		for m := range of.Methods() {
			w.object(way, m)
		}
		w.visit(way, of.Underlying())
	case *types.Interface:
		for m := range of.Methods() {
			w.object(way, m)
		}
	case *types.Struct:
		for f := range of.Fields() {
			w.object(way, f)
		}
	case *types.Signature:
		for _, v := range slices.AppendSeq(slices.Collect(of.Params().Variables()), of.Results().Variables()) {
			w.visit(way, v.Type())
		}
	case *types.TypeParam:
		w.visit(way, of.Constraint())
	case *types.Map:
		w.visit(way, of.Key())
		w.visit(way, of.Elem())
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		w.visit(way, of.Elem())
	}
}

// The examples of raft and swim pass nil, too.
func TestNilGenerators(t *testing.T) {
	t.Parallel()
	_, err := gossip.New(gossip.Config{Swim: swim.Config{Name: "a", Addr: netip.MustParseAddrPort("192.0.2.1:1")}}, nil, 0)
	require.NoError(t, err)

	c := coordinate.NewClient(nil, 1)
	require.NoError(t, c.Update("b", coordinate.New(), time.Millisecond)) // at one place: the direction is drawn
	require.NotEqual(t, coordinate.New().Vec, c.Coordinate().Vec)

	deadline := func(id raft.ID) time.Duration {
		n, err := raft.New(raft.Config{ID: id}, raft.InitialState{}, nil, 0)
		require.NoError(t, err)
		return n.NextDeadline()
	}
	require.NotEqual(t, deadline("a"), deadline("b"), "servers would campaign at the same time")
}
