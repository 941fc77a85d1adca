package sidecar

import (
	"net/http"
	"net/textproto"
	"net/url"
	"regexp"
	"strings"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// normalization says how to read the paths and headers of requests, as the mesh entry has it.
type normalization struct{ entry.RequestNormalization }

func newNormalization(s *state.Proxy) (n normalization) {
	if m := s.Mesh; m != nil && m.HTTP != nil && m.HTTP.Incoming != nil && m.HTTP.Incoming.RequestNormalization != nil {
		n.RequestNormalization = *m.HTTP.Incoming.RequestNormalization
	}
	return n
}

var (
	hiddenSlash = regexp.MustCompile("(?i)%2f|%5c")
	manySlashes = regexp.MustCompile("/{2,}")
)

// apply changes a request before anything looks at it. It returns false if it has answered the request itself.
func (n *normalization) apply(w http.ResponseWriter, r *http.Request) bool {
	refuse := func(why string) bool {
		http.Error(w, why, http.StatusBadRequest)
		return false
	}
	if r.URL.Opaque != "" { // rules would see no path, and the service would get one
		return refuse("a path must begin with a slash")
	}
	unlist(r.Header)
	if !n.headers(r.Header) {
		return refuse("the mesh entry allows no headers with underscores")
	}
	if path, _, _ := strings.Cut(r.RequestURI, "?"); strings.Contains(path, `\`) {
		return refuse("a path must not have a backslash: encode it as %5C")
	}
	hidden := hiddenSlash.MatchString(r.URL.EscapedPath())
	action := n.PathWithEscapedSlashesAction
	switch {
	case hidden && action == "REJECT_REQUEST":
		return refuse("the mesh entry allows no encoded slashes in paths")
	case hidden && strings.HasPrefix(action, "UNESCAPE_"):
		replace(r.URL, hiddenSlash)
	}
	decide.Normalize(r)
	if n.MergeSlashes {
		replace(r.URL, manySlashes)
	}
	if hidden && action == "UNESCAPE_AND_REDIRECT" {
		// With two slashes, the rest would be the name of a host.
		w.Header().Set("Location", "/"+strings.TrimLeft(r.URL.RequestURI(), "/"))
		w.WriteHeader(http.StatusTemporaryRedirect)
		return false
	}
	return true
}

// headers drops headers with underscores, or returns false if there must not be any. Some services take "_" for "-".
func (n *normalization) headers(h http.Header) bool {
	for name := range h {
		switch {
		case !strings.Contains(name, "_"):
		case n.HeadersWithUnderscoresAction == "REJECT_REQUEST":
			return false
		case n.HeadersWithUnderscoresAction == "DROP_HEADER":
			delete(h, name)
		}
	}
	return true
}

// unlist drops the headers that a client lists in "Connection". The service does not get them, so intentions must not
// see them. What the proxy adds later stays.
func unlist(h http.Header) {
	listed := h["Connection"]
	if listed == nil {
		return
	}
	h.Del("Connection")
	for name := range strings.SplitSeq(strings.Join(listed, ","), ",") {
		switch name = textproto.TrimString(name); {
		case strings.EqualFold(name, "Upgrade"):
			h["Connection"] = []string{"Upgrade"}
		case !strings.EqualFold(name, "TE"): // it says whether the client takes trailers
			h.Del(name)
		}
	}
}

// replace writes "/" where an expression fits the path.
func replace(u *url.URL, from *regexp.Regexp) {
	raw := from.ReplaceAllLiteralString(u.EscapedPath(), "/")
	if path, err := url.PathUnescape(raw); err == nil {
		u.Path, u.RawPath = path, raw
	}
}
