package decode

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

func nest(open, inner, end string, n int) string {
	return strings.Repeat(open, n) + inner + strings.Repeat(end, n)
}

func TestCheckJSON(t *testing.T) {
	t.Parallel()
	many := "[" + strings.Repeat("0,", 400_000) + "0]"
	for name, c := range map[string]struct{ text, want string }{
		"deepest":             {nest(`{"a":`, "1", "}", MaxDepth), ""},
		"brackets in strings": {`{"a":"\\","b":"\"` + strings.Repeat("[", 100) + `"}`, ""},
		"what follows":        {`{}` + strings.Repeat("[", 100), ""},
		"long list":           {`{"Config":{"ports":` + many + "}}", ""},
		"long value":          {`["` + strings.Repeat("a", 1<<19) + `",` + many + "]", ""},
		"JSON in an output":   {`{"json":"a","Output":"` + strings.Repeat("[", 100) + `"}`, ""},
		"JSON in a setting":   {`{"envoy_listener_json":"` + nest("[", "", "]", 40) + `"}`, ""},
		"deep in a setting":   {`{"a":"b","clusters_j\u017fon":"{},` + strings.Repeat(`\u005b`, 100) + `"}`, "nested more"},
		"objects":             {nest(`{"a":`, "1", "}", MaxDepth+1), "nested more than 64 levels deep at byte 321"},
		"lists":               {strings.Repeat("[", 1<<20), "nested more than 64"},
		"closed in strings":   {strings.Repeat(`["\"]",`, 100), "nested more than 64"},
		"long key":            {`{"` + strings.Repeat("a", 1000) + `":` + many + "}", "too many values"},
		"deep and wide":       {nest("[", many, "]", 60), "too many values"},
	} {
		_, err := CheckJSON([]byte(c.text))
		if c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

func depthOf(v any) (depth int) {
	switch v := v.(type) {
	case []any:
		for _, inner := range v {
			depth = max(depth, depthOf(inner))
		}
	case map[string]any:
		for _, inner := range v {
			depth = max(depth, depthOf(inner))
		}
	default:
		return 0
	}
	return depth + 1
}

// The fuzzer repeats parts of the text, because it would hardly find a long one by itself.
func FuzzCheckJSON(f *testing.F) {
	f.Add(`{"a":`, "1", "}")
	f.Add(`["\"]",`, `{"\\":[]}`, "]")
	f.Fuzz(func(t *testing.T, open, inner, end string) {
		if len(open+inner+end) > 200 {
			return
		}
		for _, n := range []int{1, MaxDepth, 2000} {
			text := []byte(nest(open, inner, end, n))
			cost.Below(t, func() {
				var v any
				if _, err := CheckJSON(text); err != nil || json.NewDecoder(bytes.NewReader(text)).Decode(&v) != nil {
					return
				}
				require.LessOrEqual(t, depthOf(v), MaxDepth)
				_, err := json.MarshalIndent(v, "", "    ")
				require.NoError(t, err)
			})
		}
	})
}
