package httpapi

import (
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"concord/internal/keyname"
)

// kvPath is where keys are. What follows is the name of a key, whatever it looks like: see chooseKey.
const kvPath = "/v1/kv/"

// handleOddPath answers requests with an odd path. If it has characters that cannot be typed, it is refused. If it is
// not in its shortest form, the client is redirected to that. A write must not reach another place than its client
// thinks. So names in writes, and those of keys, are served as they are written.
func (s *Server) handleOddPath(w http.ResponseWriter, r *http.Request) bool {
	if isPlainPath(r.URL.Path) {
		return false
	}
	e, name := s.find(r.URL.Path)
	named := e != nil && name != "" && asWritten(r, e)
	if named && e.before == kvPath {
		return false
	}
	if !s.cfg.AnyCharacter && strings.IndexFunc(r.URL.Path, unprintable) >= 0 {
		s.refuse(w, r, "The path contains unprintable characters. Only key names may contain them, "+
			"unless disable_http_unprintable_char_filter is set in this agent's configuration", http.StatusBadRequest)
		return true
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	place := shortestPath(r.URL)
	if place == "" || named && !reads {
		return false
	}
	if hasParentPart(r.URL.EscapedPath()) && !reads {
		s.refuse(w, r, "The path contains a \"..\" segment, so the target of the write is ambiguous: write "+place,
			http.StatusBadRequest)
		return true
	}
	if widensDeletion(r, place) {
		s.refuse(w, r, "The path ends with an empty segment, and its short form selects more keys. To delete those, write "+
			place, http.StatusBadRequest)
		return true
	}
	redirect(w, r, place)
	return true
}

// widensDeletion tells whether a redirect would turn the deletion of a tree such as //v1/kv/app// into that of app/.
func widensDeletion(r *http.Request, place string) bool {
	return r.Method == http.MethodDelete && strings.HasPrefix(unescaped(place)+"/", kvPath) &&
		r.URL.Query().Has("recurse") && keyname.Widens(r.URL.EscapedPath())
}

// shortestPath is a path without the parts that lead nowhere; empty: it has none.
func shortestPath(u *url.URL) string {
	if !strings.Contains(u.Path, "//") && !strings.Contains(u.Path, "/.") {
		return ""
	}
	asked := u.EscapedPath() // an escaped slash is part of a name
	if place := "/" + keyname.Clean(asked); place != asked {
		return place
	}
	return ""
}

// isPlainPath recognizes most correct paths quickly.
func isPlainPath(path string) bool {
	last := byte(0)
	for i := range len(path) {
		c := path[i]
		if c < ' ' || c >= unicode.MaxASCII || last == '/' && (c == '/' || c == '.') {
			return false
		}
		last = c
	}
	return true
}

func unprintable(c rune) bool {
	if c < unicode.MaxASCII {
		return c < ' '
	}
	return !unicode.IsPrint(c)
}

// asWritten tells whether the slashes before the endpoint's argument are slashes in the request, too. An escaped one is
// part of a name, and a proxy before the agent may not know it as a slash.
func asWritten(r *http.Request, e *endpoint) bool {
	if r.URL.RawPath == "" {
		return true
	}
	folder := e.before[:strings.LastIndexByte(e.before, '/')]
	parts := strings.SplitN(r.URL.RawPath, "/", strings.Count(folder, "/")+2)
	written, err := url.PathUnescape(strings.Join(parts[:len(parts)-1], "/"))
	return err == nil && written == folder
}

func redirect(w http.ResponseWriter, r *http.Request, path string) {
	if r.URL.RawQuery != "" {
		path += "?" + r.URL.RawQuery
	}
	http.Redirect(w, r, path, http.StatusTemporaryRedirect)
}
