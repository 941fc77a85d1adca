package hcltext

import (
	"strings"
	"testing"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

// nestings are ways to go one level deeper: a beginning, and what to repeat. Most try to hide it from a count of
// brackets.
var nestings = map[string][2]string{
	"blocks":                 {"", "a{"},
	"lists":                  {"a=", "["},
	"both":                   {"", "a=[{"},
	"labels":                 {"", "a "},
	"brace in a string":      {"", `a{b="}"`},
	"brace in interpolation": {"", `a{b="${{"}"}"`},
	"brace in a comment":     {"", "a{/*}*/#}\n"},
	"brace in a heredoc":     {"", "a{b=<<E\r\n}\r\nE\r\n"},
	"brace as a value":       {"", "a{b{c=/**/}}"},
	"brace in a list":        {"", "a{b{c=[}}"},
	"behind a zero byte":     {"a{\x00}", "a{"},
	"behind an error":        {`a="\q"`, "a{"},
	"JSON":                   {"\u00a0", `{"a":`},
	"JSON lists":             {"", `{"a":[`},
	"JSON keys":              {"{", `"a" `},
	"JSON with ${":           {"", `{"${":`},
}

func TestDeepNestingIsRefused(t *testing.T) {
	for name, n := range nestings {
		text := n[0] + strings.Repeat(n[1], 1<<20/len(n[1]))
		cost.Below(t, func() {
			var at *Error
			require.ErrorAs(t, Decode(text, new(any)), &at, name)
			require.EqualError(t, at.Err, "blocks and lists are nested more than 64 levels deep", name)
			require.Positive(t, at.Pos.Line, name)
		})
	}
}

func TestOrdinaryTextsAreAccepted(t *testing.T) {
	t.Parallel()
	brackets := strings.Repeat("{[", 200)
	for name, text := range map[string]string{
		"deepest":      strings.Repeat("a{", MaxDepth) + `b="c"` + strings.Repeat("}", MaxDepth),
		"deepest JSON": strings.Repeat(`{"a":`, MaxDepth) + `"c"` + strings.Repeat("}", MaxDepth),
		"many blocks":  strings.Repeat(`key "a" { policy = "read" } x = "y" z = 1 `, 500),
		"long list":    "a = [" + strings.Repeat(`"b", {c = []}, `, 500) + "]",
		"wide JSON":    "{" + strings.Repeat(`"a": "b", "c": ["d", "e"], "f": null, `, 500) + `"g": true}`,
		"strings":      `a = "` + brackets + `"` + "\n# " + brackets + "\nb = <<E\n" + brackets + "\nE\n",
	} {
		require.NoError(t, Decode(text, new(map[string]any)), name)
	}
}

func TestPanicsBecomeErrors(t *testing.T) {
	t.Parallel()
	values := func(root *ast.ObjectList) error {
		for _, item := range root.Items {
			item.Keys[0].Token.Value()
			item.Val.(*ast.LiteralType).Token.Value()
		}
		return nil
	}
	for text, want := range map[string]string{
		"a = 1\nb = 99999999999999999999999": "At 2:5: the number 99999999999999999999999 is malformed or out of range",
		`{"a": 1e999}`:                       "At 1:7: the number 1e999 is malformed",
		`a = "\777"`:                         `At 1:5: the string "\777" has an invalid escape sequence`,
		`{"\ud83d": 1}`:                      `At 1:2: the string "\ud83d" has an invalid escape sequence`,
		`a {}`:                               "At 1:4: the text cannot be parsed from here on",
	} {
		require.ErrorContains(t, Read(text, MaxDepth, values), want)
	}
}

func TestErrorsAreShort(t *testing.T) {
	t.Parallel()
	err := Decode("a="+strings.Repeat("[", MaxDepth), new(any))
	require.ErrorContains(t, err, "unexpected token while parsing list: EOF")
	require.Less(t, len(err.Error()), 2*maxMessage)
	require.ErrorContains(t, Decode(strings.Repeat(" ", maxSize+1), new(any)), "are allowed")
}

// depthOf is the number of nested objects and lists in a tree.
func depthOf(root ast.Node) (deepest int) {
	depths := []int{0}
	ast.Walk(root, func(n ast.Node) (ast.Node, bool) {
		depth := depths[len(depths)-1]
		switch n.(type) {
		case nil:
			depths = depths[:len(depths)-1]
			return n, true
		case *ast.ObjectType, *ast.ListType:
			depth++
		}
		depths, deepest = append(depths, depth), max(deepest, depth)
		return n, true
	})
	return deepest
}

// The fuzzer repeats a part of the text, because it would hardly find a long one by itself.
func FuzzRead(f *testing.F) {
	for _, n := range nestings {
		f.Add(n[0], n[1], "}")
	}
	f.Add(`{"key": {"a": [`, `{"policy": 1e9},`, "")
	f.Fuzz(func(t *testing.T, start, open, end string) {
		if len(start+open+end) > 200 {
			return
		}
		for _, n := range []int{1, 5, 200} {
			text := start + strings.Repeat(open, n) + strings.Repeat(end, n)
			cost.Below(t, func() {
				depth := 0
				_ = Read(text, 3, func(root *ast.ObjectList) error { depth = depthOf(root); return nil })
				require.LessOrEqual(t, depth, 3)
				_ = Decode(text, new(map[string]any))
			})
		}
	})
}
