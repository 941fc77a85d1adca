package keyname

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Escape makes UTF-8 of a name, because JSON holds nothing else. It percent-encodes the bytes that are not UTF-8, and the
// percent sign. url.PathUnescape returns the name.
func Escape(name string) string {
	if utf8.ValidString(name) {
		return strings.ReplaceAll(name, "%", "%25")
	}
	var escaped []byte
	for name != "" {
		r, size := utf8.DecodeRuneInString(name)
		if r == '%' || r == utf8.RuneError && size == 1 {
			escaped = fmt.Appendf(escaped, "%%%02X", name[0])
		} else {
			escaped = append(escaped, name[:size]...)
		}
		name = name[size:]
	}
	return string(escaped)
}
