package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/agent/node/local"
	"concord/catalog/acl"
)

// strayTokens compares the global tokens of secondary datacenters with those of their primary.
type strayTokens struct {
	found     []string // a sentence for each token that the primary lacks
	managers  []string // a sentence for each local management token in a secondary
	unchecked []string // a sentence for each datacenter that could not be compared
	emptied   []string // a sentence for each that keeps the tokens of a lost primary, which are no strays
}

type token struct {
	AccessorID, Description, AuthMethod string
	Policies                            []struct{ ID string }
	Local                               bool
	CreateTime                          time.Time
}

// check compares all datacenters that an agent knows.
func (s *strayTokens) check(ctx context.Context, api API) {
	listing, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var datacenters []string
	if err := get(listing, api, "/v1/catalog/datacenters", nil, &datacenters); err != nil {
		s.unchecked = append(s.unchecked, fmt.Sprintf("The datacenters could not be listed: %v.", err))
		return
	}
	for _, dc := range datacenters {
		err := s.compare(ctx, api, dc)
		if errors.Is(err, errDenied) {
			err = errors.New("the token lacks acl:read there or in the primary")
		}
		if err != nil {
			s.unchecked = append(s.unchecked, fmt.Sprintf("The tokens of %s were not checked: %v.", dc, err))
		}
	}
}

// compare reads the secondary first, so that a token that is created meanwhile is not reported.
func (s *strayTokens) compare(ctx context.Context, api API, dc string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	in := func(dc string) url.Values { return url.Values{"dc": {dc}} }
	var replication struct{ SourceDatacenter string }
	if err := get(ctx, api, "/v1/acl/replication", in(dc), &replication); err != nil {
		return err
	}
	if replication.SourceDatacenter == "" { // it is a primary
		return nil
	}
	var here, inPrimary []token
	if err := get(ctx, api, "/v1/acl/tokens", in(dc), &here); err != nil {
		return err
	}
	if err := get(ctx, api, "/v1/acl/tokens", in(replication.SourceDatacenter), &inPrimary); err != nil {
		return err
	}
	var kept struct{ LostCluster string }
	if get(ctx, api, "/v1/internal/config-replication", in(dc), &kept) == nil && kept.LostCluster != "" {
		s.emptied = append(s.emptied, describeLoss(replication.SourceDatacenter, dc, kept.LostCluster))
	}
	known := map[string]bool{}
	for _, t := range inPrimary {
		known[t.AccessorID] = true
	}
	for _, t := range here {
		if t.Local && slices.Contains(t.Policies, struct{ ID string }{acl.ManagementID}) {
			s.managers = append(s.managers, fmt.Sprintf("The local token %s (%q, created %s) in %s can read the secrets of "+
				"the primary's tokens there.", t.AccessorID, t.Description, t.CreateTime.UTC().Format(time.RFC3339), dc))
		}
		// Only the primary issues global tokens at a login.
		if t.Local || known[t.AccessorID] || t.AuthMethod != "" || kept.LostCluster != "" {
			continue
		}
		origin := "created"
		if strings.HasPrefix(t.Description, "Bootstrap Token") {
			origin = "bootstrapped"
		}
		s.found = append(s.found, fmt.Sprintf("The global token %s (%q, %s %s) is in %s, but not in the primary %s.",
			t.AccessorID, t.Description, origin, t.CreateTime.UTC().Format(time.RFC3339), dc, replication.SourceDatacenter))
	}
	return nil
}

func foundStrays(c *cluster) []string     { return c.tokens.found }
func localManagers(c *cluster) []string   { return c.tokens.managers }
func uncheckedStrays(c *cluster) []string { return c.tokens.unchecked }

func (v *view) servesACLs() bool { return v.self.DebugConfig.ACLsEnabled && v.leader != "" }

var agentTokenRule = rule{"agent-token-denied", Warning,
	"The servers deny a token from acl.tokens of an agent that you named: it was deleted, has expired, or lacks a " +
		"permission.",
	deniedTokens(local.RoleAgent, local.RoleDefault, local.RoleConfigured), nil,
	"Until you replace it, failing instances may stay in DNS. Create the agent token with " +
		"'PROGRAM acl token create -node-identity=NODE:DATACENTER'; the others need write permission on what they sync. " +
		"Run 'PROGRAM acl set-agent-token ROLE SECRET' at that agent, with the role that is named. Put the secret into " +
		"acl.tokens, too, unless acl.enable_token_persistence is set. All requests without a token get the permissions " +
		"of the default token, so rather register a service again with a token of its own."}

var serviceTokenRule = rule{"service-token-denied", Note,
	"The servers deny the token with which a service or check was registered at an agent that you named.",
	deniedTokens(local.RoleService, local.RoleCheck), nil,
	"An instance that has failed may stay out of the catalog until it has a valid token. Create one with " +
		"'PROGRAM acl token create -service-identity=NAME', and register the whole definition again at that agent: " +
		"'PROGRAM services register -token=SECRET FILE'. If it is in the agent's configuration, change its token there " +
		"and run 'PROGRAM reload'. Register a separate check again, too; one of the node needs node:write."}

// dnsTokenRule is a note, because many clusters with ACLs do not use DNS.
var dnsTokenRule = rule{"dns-token-denied", Note,
	"An agent that you named serves DNS with a token that may read no service, or no node.",
	each(func(v *view) string {
		if v.dnsToken == "" {
			return ""
		}
		return fmt.Sprintf("DNS at %s finds no service: it uses %s.", v.name(), v.dnsToken)
	}), nil,
	"If you use DNS, create a token with 'PROGRAM acl token create -templated-policy=builtin/dns', and run " +
		"'PROGRAM acl set-agent-token dns SECRET' at that agent. Put the secret into acl.tokens.dns, too, unless " +
		"acl.enable_token_persistence is set. Whoever reaches the DNS port can then look up all services. If you do not " +
		"use DNS, set ports.dns = -1, and restart the agent."}

// readDNSToken returns why the token for DNS finds no service.
func readDNSToken(ctx context.Context, api API) string {
	var checked self
	if get(ctx, api, "/v1/agent/self", url.Values{"dns-token": {""}}, &checked) != nil {
		return ""
	}
	return checked.Stats["agent"]["dns_token"]
}

// deniedTokens finds the tokens of some roles with which agents cannot sync.
func deniedTokens(roles ...local.Role) func(*cluster) []string {
	return func(c *cluster) (out []string) {
		for _, v := range c.views {
			for _, role := range roles {
				if what := v.self.Stats["agent"]["denied_token_"+string(role)]; what != "" {
					out = append(out, fmt.Sprintf("%s cannot use the %s token to sync %s.", v.name(), role, what))
				}
			}
		}
		return out
	}
}
