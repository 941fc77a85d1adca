package entrytext

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"concord/internal/text/decode"
	"concord/internal/text/hcltext"
)

var (
	comment = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|(?://|#).*|/\*(?s:.*?)\*/`)
	// lastComma finds commas behind the last element of a list or an object, but first of all texts, which may have some.
	lastComma = regexp.MustCompile(`("(?:[^"\\\n]|\\.)*")|,(\s*[}\]])`)
)

// withoutComments puts spaces in place of comments, so all else stays where it is.
func withoutComments(text string) string {
	return comment.ReplaceAllStringFunc(text, func(found string) string {
		if found[0] == '"' {
			return found
		}
		blank := []byte(found)
		for i, c := range blank {
			if c != '\n' {
				blank[i] = ' '
			}
		}
		return string(blank)
	})
}

// Unmarshal reads JSON as people write it: with comments, and with a comma behind the last element. Its errors name the
// line.
func Unmarshal(text string, to any) error {
	text = lastComma.ReplaceAllString(withoutComments(text), "$1 $2")
	if _, err := decode.CheckJSON([]byte(text)); err != nil {
		return err
	}
	err := json.Unmarshal([]byte(text), to)
	wrong := (*json.SyntaxError)(nil)
	if !errors.As(err, &wrong) || strings.HasPrefix(wrong.Error(), "unexpected end") { // which everybody finds
		return err
	}
	line := 1 + strings.Count(text[:min(int(wrong.Offset), len(text))], "\n")
	switch advice := advise(text, line); {
	case advice != "":
		return fmt.Errorf("%w (line %d: %w)", err, line, advice)
	case line > 1:
		return fmt.Errorf("%w (line %d)", err, line)
	}
	return err
}

// Object reads what people write into files: HCL or JSON. The library for HCL reads JSON, too, but it takes each field
// of an object in a list for an element of the list.
func Object(text string) (values map[string]any, err error) {
	if isJSON(text) {
		return values, Unmarshal(text, &values)
	}
	err = hcltext.Decode(text, &values)
	if wrong := (*hcltext.Error)(nil); errors.As(err, &wrong) {
		if advice := advise(text, wrong.Pos.Line); advice != "" {
			err = fmt.Errorf("%w: %w", err, advice)
		}
	}
	return values, err
}

func isJSON(text string) bool {
	start := strings.TrimSpace(withoutComments(text))
	return strings.HasPrefix(start, "{") || start == "null"
}

// Rules returns the rules of an ACL policy as servers read them: JSON without comments. The error is only about signs
// that no text in HCL or JSON has. All else is for the servers to judge.
func Rules(text string) (string, error) {
	_, err := Object(text)
	if isJSON(text) {
		text = withoutComments(text)
	}
	if wrong := misprint(""); !errors.As(err, &wrong) {
		return text, nil
	}
	return text, err
}

// misprint says what to write in place of a sign.
type misprint string

func (m misprint) Error() string { return string(m) }

// strange are signs that word processors, web pages and chats put into a text.
var strange = regexp.MustCompile("\"(?:[^\"\\\\]|\\\\.)*\"|```|[“”„«»‘’'`\u00a0\u200b\ufeff]")

// advise says what is probably wrong in a line that cannot be read; empty: nothing that is known.
func advise(text string, line int) misprint {
	lines := strings.Split(text, "\n")
	if line < 1 || line > len(lines) {
		return ""
	}
	for _, sign := range strange.FindAllString(lines[line-1], -1) {
		switch {
		case sign[0] == '"':
		case sign == "```":
			return misprint("take out the marks " + sign + ", which are of another document")
		case strings.Contains("\u00a0\u200b\ufeff", sign):
			return misprint(fmt.Sprintf("write a usual space in place of the special one, %+q", sign))
		default:
			return misprint(`write " in place of ` + sign)
		}
	}
	return ""
}
