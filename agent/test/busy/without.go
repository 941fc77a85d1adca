package busy

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"slices"
)

// Without removes the records of all loads from a list or map in JSON, so that a test can compare the rest.
func Without(body []byte) []byte {
	ours := func(text json.RawMessage) bool { return bytes.Contains(text, []byte(namePrefix)) }
	var list []json.RawMessage
	var byName map[string]json.RawMessage
	var rest any
	switch {
	case os.Getenv(Variable) == "": // in the mode, all bodies get the same form
		return body
	case json.Unmarshal(body, &list) == nil:
		rest = slices.DeleteFunc(list, ours)
	case json.Unmarshal(body, &byName) == nil:
		maps.DeleteFunc(byName, func(name string, _ json.RawMessage) bool { return ours([]byte(name)) })
		rest = byName
	default:
		return body
	}
	text, _ := json.Marshal(rest) // it was JSON before
	return text
}
