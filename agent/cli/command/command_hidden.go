package command

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"concord/catalog"
	"concord/catalog/acl"
)

// scope is what a token must be allowed to read to see all of a list.
type scope struct {
	kind acl.Resource
	name string // of the only record that counts; empty: all do. For keys it is a prefix.
}

// warnOfHidden says that ACLs may have left records out of what a command has listed. A list does not fail for lack of
// a permission.
func (c *call) warnOfHidden(records string, scopes ...scope) {
	if text := c.hidden(records, scopes...); text != "" {
		c.ui.Warn(text)
	}
}

// hidden says why a list may lack records; empty: it is whole.
func (c *call) hidden(records string, scopes ...scope) string {
	switch {
	case c.api.Filtered():
		return "ACLs hide some " + records + ": the token may not read them."
	case c.api.HasACLs() && c.mayBeAnonymous() && !c.readsAll(scopes) && c.anonymous():
		return "Without a token, ACLs may hide " + records + ". Log in first: set CONSUL_HTTP_TOKEN or -token."
	}
	return ""
}

// readsAll asks the agent about the token's rules. Without a clear answer, it assumes that something is hidden.
func (c *call) readsAll(scopes []scope) bool {
	return c.api.KnowsReadAll() && !slices.ContainsFunc(scopes, func(s scope) bool {
		query, resource := url.Values{}, string(s.kind)
		if s.kind == acl.Key || s.name == "" {
			query.Set("read-all", "")
		}
		if s.kind == acl.Intentions {
			resource = "intention"
		}
		var decisions []struct{ Allow bool }
		out, err := c.api.Do(http.MethodPost, "/v1/internal/acl/authorize", query,
			[]map[string]string{{"Resource": resource, "Segment": s.name, "Access": "read"}})
		return err != nil || json.Unmarshal(out, &decisions) != nil || len(decisions) != 1 || !decisions[0].Allow
	})
}

// mayBeAnonymous tells whether the caller gives no token, or the secret of the anonymous token.
func (c *call) mayBeAnonymous() bool { return c.api.Token() == "" || c.api.Token() == "anonymous" }

// anonymous tells whether ACLs are on, and neither the caller nor the agent supplies a token.
func (c *call) anonymous() bool {
	if !c.mayBeAnonymous() {
		return false
	}
	var self struct{ AccessorID string }
	err := c.api.Get("/v1/acl/token/self", nil, &self)
	return isStatus(err, http.StatusForbidden) || self.AccessorID == catalog.AnonymousID
}
