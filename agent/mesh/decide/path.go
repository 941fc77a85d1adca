package decide

import (
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
)

// PathOf is the path of a request decoded, and without "//", "." and "..".
func PathOf(r *http.Request) string {
	clean := path.Clean("/" + r.URL.Path)
	if strings.HasSuffix(r.URL.Path, "/") && clean != "/" {
		clean += "/"
	}
	return clean
}

// Normalize writes the path of a request as Envoy does, so that permissions and the service see the same one. It
// decodes what never has to be encoded, and removes "." and "..".
func Normalize(r *http.Request) {
	KeepEscapes(r.URL)
	given := r.URL.EscapedPath()
	if next := canonical(given); next != given {
		setPath(r.URL, next)
	}
}

// KeepEscapes encodes what a client should have encoded in a path, such as "|". With such a byte in it, net/url would
// encode the decoded path anew, and "%2F" would become a slash.
func KeepEscapes(u *url.URL) { u.RawPath = escape(u.RawPath) }

// escape encodes the bytes that an encoded path must not have.
func escape(path string) string {
	var b strings.Builder
	for _, c := range []byte(path) {
		if isPlain(c) || strings.IndexByte("/%!$&'()*+,;=:@[]", c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

// setPath gives a URL an encoded path, unless that is malformed.
func setPath(u *url.URL, escaped string) {
	if decoded, err := url.PathUnescape(escaped); err == nil {
		u.Path, u.RawPath = decoded, escaped
	}
}

// canonical normalizes an encoded path.
func canonical(escaped string) string {
	if !strings.Contains(escaped, "%") && !strings.Contains(escaped, "/.") {
		return escaped
	}
	var out []string
	parts := strings.Split(escaped, "/")
	for i, part := range parts {
		name, _, _ := strings.Cut(part, ";")
		if part = decodePlain(part); name != "." && name != ".." {
			name = part // parameters count as a part of encoded dots
		}
		switch {
		case name != "." && name != "..":
			out = append(out, part)
			continue
		case name == ".." && len(out) > 1:
			out = out[:len(out)-1]
		}
		if i == len(parts)-1 {
			out = append(out, "")
		}
	}
	return strings.Join(out, "/")
}

// decodePlain decodes letters, digits and the few signs that mean the same in either form.
func decodePlain(escaped string) string {
	if !strings.Contains(escaped, "%") {
		return escaped
	}
	var b strings.Builder
	for i := 0; i < len(escaped); i++ {
		if escaped[i] == '%' && i+2 < len(escaped) {
			if c := unhex(escaped[i+1])<<4 | unhex(escaped[i+2]); isPlain(c) {
				b.WriteByte(c)
				i += 2
				continue
			}
		}
		b.WriteByte(escaped[i])
	}
	return b.String()
}

// unhex is the value of a hexadecimal digit.
func unhex(c byte) byte {
	switch {
	case c >= 'a':
		return c - 'a' + 10
	case c >= 'A':
		return c - 'A' + 10
	}
	return c - '0'
}

// isPlain tells whether a byte of a path never has to be encoded.
func isPlain(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("-._~", c) >= 0
}

// ambiguous tells whether services may read an encoded path in more than one way.
func ambiguous(escaped string) bool {
	return strings.ContainsAny(escaped, `%;\`) || strings.Contains(escaped, "//")
}
