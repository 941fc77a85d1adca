package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"concord/agent/api/endpoint"
	"concord/agent/internal/keyname"
)

// handleOddPath serves requests whose path is not in its shortest form: the client is redirected to that. A write must
// not reach another place than its client thinks. So names in writes, and those of keys, are served as they are written.
func (s *Server) handleOddPath(w http.ResponseWriter, r *http.Request) bool {
	place := shortestPath(r.URL)
	if place == "" {
		return false
	}
	e, name := endpoint.Find(r.URL.Path)
	named := e != nil && name != "" && asWritten(r.URL, e)
	if named && e.Route(http.MethodGet).Is(endpoint.Keyed) {
		return false
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if named && !reads {
		return false
	}
	if endpoint.HasParentPart(r.URL.EscapedPath()) && !reads {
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
	return r.Method == http.MethodDelete && strings.HasPrefix(endpoint.Unescaped(place)+"/", endpoint.KVPath) &&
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

// asWritten tells whether the slashes before the endpoint's argument are slashes in the request, too. An escaped one is
// part of a name, and a proxy before the agent may not know it as a slash.
func asWritten(u *url.URL, e *endpoint.Resource) bool {
	if u.RawPath == "" {
		return true
	}
	folder := e.Prefix[:strings.LastIndexByte(e.Prefix, '/')]
	parts := strings.SplitN(u.RawPath, "/", strings.Count(folder, "/")+2)
	written, err := url.PathUnescape(strings.Join(parts[:len(parts)-1], "/"))
	return err == nil && written == folder
}

func redirect(w http.ResponseWriter, r *http.Request, path string) {
	if r.URL.RawQuery != "" {
		path += "?" + r.URL.RawQuery
	}
	http.Redirect(w, r, path, http.StatusTemporaryRedirect)
}

// chooseKey turns a request for a key such as a//b or a/./b into one for a/b, unless the stored keys show that it means
// the name as written. It runs for every method, so that one URL names one key. It runs before the audit record and the
// handler, so that they see only that key. A redirect would not do: many clients take it for a success, and write
// nothing.
func (x *exchange) chooseKey() error {
	if !x.in.Route.Is(endpoint.Keyed) || shortestPath(x.r.URL) == "" || endpoint.HasParentPart(x.in.Arg) {
		return nil
	}
	defer x.conn.pauseDeadline()()
	name := strings.SplitN(x.r.URL.EscapedPath(), "/", 4)[3]
	short, err := x.meansShortKey(name)
	x.call.NoteDelay() // the client may have given up meanwhile
	if err != nil || !short {
		return err
	}
	u := *x.r.URL
	u.RawPath = endpoint.KVPath + keyname.Clean(name)
	u.Path = endpoint.Unescaped(u.RawPath)
	x.r = x.r.WithContext(x.r.Context())
	x.r.URL, x.r.RequestURI, x.in.Arg = &u, u.RequestURI(), u.Path[len(endpoint.KVPath):]
	if x.s.api.Blocks(u.Path) {
		return endpoint.ErrBlocked
	}
	return nil
}

// meansShortKey looks up the keys in a call of its own, which leaves no trace in the response.
func (x *exchange) meansShortKey(name string) (bool, error) {
	lookup := x.call // it holds nothing yet, and shares the request's deadline and trace
	defer lookup.End()
	if err := x.parse(&lookup); err != nil {
		return false, err
	}
	if x.method() == http.MethodGet && x.conn != nil {
		x.conn.ahead.allow()
		defer x.conn.outlastHalfClose(&lookup)()
		if err := x.admitRead(&lookup); err != nil {
			return false, err
		}
	}
	return x.s.api.MeansShortKey(&lookup, &x.in, name)
}
