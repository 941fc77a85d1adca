package endpoint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"concord/agent/mesh/authority"
	"concord/catalog"
	"concord/internal/text/spelling"
)

// authorizeConnection tells the proxy of a service whether the owner of a certificate may connect. The agent keeps the
// intentions, so it also knows while no server responds.
func authorizeConnection(q *request) (any, error) {
	var body struct{ Target, ClientCertURI, ClientCertSerial string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.Target == "" {
		return nil, BadRequest("Target service must be specified")
	}
	who, err := serviceIn(body.ClientCertURI)
	if err != nil {
		return nil, err
	}
	q.call.Cacheable, q.call.Cached = true, true
	list, err := q.intentions(&catalog.IntentionsQuery{Destination: body.Target, Proxy: true})
	if err != nil {
		return nil, err
	}
	result := q.decide(who, list)
	if !result.Authorized {
		return result, nil
	}
	// Intentions without a peer are about services of this cluster, as certificates of its own authority prove.
	roots, err := q.agent().Roots(q.ctx(), 0, 0)
	if err != nil {
		return nil, uncertified(err)
	}
	if !slices.ContainsFunc(roots.List, func(r *catalog.Root) bool {
		return strings.EqualFold(authority.TrustDomain(r.ExternalTrustDomain), who.TrustDomain)
	}) || who.Namespace != defaultNamespace {
		return authorization{Reason: "No service of this cluster has the identity " + body.ClientCertURI}, nil
	}
	return result, nil
}

// authorization tells whether a service may connect.
type authorization struct {
	Authorized bool
	Reason     string
}

// decide finds the intention that counts for a service.
func (q *request) decide(who *authority.Service, list []*intention) (result authorization) {
	for _, i := range list {
		named := i.SourceName == "*" || spelling.SameService(i.SourceName, who.Name)
		if !named || i.SourcePeer != "" || who.Namespace != defaultNamespace {
			continue
		}
		pair := fmt.Sprintf("%s/%s => %s/%s", i.SourceNS, i.SourceName, i.DestinationNS, i.DestinationName)
		if len(i.Permissions) > 0 { // the proxy decides for each request, and nobody may connect without any
			result.Reason = fmt.Sprintf("Matched L7 intention: %s (Precedence: %d, Permissions: %d)", pair,
				i.Precedence,
				len(i.Permissions))
			return result
		}
		result.Authorized = i.Action == "allow"
		result.Reason = fmt.Sprintf("Matched L4 intention: %s (Precedence: %d, Action: %s)", pair, i.Precedence,
			strings.ToUpper(i.Action))
		if result.Authorized && i.JWT != nil { // a connection has none
			result.Authorized, result.Reason = false, result.Reason+", "+
				"which requires a JSON Web Token with each request"
		}
		return result
	}
	result.Authorized, result.Reason = q.api.cfg.OpenMesh(), "Default behavior configured by ACLs"
	if q.api.cfg.IntentionPolicy != "" {
		result.Reason = "Default intention policy"
	}
	return result
}

// OpenMesh tells whether services may connect if no intention says otherwise.
func (c *Config) OpenMesh() bool {
	policy := c.DefaultPolicy
	if !c.ACLs {
		policy = "allow"
	}
	return cmp.Or(c.IntentionPolicy, policy) == "allow"
}

// serviceIn reads the service from the URI in its certificate.
func serviceIn(uri string) (*authority.Service, error) {
	who, ok := authority.Identify(uri)
	switch {
	case !ok:
		return nil, BadRequest("ClientCertURI not a valid Connect identifier")
	case who == nil:
		return nil, BadRequest("ClientCertURI not a valid Service identifier")
	}
	return who, nil
}
