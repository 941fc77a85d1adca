package envoy

import (
	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// Envoy 1.40 reads expressions and headers as bytes, but its regular expression library can also be set to read UTF-8.
// The rules have a spelling for each, and find out themselves which one counts.

// readsLetters holds for all requests if Envoy reads UTF-8, and otherwise for none: then "{0}" removes only the second
// byte of the letter, and no method ends in the first one.
var readsLetters = decide.Header{HeaderPermission: entry.HeaderPermission{Name: ":method", Regex: ".*ä{0}"}}

// letterRule matches the requests that pass a test of a header, however Envoy reads it. Those for which it cannot
// tell, such as some with invalid UTF-8, match only with wide.
func (r *ruler) letterRule(h decide.Header, wide bool) *rbac.Permission {
	if !h.Letters || r.Registration.Kind == state.KindDirect { // gRPC reads UTF-8
		return r.headerRule(h)
	}
	with := func(expression string) *rbac.Permission {
		spelled := h
		spelled.Regex, spelled.IgnoreCase = expression, false
		return r.headerRule(spelled)
	}
	narrow, loose, doubtful := decide.InBytes(h.Regex)
	bytes := with(narrow)
	switch {
	case narrow == loose:
	case wide && !h.Invert:
		bytes = anyOf(bytes, everyOf(with(doubtful), with(loose)))
	case !wide && h.Invert:
		bytes = everyOf(bytes, anyOf(with(doubtful), with(loose)))
	}
	letters := r.headerRule(readsLetters)
	return anyOf(everyOf(letters, r.headerRule(h)), everyOf(not(letters), bytes))
}
