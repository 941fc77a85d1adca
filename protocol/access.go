package protocol

import "strings"

// Access is a read or a write of a key, as a study and the models lab.Register and lab.Keys send it. Its text is
// "read KEY" or "write KEY VALUE". If there is only one key, Key is empty, and the text is "read" or "write VALUE".
//
// The response to a write is "ok". The response to a read is the key's value, which is "" before the first write.
type Access struct {
	// Key and Value contain no spaces.
	Key, Value string
	Writes     bool
}

// ParseAccess reads the Request of a Call, and reports whether that request is an Access.
func ParseAccess(request any) (_ Access, ok bool) {
	text, _ := request.(string)
	verb, rest, _ := strings.Cut(text, " ")
	first, second, hasSecond := strings.Cut(rest, " ")
	switch {
	case verb == "read" && !hasSecond:
		return Access{Key: first}, true
	case verb != "write" || first == "" || strings.Contains(second, " "):
		return Access{}, false
	case hasSecond:
		return Access{Key: first, Value: second, Writes: true}, true
	}
	return Access{Value: first, Writes: true}, true
}

// String returns the text of the request.
func (a Access) String() string {
	key := strings.TrimSuffix(" "+a.Key, " ")
	if a.Writes {
		return "write" + key + " " + a.Value
	}
	return "read" + key
}

// Apply executes the request on the values of all keys, and returns the response.
func (a Access) Apply(values map[string]string) string {
	if !a.Writes {
		return values[a.Key]
	}
	values[a.Key] = a.Value
	return "ok"
}
