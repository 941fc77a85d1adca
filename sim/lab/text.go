package lab

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"concord/sim/trace/labtrace"
)

// text is how the lab compares and prints a response: as fmt.Sprint does, but it follows pointers.
func text(v any) string {
	if p, ok := v.([]byte); ok {
		return string(p)
	}
	if s := fmt.Sprint(v); !strings.Contains(s, "0x") {
		return s
	}
	return deepText(reflect.ValueOf(v), maxDepth)
}

// maxDepth ends a cycle of pointers.
const maxDepth = 16

func deepText(v reflect.Value, depth int) string {
	var parts []string
	switch kind := v.Kind(); {
	case depth == 0:
		return "..."
	case (kind == reflect.Pointer || kind == reflect.Interface) && !v.IsNil():
		return deepText(v.Elem(), depth-1)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			parts = append(parts, deepText(v.Field(i), depth-1))
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			parts = append(parts, deepText(v.Index(i), depth-1))
		}
	case kind == reflect.Map:
		for key, value := range v.Seq2() {
			parts = append(parts, deepText(key, depth-1)+":"+deepText(value, depth-1))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprint(v)
	}
	return fmt.Sprint(parts)
}

func printable(s string) string { return labtrace.Printable(s) }
