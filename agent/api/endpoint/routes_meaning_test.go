package endpoint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"concord/agent/api/fielddocs"
	"concord/internal/test/golden"
)

// described are the structures that bodies and answers have.
func described() (types []reflect.Type) {
	all := newSchemas()
	for _, o := range table {
		content(all, o.takes.body)
		content(all, o.gives)
	}
	for t := range all.names {
		types = append(types, t)
	}
	return types
}

// comments returns the comments of all fields in a folder, by the names that package meaning has for them.
func comments(t *testing.T, folder string) map[string]string {
	found := map[string]string{}
	files, err := filepath.Glob(filepath.Join("../../..", folder, "*.go"))
	require.NoError(t, err)
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		require.NoError(t, err)
		ast.Inspect(parsed, func(n ast.Node) bool {
			spec, is := n.(*ast.TypeSpec)
			if !is {
				return true
			}
			if structure, is := spec.Type.(*ast.StructType); is {
				for _, f := range structure.Fields.List {
					for _, name := range f.Names {
						found[folder+"."+spec.Name.Name+"."+name.Name] = sentence(f.Doc.Text() + f.Comment.Text())
					}
				}
			}
			return true
		})
	}
	return found
}

// sentence writes a comment as one.
func sentence(comment string) string {
	text := strings.Join(strings.Fields(comment), " ")
	if text == "" {
		return ""
	}
	if !strings.HasSuffix(text, ".") {
		text += "."
	}
	return string(unicode.ToUpper([]rune(text)[0])) + text[len(string([]rune(text)[0])):]
}

// TestMeanings: each field of the API has a sentence, and those of Go's comments are the present ones.
func TestMeanings(t *testing.T) {
	t.Parallel()
	const file = "../fielddocs/docstrings.txt"
	folders, lines := map[string]map[string]string{}, []string{}
	for _, structure := range described() {
		for _, f := range shown(structure) {
			key := fielddocs.Key(structure, f)
			folder := key[:strings.Index(key, ".")]
			if folders[folder] == nil {
				folders[folder] = comments(t, folder)
			}
			if text := folders[folder][key]; text != "" {
				lines = append(lines, key+": "+text+"\n")
			} else if fielddocs.Of(structure, f) == "" {
				t.Errorf("%s: write a comment for it, or a line in agent/api/fielddocs/fields.txt", key)
			}
		}
	}
	slices.Sort(lines)
	golden.File(t, file, strings.Join(slices.Compact(lines), ""))
}
