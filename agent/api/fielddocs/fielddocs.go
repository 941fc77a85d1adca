// Package fielddocs says what each field of the HTTP API is. Most fields mean the same wherever their name stands, so
// fields.txt has a sentence for the name. What is special about a field is in the comment in its Go type, and
// docstrings.txt is made from those by `go test ./agent/api/endpoint -run Meanings -update`. So nothing is written twice.
package fielddocs

import (
	_ "embed"
	"reflect"
	"strings"
)

//go:embed fields.txt
var fields string

//go:embed docstrings.txt
var docstrings string

var sentences = read()

func read() map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(fields + docstrings) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		all[name] = text
	}
	return all
}

// Of returns the sentences for a field of a structure; empty if nobody wrote one.
func Of(t reflect.Type, f reflect.StructField) string {
	return strings.TrimSpace(sentences[f.Name] + " " + sentences[Key(t, f)])
}

// Key names a field in docstrings.txt. The field may be that of an embedded structure.
func Key(t reflect.Type, f reflect.StructField) string {
	for _, i := range f.Index[:len(f.Index)-1] {
		if t = t.Field(i).Type; t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
	}
	return strings.TrimPrefix(t.PkgPath(), "concord/") + "." + t.Name() + "." + f.Name
}

// Type names the type of a field for a reference page, and returns the structure in it, if there is one.
func Type(t reflect.Type) (string, reflect.Type) {
	switch t.String() {
	case "time.Duration", "entry.Span":
		return "duration", nil
	case "time.Time":
		return "time", nil
	}
	switch t.Kind() {
	case reflect.Pointer:
		return Type(t.Elem())
	case reflect.Slice:
		kind, inner := Type(t.Elem())
		return "list of " + kind, inner
	case reflect.Map:
		kind, inner := Type(t.Elem())
		return "map of " + kind, inner
	case reflect.Struct:
		return "object", t
	case reflect.String:
		return "string", nil
	case reflect.Bool:
		return "boolean", nil
	case reflect.Interface:
		return "any value", nil
	}
	return "number", nil
}
