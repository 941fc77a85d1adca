// Package formats tests everything that this release writes, to disks and to other agents. It must be equal to
// agent/test/testdata/v1, and this release must read that. agent/test/testdata/v1/README.md says what to do when a test fails. No package
// imports this one.
package formats

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "add examples that are missing in agent/test/testdata/v1, and describe all of them again")

func path(name string) string { return filepath.Join("../testdata/v1", name) }

// example is a message as some release wrote it, and its content in words.
type example struct {
	name, content string
	encoded       []byte
}

// covered tells whether another example has as many fields.
func (e example) covered(by example) bool {
	return by.name == e.name && strings.Count(by.content, "\n") >= strings.Count(e.content, "\n")
}

// check compares the examples in a file with the way that messages are written and read now. Each name in all needs an
// example with as many fields: a new field needs a new example.
func check[T any](t *testing.T, file string, encode func([]byte, *T) []byte, decode func([]byte) (T, error),
	all map[string]*T) {
	t.Helper()
	found := load(t, path(file))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e := example{name: name, encoded: encode(nil, all[name])}
		v, err := decode(e.encoded)
		require.NoError(t, err, name)
		e.content = describe(&v)
		if !slices.ContainsFunc(found, e.covered) {
			require.True(t, *update, "%s has no example of %s with all its fields: add it with -update", file, name)
			found = append(found, e)
		}
	}
	for i, e := range found {
		v, err := decode(e.encoded)
		require.NoError(t, err, "%s: %s", file, e.name)
		require.Equal(t, hex.EncodeToString(e.encoded), hex.EncodeToString(encode(nil, &v)),
			"%s: %s is written in another way", file, e.name)
		if *update {
			found[i].content = describe(&v)
			continue
		}
		require.Equal(t, e.content, describe(&v), "%s: %s is read as something else", file, e.name)
	}
	if *update {
		save(t, path(file), found)
	}
}

// A file of examples has for each a line with "== " and its name, lines of content, and indented lines of hexadecimal
// digits.
const (
	headMark = "== "
	hexMark  = "\t"
	hexWidth = 56
)

func load(t *testing.T, file string) (out []example) {
	text, err := os.ReadFile(file)
	if os.IsNotExist(err) && *update {
		return nil
	}
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if name, ok := strings.CutPrefix(line, headMark); ok {
			out = append(out, example{name: strings.TrimSpace(name)})
			continue
		}
		e := &out[len(out)-1]
		digits, ok := strings.CutPrefix(line, hexMark)
		if !ok {
			e.content += line
			continue
		}
		p, err := hex.DecodeString(strings.TrimSpace(digits))
		require.NoError(t, err, file)
		e.encoded = append(e.encoded, p...)
	}
	return out
}

func save(t *testing.T, file string, examples []example) {
	var b bytes.Buffer
	for _, e := range examples {
		fmt.Fprintf(&b, "%s%s\n%s", headMark, e.name, e.content)
		for part := range slices.Chunk(e.encoded, hexWidth) {
			fmt.Fprintf(&b, "%s%x\n", hexMark, part)
		}
	}
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, b.Bytes(), 0o644))
}

// kept returns the content of a file. If the file is missing, kept writes it from the data.
func kept(t *testing.T, name string, data []byte) []byte {
	found, err := os.ReadFile(path(name))
	if os.IsNotExist(err) && *update {
		require.NoError(t, os.MkdirAll(filepath.Dir(path(name)), 0o755))
		require.NoError(t, os.WriteFile(path(name), data, 0o644))
		return data
	}
	require.NoError(t, err)
	return found
}

// frozen is kept for data that is always the same.
func frozen(t *testing.T, name string, data []byte) []byte {
	t.Helper()
	found := kept(t, name, data)
	same := 0
	for same < min(len(found), len(data)) && found[same] == data[same] {
		same++
	}
	require.True(t, bytes.Equal(found, data), "%s is written in another way from byte %d on", name, same)
	return found
}

// keptFolder makes a missing folder with the contents of dir.
func keptFolder(t *testing.T, name, dir string) {
	if _, err := os.Stat(path(name)); !os.IsNotExist(err) || !*update {
		return
	}
	require.NoError(t, os.CopyFS(path(name), os.DirFS(dir)))
}

// described compares the description of something with that in a file.
func described(t *testing.T, name, text string) {
	t.Helper()
	if *update {
		require.NoError(t, os.MkdirAll(filepath.Dir(path(name)), 0o755))
		require.NoError(t, os.WriteFile(path(name), []byte(text), 0o644))
		return
	}
	want, err := os.ReadFile(path(name))
	require.NoError(t, err)
	require.Equal(t, string(want), text, name)
}
