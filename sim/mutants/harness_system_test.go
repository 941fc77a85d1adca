//go:build system

package mutants

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// The harness plants bugs in one program, and runs seeds until one finds the active bug.
func TestTry(t *testing.T) {
	t.Parallel()
	need.Go(t)
	bug := func(name, preset string) Mutant {
		return Mutant{Name: name, File: "raft/raft.go", Old: `"none"`, New: `"` + name + `"`, Preset: preset}
	}
	keys, talk, other, crash := bug("keys", ""), bug("talk", Pools), bug("not its own", "swarm"), bug("crash", "swarm")
	exit := bug("exit", "swarm")
	h := Harness{Root: "testdata/small", Seeds: 5, Duration: time.Minute, Parallel: 2, Reports: t.TempDir()}
	require.NoError(t, h.Build(t.Context(), t.TempDir(), []Mutant{keys, talk, other, crash, exit}, Simulator))
	for _, c := range []struct {
		bug         Mutant
		known, want Finding
		seeds       int
		message     string
	}{
		{keys, Finding{}, Finding{"torture", 2, "votes"}, 7, "two votes"},
		{keys, Finding{"torture", 4, "keyring"}, Finding{"torture", 4, "keyring"}, 1, "two keys"},
		{keys, Finding{"torture", 1, "keyring"}, Finding{"torture", 3, "keyring"}, 3, "two keys"},
		{talk, Finding{}, Finding{Pools, 3, "rest"}, 3, "it talks"},
		{other, Finding{}, Finding{}, 5, "swarm seed 4 does not count, it fails without the mutant: keyring: two keys"},
		{crash, Finding{}, Finding{"swarm", 1, broke}, 1, "panic: broken"},
	} {
		r, err := h.Try(t.Context(), c.bug, c.known)
		require.NoError(t, err)
		want := Result{Finding: c.want, Seeds: c.seeds, Message: c.message, Took: r.Took}
		if c.bug == keys || c.bug == talk { // the others have no report
			want.Report = filepath.Join(h.Reports, c.bug.Name+".html")
			page, err := os.ReadFile(want.Report)
			require.NoError(t, err)
			require.Equal(t, c.bug.Name, string(page))
		}
		require.Equal(t, want, r, c.bug.Name)
	}
	_, err := h.Try(t.Context(), exit, Finding{})
	require.ErrorContains(t, err, "swarm seed 1: exit status 2", "a failure without a checker is no find")

	wrong := Mutant{Name: "wrong", File: "raft/raft.go", Old: `"none"`, New: "7"}
	require.ErrorContains(t, h.Build(t.Context(), t.TempDir(), []Mutant{keys, wrong}, Simulator), "wrong.go:8")
}

// shapes has each shape of declaration that a bug can change.
const shapes = `package main

import "fmt"

type box[T any] struct{ v T }

func (b box[_]) get() string { return fmt.Sprint(b.v, "a") }

func (*box[T]) unnamed(int, ...string) string { return "b" }

func blank(_, n int, _ bool, more ...int) (text string, err error) {
	text, unused := fmt.Sprint(n, more, "c"), 0
	_ = unused
	return
}

func zero[T any]() string { return fmt.Sprint(*new(T), "d") }

func show() { fmt.Print("e") }

var table = []string{
	"f", "g",
}

func main() {
	b := box[int]{1}
	text, _ := blank(0, 2, true, 3, 4)
	fmt.Print(b.get(), b.unnamed(0), text, zero[bool](), table)
	show()
}
`

// Each bug changes what its own source changes, and nothing else. Without one, the program is the original.
func TestOnlyTheActiveBugHasAnEffect(t *testing.T) {
	t.Parallel()
	need.Go(t)
	h := Harness{Root: t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(h.Root, "go.mod"), []byte("module shapes\n\ngo 1.27\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(h.Root, "main.go"), []byte(shapes), 0o600))
	cases := []struct{ old, new, want string }{
		{`"a"`, `"A"`, "1Ab2 [3 4]cfalsed[f g]e"},
		{`"b"`, `"B"`, "1aB2 [3 4]cfalsed[f g]e"},
		{`"c"`, `"C"`, "1ab2 [3 4]Cfalsed[f g]e"},
		{`n, more`, `more, n`, "1ab[3 4] 2cfalsed[f g]e"},
		{`"d"`, `"D"`, "1ab2 [3 4]cfalseD[f g]e"},
		{`"e") }`, "added) }\n\nvar added = \"E\"", "1ab2 [3 4]cfalsed[f g]E"},
		{`"f"`, `"F"`, "1ab2 [3 4]cfalsed[F g]e"},
		{`"g"`, `"G"`, "1ab2 [3 4]cfalsed[f G]e"},
	}
	var bugs []Mutant
	for i, c := range cases {
		bugs = append(bugs, Mutant{Name: string(rune('a' + i)), File: "main.go", Old: c.old, New: c.new})
	}
	twice := Mutant{Name: "twice", File: "main.go", Old: `"a"`, New: `"A"`, Also: &bugs[1]}
	require.NoError(t, h.Build(t.Context(), t.TempDir(), append(bugs, twice), "."))
	prints := func(m Mutant) string {
		out, err := h.command(t.Context(), "shapes", m).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.Equal(t, "1ab2 [3 4]cfalsed[f g]e", prints(noBug))
	require.Equal(t, "1AB2 [3 4]cfalsed[f g]e", prints(twice))
	for i, c := range cases {
		require.Equal(t, c.want, prints(bugs[i]), c.new)
	}
}
