package decode

import (
	"encoding/json"
	"fmt"
	"strings"

	"concord/internal/text/spelling"
)

// MaxDepth is how deeply new JSON may nest objects and lists. Archives restore values up to this depth.
const MaxDepth = 64

// Decoders name each value by its path, and indentation grows with the path, too. So the cost of a text is the total
// length of all paths, which is quadratic for many values below a long key. These constants bound it.
const (
	pathsBase    = 4 << 20
	pathsPerByte = 16
	pathPerLevel = 4
)

// CheckJSON refuses JSON that would be expensive to decode or to indent, and counts its values. Like a json.Decoder it
// looks at the first value only. It does not check the syntax.
func CheckJSON(text []byte) (values int, err error) { return checkJSON(text, checkEmbedded) }

// checkJSON calls member for each key whose value is a string. Both are quoted.
func checkJSON(text []byte, member func(key, value []byte) error) (values int, err error) {
	var outer [MaxDepth]int // the paths of the enclosing values
	var key []byte
	depth, path, paths := 0, 0, int64(0)
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			start := i
			i = endOfString(text, i)
			quoted := text[start:min(i+1, len(text))]
			if key == nil {
				key = quoted
			} else if err := member(key, quoted); err != nil {
				return 0, err
			} else {
				key = nil
			}
			continue
		case '{', '[':
			if depth == MaxDepth {
				return 0, fmt.Errorf("the JSON is nested more than %d levels deep at byte %d", MaxDepth, i+1)
			}
			outer[depth] = path
			depth, path = depth+1, path+len(key)+pathPerLevel
		case '}', ']':
			if depth--; depth <= 0 {
				return values, nil
			}
			path = outer[depth]
			continue
		case ',':
		default:
			continue
		}
		values, key = values+1, nil
		if paths += int64(path); paths > pathsBase+pathsPerByte*int64(len(text)) {
			return 0, fmt.Errorf("the JSON has too many values below long keys or deep nesting at byte %d", i+1)
		}
	}
	return values, nil
}

// checkEmbedded checks the settings that hold JSON in a string, such as envoy_listener_json and JSONFormat.
func checkEmbedded(key, value []byte) error {
	if len(value) <= MaxDepth {
		return nil
	}
	var name, inner string
	if json.Unmarshal(key, &name) != nil || !strings.Contains(spelling.Key(name), "json") ||
		json.Unmarshal(value, &inner) != nil {
		return nil
	}
	// Some of them are lists without brackets.
	if _, err := checkJSON([]byte("["+inner+"]"), func(_, _ []byte) error { return nil }); err != nil {
		return fmt.Errorf("%.64s: %w", name, err)
	}
	return nil
}

// endOfString finds the quote that ends the string that begins at i.
func endOfString(text []byte, i int) int {
	for i++; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}
