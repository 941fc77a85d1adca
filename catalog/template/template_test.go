package template

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

// scope is that of the name "geo-web-5".
var scope = Scope{
	Variables: map[string]string{"name.full": "geo-web-5", "name.prefix": "geo-", "name.suffix": "web-5", "empty": ""},
	Match: func(i int) string {
		return map[int]string{0: "geo-web-5", 1: "web", 2: "5"}[i]
	},
}

// The answers are those of HIL, which we compared with this package on 400,000 random texts.
func TestRender(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                   "",
		"plain } text":                       "plain } text",
		"a $ b $$ c":                         "a $ b $ c",
		"$${name.full}":                      "${name.full}",
		"<${ name.suffix }>":                 "<web-5>",
		"${match(1)}-${match(7)}${empty}":    "web-",
		`${match("2")}`:                      "5",
		"${match(-1)}":                       "",
		"${1 + 2 * 3 - 4 / 2}${7 % 4}":       "53",
		"${(1 + 2) * 1.5}":                   "4.5",
		"${match(2) + 1}":                    "6",
		`${match(1) == "web" ? "w" : "x"}`:   "w",
		`${empty != "" || 3 <= 2 ? 1 : 2.5}`: "2",
		`${!true == false && 1 < 1.5}`:       "true",
		`${"a\"\\\n${"b" == "b"}$$"}`:        "a\"\\\ntrue$",
	} {
		got, err := Render(text, scope)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"${name.full": `parse error at 1:12: expected "}" but found end of string`,
		"a\n${}":      `parse error at 2:3: expected expression but found "}"`,
		`${"a}`:       `parse error at 1:4: expected "${" but found invalid sequence "a}"`,
		`${"a\b"}`:    "parse error at 1:5: invalid backslash escape sequence",
		"${1 = 2}":    `parse error at 1:5: expected "}" but found invalid sequence "="`,
		"${true ? 1}": `parse error at 1:11: expected : but found "}"`,
		"${99999999999999999999}": "parse error at 1:3: invalid integer: " +
			`strconv.Atoi: parsing "99999999999999999999": value out of range`,
		"${nope}":             "1:3: unknown variable accessed: nope",
		"${match(x)}":         "1:9: unknown variable accessed: x",
		"${match()}":          "1:3: match: expected 1 arguments, got 0",
		"${upper(name.full)}": "1:3: unknown function called: upper",
		"${match(true)}":      "At column 3, line 1: match: argument 1 should be type int, got type bool",
		"${name.full[0]}":     "At column 12, line 1: invalid index operation into non-indexable type: TypeString",
		"${1 && true}":        "At column 3, line 1: logical operators require boolean operands, not TypeInt",
		"${1 + true}":         "At column 3, line 1: operand 2 should be TypeInt, got TypeBool",
		"${1.5 % 2}":          "At column 3, line 1: modulo cannot be used with floats",
		"${1 ? 2 : 3}":        "At column 3, line 1: condition must be type bool, not type int",
		"${true ? 2 : false}": "At column 3, line 1: " +
			"true and false expression types must match; have type int and type bool",
		"${1 / 0}":                                 "__builtin_IntMath: divide by zero",
		"${name.full + 1}":                         `__builtin_StringToInt: strconv.ParseInt: parsing "geo-web-5": invalid syntax`,
		strings.Repeat("a", MaxText+1):             ErrTooLong.Error(),
		strings.Repeat("${name.full}", MaxText/12): ErrTooLong.Error(),
		"${" + strings.Repeat("(", 100):            "parse error at 1:67: more than 64 expressions inside each other",
		"${" + strings.Repeat("!", 100):            "parse error at 1:66: more than 64 expressions inside each other",
	} {
		_, err := Render(text, scope)
		require.EqualError(t, err, want, text)
	}
}

func FuzzRender(f *testing.F) {
	for _, text := range []string{"${match(1)}-$${a}", `${"a\n${-1.5 * 2}" == "" ? 1 : "b"}`, "${((!true))}",
		"${name.full[1 % 2]}", "${é.*}"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		cost.Below(t, func() {
			got, err := Render(text, scope)
			require.LessOrEqual(t, len(got), MaxText)
			if err == nil && !strings.Contains(text, "$") {
				require.Equal(t, text, got)
			}
		})
	})
}
