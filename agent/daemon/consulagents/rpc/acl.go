package rpc

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/catalog"
)

func init() {
	serves(map[string]method{
		"ACL.BootstrapTokens":   with(bootstrap),
		"ACL.Login":             with(login),
		"ACL.Logout":            plain("POST /v1/acl/logout"),
		"ACL.Authorize":         with(authorize),
		"ACL.ReplicationStatus": with(replication),

		"ACL.TokenList":   with(listTokens),
		"ACL.TokenSet":    with(writeToken),
		"ACL.TokenClone":  with(cloneToken),
		"ACL.TokenDelete": removes("DELETE /v1/acl/token/{accessor}", ""),

		"ACL.PolicyList":   lists("GET /v1/acl/policies", "Policies"),
		"ACL.PolicyRead":   reads("GET /v1/acl/policy/{policy}", "GET /v1/acl/policy/name/{name}", "Policy"),
		"ACL.PolicySet":    with(writePolicy),
		"ACL.PolicyDelete": removes("DELETE /v1/acl/policy/{policy}", ""),

		"ACL.RoleList":   with(listRoles),
		"ACL.RoleRead":   reads("GET /v1/acl/role/{role}", "GET /v1/acl/role/name/{name}", "Role"),
		"ACL.RoleSet":    with(writeRole),
		"ACL.RoleDelete": removes("DELETE /v1/acl/role/{role}", ""),

		"ACL.AuthMethodList":   lists("GET /v1/acl/auth-methods", "AuthMethods"),
		"ACL.AuthMethodRead":   reads("GET /v1/acl/auth-method/{method}", "", "AuthMethod"),
		"ACL.AuthMethodSet":    with(writeAuthMethod),
		"ACL.AuthMethodDelete": removes("DELETE /v1/acl/auth-method/{method}", true),

		"ACL.BindingRuleList":   with(listBindingRules),
		"ACL.BindingRuleRead":   reads("GET /v1/acl/binding-rule/{rule}", "", "BindingRule"),
		"ACL.BindingRuleSet":    with(writeBindingRule),
		"ACL.BindingRuleDelete": removes("DELETE /v1/acl/binding-rule/{rule}", true),
	})
}

// subject names a record of ACLs. Each method uses one of the fields.
type subject struct {
	TokenID, PolicyID, RoleID, BindingRuleID, AuthMethodName string
	PolicyName, RoleName                                     string
}

// in is what belongs into the braces of a route.
func (s *subject) in(route string) string {
	return map[string]string{"{accessor}": s.TokenID, "{policy}": s.PolicyID, "{role}": s.RoleID,
		"{rule}": s.BindingRuleID, "{method}": s.AuthMethodName, "{name}": cmp.Or(s.PolicyName, s.RoleName),
	}[path.Base(route)]
}

// reads is a method that reads a record into a field, by its ID or else by its name.
func reads(byID, byName, field string) method {
	return with(func(c *call, s *subject) (any, error) {
		route := byID
		if s.in(byID) == "" && byName != "" {
			route = byName
		}
		v, err := c.Endpoint(route, s.in(route), nil, nil)
		return c.found(field, v, err)
	})
}

// removes is a method that deletes a record. Agents look only at the type of its reply.
func removes(route string, reply any) method {
	return with(func(c *call, s *subject) (any, error) {
		_, err := c.Endpoint(route, s.in(route), nil, nil)
		if missing(err) {
			err = fmt.Errorf("%w: %w", err, catalog.ErrNoToken) // by these words agents know that it is not there
		}
		return reply, err
	})
}

func bootstrap(c *call, b *struct{ BootstrapSecret string }) (any, error) {
	token, err := c.Endpoint("PUT /v1/acl/bootstrap", "", nil, b)
	if err != nil { // the agent puts these words before it
		return nil, errors.New(strings.TrimPrefix(err.Error(), "Permission denied: "))
	}
	return token, nil
}

func login(c *call, l *struct{ Auth endpoint.ACLLoginParams }) (any, error) {
	if c.options.Token != "" {
		return nil, errors.New("do not provide a token when logging in")
	}
	return c.Endpoint("POST /v1/acl/login", "", nil, l.Auth)
}

func authorize(c *call, a *struct {
	Requests []struct{ Resource, Segment, Access string }
}) (any, error) {
	return c.Endpoint("POST /v1/internal/acl/authorize", "", nil, a.Requests)
}

func replication(c *call, _ *struct{}) (any, error) {
	if !c.config().ACLs {
		return done, nil // nothing is copied
	}
	return c.Endpoint("GET /v1/acl/replication", "", nil, nil)
}

func listTokens(c *call, l *struct{ Policy, Role, AuthMethod, ServiceName string }) (any, error) {
	v, err := c.Endpoint("GET /v1/acl/tokens", "", c.params("policy", l.Policy, "role", l.Role,
		"authmethod", l.AuthMethod, "servicename", l.ServiceName), nil)
	return c.indexed("Tokens", v, err)
}

type tokenChange struct {
	ACLToken struct {
		catalog.Token
		ExpirationTTL time.Duration
		Rules, Type   string `json:",omitempty"` // of legacy tokens; the endpoint refuses them
	}
	Create bool
}

func writeToken(c *call, w *tokenChange) (any, error) {
	if w.Create || w.ACLToken.AccessorID == "" {
		return c.Endpoint("PUT /v1/acl/token", "", nil, w.ACLToken)
	}
	return c.Endpoint("PUT /v1/acl/token/{accessor}", w.ACLToken.AccessorID, nil, w.ACLToken)
}

func cloneToken(c *call, w *tokenChange) (any, error) {
	return c.Endpoint("PUT /v1/acl/token/{accessor}/clone", w.ACLToken.AccessorID, nil,
		struct{ Description string }{w.ACLToken.Description})
}

// The endpoints that change a policy or a role create one if the path has no ID.

func writePolicy(c *call, w *struct{ Policy catalog.Policy }) (any, error) {
	return c.Endpoint("PUT /v1/acl/policy/{policy}", w.Policy.ID, nil, w.Policy)
}

func writeRole(c *call, w *struct{ Role catalog.Role }) (any, error) {
	return c.Endpoint("PUT /v1/acl/role/{role}", w.Role.ID, nil, w.Role)
}

func listRoles(c *call, l *struct{ Policy string }) (any, error) {
	v, err := c.Endpoint("GET /v1/acl/roles", "", c.params("policy", l.Policy), nil)
	return c.indexed("Roles", v, err)
}

func writeAuthMethod(c *call, w *struct{ AuthMethod catalog.AuthMethod }) (any, error) {
	return c.Endpoint("PUT /v1/acl/auth-method", "", nil, w.AuthMethod)
}

func listBindingRules(c *call, l *struct{ AuthMethod string }) (any, error) {
	v, err := c.Endpoint("GET /v1/acl/binding-rules", "", c.params("authmethod", l.AuthMethod), nil)
	return c.indexed("BindingRules", v, err)
}

func writeBindingRule(c *call, w *struct{ BindingRule catalog.BindingRule }) (any, error) {
	if w.BindingRule.ID == "" {
		return c.Endpoint("PUT /v1/acl/binding-rule", "", nil, w.BindingRule)
	}
	return c.Endpoint("PUT /v1/acl/binding-rule/{rule}", w.BindingRule.ID, nil, w.BindingRule)
}
