package endpoint

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"unicode/utf8"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/text/decode"
)

// Parsing can take a thousand times a body's length in memory, so the permission is checked first. But only a refusal
// after parsing can name the exact permission, as Consul's does. Bodies within these limits keep that order.
const (
	shortBody = 16 << 10
	fewValues = 512
)

// maxOpenValues bounds the values in the JSON of a route that needs no permission.
const maxOpenValues = 8192

// jsonBody reads a body of at most limit bytes that is safe to parse.
func (q *request) jsonBody(limit int64) ([]byte, error) {
	body, err := q.Body.ReadAll(limit, "")
	if err != nil {
		return nil, err
	}
	return body, q.checkJSON(body)
}

// checkJSON refuses JSON that is expensive to parse, or that is long and comes from a client without permission.
func (q *request) checkJSON(body []byte) error {
	needs, bounded := q.Route.needs, q.call.Caller.Relayed // the decoder of RPCs has bounded those of other agents
	q.notUTF8 = !utf8.Valid(body)
	values, err := decode.CheckJSON(body)
	if !bounded && len(needs) > 0 && (isCostly(body) || values > fewValues) {
		if err := q.authorizeAny(needs); err != nil {
			return err
		}
	}
	if err != nil {
		return BadRequest("Request decode failed: %v", err)
	}
	if !bounded && len(needs) == 0 && values > maxOpenValues {
		return BadRequest("Request decode failed: the JSON has more than %d values", maxOpenValues)
	}
	return nil
}

// regexpFlags finds "(?" in JSON. A short regular expression with flags can take seconds (pattern.Folding).
var regexpFlags = regexp.MustCompile(`(\(|\\u0028)(\?|\\u003[fF])`)

// isCostly tells whether a body may be expensive to parse and check.
func isCostly(body []byte) bool {
	return len(body) > shortBody || bytes.ContainsAny(body, `(\`) && regexpFlags.Match(body)
}

// authorizeAny lets a costly body be parsed only if the client has one of the permissions for some name. The exact
// permission is checked later.
func (q *request) authorizeAny(anyOf []acl.Need) error {
	if !q.api.cfg.ACLs {
		return nil
	}
	judge := func(rights *catalog.Rights, err error) error {
		has := func(n acl.Need) bool { return rights.NeedAny(n.Resource, n.Access) == nil }
		if err != nil || slices.ContainsFunc(anyOf, has) {
			return err
		}
		return rights.NeedAny(anyOf[0].Resource, anyOf[0].Access)
	}
	err := judge(q.agent().Rights(q.ctx()))
	// The agent's cache can be stale. Tokens and policies can be local to the datacenter that applies the request.
	for _, dc := range slices.Compact([]string{q.call.Datacenter(),
		cmp.Or(q.api.cfg.PrimaryDatacenter, q.api.cfg.Datacenter)}) {
		if err != nil && judge(q.rightsIn(dc)) == nil {
			return nil
		}
	}
	return err
}

// rightsIn returns the client's rights in a datacenter; empty: in this one.
func (q *request) rightsIn(dc string) (*catalog.Rights, error) {
	defer func(asked string) { q.call.RemoteDC = asked }(q.call.RemoteDC)
	q.call.RemoteDC = ""
	q.call.InDatacenter(dc)
	return q.rights()
}
