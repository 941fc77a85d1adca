package entrytext

import (
	"strings"
	"testing"
	"unicode/utf16"

	"concord/internal/text/usertext"

	"github.com/stretchr/testify/require"
)

const (
	sampleJSON = "{\n  \"kind\": \"service-defaults\",\n  \"name\": \"web, //#1\",\n  \"meta\": {\"a\": \"é,}\"}\n}\n"
	sampleHCL  = "# of a shop\nkind = \"service-defaults\"\nname = \"web, //#1\"\nmeta {\n  a = \"é,}\"\n}\n"
)

// wideText is UTF-16, as the editor and the shell of Windows write it.
func wideText(text string, little bool) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if pair := []byte{byte(unit >> 8), byte(unit)}; little {
			out = append(out, pair[1], pair[0])
		} else {
			out = append(out, pair...)
		}
	}
	return string(out)
}

// People, editors and other systems write a file in these ways. Each is read as the original, or the error says why
// not.
func TestFilesAsPeopleHaveThem(t *testing.T) {
	t.Parallel()
	swap := strings.ReplaceAll
	for name, c := range map[string]struct {
		change    func(text string) string
		json, hcl string // errors
	}{
		"byte order mark":        {func(s string) string { return "\ufeff" + s }, "", ""},
		"UTF-16 with a mark":     {func(s string) string { return wideText("\ufeff"+s, true) }, "", ""},
		"UTF-16, the other way":  {func(s string) string { return wideText("\ufeff"+s, false) }, "", ""},
		"UTF-16 without a mark":  {func(s string) string { return wideText(s, true) }, "save the file", "save the file"},
		"line ends of Windows":   {func(s string) string { return swap(s, "\n", "\r\n") }, "", ""},
		"line ends of old Macs":  {func(s string) string { return swap(s, "\n", "\r") }, "", ""},
		"a zero byte at the end": {func(s string) string { return s + "\x00" }, "save the file", "save the file"},
		"comments": {func(s string) string { return "# {\n/* \" \n */ // }\n" + swap(s, "{\n", "{ // \"\n") }, "",
			""},
		"a comma after the last": {func(s string) string { return swap(swap(s, "}\"}", "}\",}"), "\"\n}", "\",\n}") }, "",
			""},
		"typographic quotes": {func(s string) string { return swap(s, `"service-defaults"`, "“service-defaults”") },
			`looking for beginning of value (line 2: write " in place of “)`, `At 2:8: illegal char: write " in place of “`},
		"single quotes": {func(s string) string { return swap(s, `"service-defaults"`, "'service-defaults'") },
			`(line 2: write " in place of ')`, `At 2:8: illegal char: write " in place of '`},
		"special spaces": {func(s string) string { return swap(s, "  ", "\u00a0 ") },
			`(line 2: write a usual space in place of the special one, "\u00a0")`,
			`illegal char: write a usual space in place of the special one, "\u00a0"`},
		"marks of a web page": {func(s string) string { return "```\n" + s + "```\n" }, "take out the marks ```",
			"take out the marks ```"},
		"the encoding of old editors": {func(s string) string { return swap(s, "é", "\xe9") }, "line 4: this is not text in UTF-8",
			"line 5: this is not text in UTF-8"},
		"null":    {func(string) string { return "null\n" }, errNoKind.Error(), errNoKind.Error()},
		"nothing": {func(string) string { return "" }, errNoKind.Error(), errNoKind.Error()},
		"the first half": {func(s string) string { return s[:len(s)/2] }, "unexpected end of JSON input",
			"At 3:3: key 'n' expected start of object"},
	} {
		for sample, wrong := range map[string]string{sampleJSON: c.json, sampleHCL: c.hcl} {
			want, err := HCL(sample)
			require.NoError(t, err)
			text, err := usertext.Decode([]byte(c.change(sample)))
			if err == nil {
				got, readErr := HCL(string(text))
				if err = readErr; err == nil {
					require.Equal(t, want, got, name)
				}
			}
			if wrong == "" {
				require.NoError(t, err, name)
			} else {
				require.ErrorContains(t, err, wrong, name)
			}
		}
	}
}

// The rules of a policy go to the servers as they are, but for comments in JSON.
func TestRules(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"# all\nkey_prefix \"\" { policy = \"read\" }": "# all\nkey_prefix \"\" { policy = \"read\" }",
		"{\"acl\": \"read\" // all\n}":                 "{\"acl\": \"read\"       \n}",
		"key \"a\" {":                                  "key \"a\" {", // what servers judge
		"acl = ‘read’":                                 "",
	} {
		got, err := Rules(text)
		if want == "" {
			require.ErrorContains(t, err, `At 1:7: illegal char: write " in place of ‘`)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestDeepFilesAreRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{strings.Repeat("a {", 100), "// a comment\n" + strings.Repeat(`{"a":`, 100)} {
		_, err := Object(text)
		require.ErrorContains(t, err, "nested more than 64 levels deep")
	}
}
