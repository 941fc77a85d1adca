package endpoint

import (
	"net/http"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"concord/catalog"
)

// anyBytesIn are the parameters that are no names. Scripts pass the output of other programs as a note.
var anyBytesIn = words("token note reason")

// checkUTF8 refuses a path or a parameter that is not UTF-8, and a path with control characters, which mostly come from
// the line ends of Windows. Keys are arbitrary bytes, as in Consul.
func (q *request) checkUTF8() error {
	const advice = "is not valid UTF-8: encode names as UTF-8, such as caf%C3%A9"
	if q.Route.Is(Keyed) {
		return nil
	}
	if !utf8.ValidString(q.Arg) {
		return BadRequest("The path %s", advice)
	}
	derived := q.Route.Is(newNames) && q.Route.subject == "" // the response does not tell whether a record has the name
	if !q.api.cfg.AnyCharacter && !derived && strings.ContainsFunc(q.Arg, unicode.IsControl) {
		return BadRequest("The path contains unprintable characters, and nothing has the name %q", q.Arg)
	}
	for name, values := range q.Params {
		invalid := slices.ContainsFunc(values, func(v string) bool { return !utf8.ValidString(v) })
		if invalid && !slices.Contains(anyBytesIn, name) {
			return BadRequest("The parameter %q %s", name, advice)
		}
	}
	return nil
}

// checkNames refuses names from the JSON body that were not UTF-8 there. Decoding has replaced those bytes, so that
// different names would become one. Other strings, such as the output of a check, may have any bytes.
func (q *request) checkNames(names ...string) error {
	for _, name := range names {
		if q.notUTF8 && strings.ContainsRune(name, utf8.RuneError) {
			return BadRequest("The name %q is not valid UTF-8: encode the request as UTF-8", name)
		}
	}
	return nil
}

// checkInstance is checkNames for a node and its service, which may be nil.
func (q *request) checkInstance(node string, s *catalog.NodeService) error {
	if s == nil {
		return q.checkNames(node)
	}
	return q.checkNames(node, s.ID, s.Service)
}

// runIfStored runs a request with a name that checkUTF8 refuses. Such names can be stored, so their records can be read,
// updated and deleted. A request that would create a record, or that finds none, gets the refusal.
func (q *request) runIfStored(r *Route, refusal error) (any, error) {
	if r.Is(newNames) {
		return nil, refusal
	}
	if r.Is(upsert) {
		if _, err := q.runIfStored(r.Resource.Route(http.MethodGet), refusal); err != nil {
			return nil, err
		}
	}
	body, err := q.run(r)
	if StatusOf(err) == http.StatusNotFound || err == nil && r.Method == http.MethodGet && isEmpty(body) {
		return nil, refusal
	}
	return body, err
}

// isEmpty tells whether a response has no record.
func isEmpty(body any) bool {
	switch v := reflect.Indirect(reflect.ValueOf(body)); v.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Slice, reflect.Map:
		return v.Len() == 0
	case reflect.Struct:
		_, raw := body.(Raw) // its handler has chosen the status
		return v.IsZero() && v.NumField() > 0 && !raw
	}
	return false
}
