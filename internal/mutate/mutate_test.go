//go:build system

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWhatIsNoticed examines a package with one function. The test checks one of its two conditions.
func TestWhatIsNoticed(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":    "module small\n\ngo 1.26\n",
		"a.go":      "package small\n\nfunc sign(n int) int {\n\tif n < 0 {\n\t\treturn -1\n\t}\n\tif n > 5 {\n\t\treturn 2\n\t}\n\treturn 1\n}\n",
		"a_test.go": "package small\n\nimport (\n\"os\"\n\"testing\"\n)\n\nfunc TestSign(t *testing.T) {\n\tos.WriteFile(\"left.log\", nil, 0o600)\n\tif sign(0) != 1 || sign(-1) != -1 {\n\t\tt.Fail()\n\t}\n}\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	t.Chdir(dir)
	r, err := examine(pkg{ImportPath: "small", Name: "small", Dir: dir, GoFiles: []string{"a.go"}}, 20, 1, 2)
	require.NoError(t, err)
	require.Equal(t, result{"small", 2, []string{"`a.go:7` > -> >="}}, r)
	text, err := os.ReadFile("a.go")
	require.NoError(t, err)
	require.Contains(t, string(text), "n < 0", "the file stays as it is")
	require.NoFileExists(t, "left.log")
}

// TestPlaces makes places of every kind wrong, some within others. The test notices each.
func TestPlaces(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module small\n\ngo 1.26\n",
		"a.go": `package small

func f(a, b int, on bool) (n int, ok bool) {
	if !on && a+b-1 > 3 || min(a, b) == 2 {
		n++
	}
	if log(a > 0); n > 1 {
		log(true)
	}
	if log := (logger{}); n > 1 {
		log.Error(n > 2)
	}
	if on {
		return n, true
	}
	for range make([]int, 0, a+1) {
	}
	return n, n == 1 && a <= b
}

func log(bool) {}

func text(a string) string {
	return text(
		a) + a
}

type logger struct{}

func (logger) Error(bool) {}
`,
		"a_test.go": `package small

import "testing"

func TestF(t *testing.T) {
	for _, c := range []struct {
		a, b int
		on   bool
		n    int
		ok   bool
	}{
		{2, 2, false, 1, true}, {1, 9, false, 1, true}, {1, 1, false, 0, false}, {1, 3, false, 0, false},
		{2, 5, true, 1, true}, {5, 1, false, 1, false}, {1, 3, true, 0, true},
	} {
		if n, ok := f(c.a, c.b, c.on); n != c.n || ok != c.ok {
			t.Error(c)
		}
	}
}
`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	t.Chdir(dir)
	r, err := examine(pkg{ImportPath: "small", Name: "small", Dir: dir, GoFiles: []string{"a.go"}}, 30, 1, 2)
	require.NoError(t, err)
	require.Equal(t, 14, r.tried)
	require.Empty(t, r.missed)
}
