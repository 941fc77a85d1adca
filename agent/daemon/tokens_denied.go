package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"concord/agent/internal/telemetry"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/catalog/acl"
)

// maxDenialsShown bounds the denials of one role in /v1/agent/self. The log has all.
const maxDenialsShown = 5

func byRole(denials []local.Denial) map[local.Role][]local.Denial {
	roles := map[local.Role][]local.Denial{}
	for _, d := range denials {
		roles[d.Role] = append(roles[d.Role], d)
	}
	return roles
}

// denialStats tells the doctor what the agent cannot sync with the token of each role, and why.
func denialStats(denials []local.Denial) map[string]string {
	stats := map[string]string{}
	for role, all := range byRole(denials) {
		var parts []string
		for _, d := range all[:min(len(all), maxDenialsShown)] {
			parts = append(parts, fmt.Sprintf("%s (%s)", d.Subject, d.Why))
		}
		if more := len(all) - len(parts); more > 0 {
			parts = append(parts, fmt.Sprintf("and %d more", more))
		}
		stats["denied_token_"+string(role)] = strings.Join(parts, ", ")
	}
	return stats
}

// dnsDenial tells the doctor why the token for DNS can find no service. An instance also needs its node to be readable.
func (a *Agent) dnsDenial(ctx context.Context) (string, error) {
	if len(a.cfg.DNSAddrs) == 0 {
		return "", nil
	}
	which, rights, err := a.dnsRights(ctx)
	if denied := new(catalog.Denied); errors.As(err, &denied) {
		return which + ", which does not exist or has expired", nil
	} else if err != nil {
		return "", err
	}
	for _, kind := range []acl.Resource{acl.Service, acl.Node} {
		if rights.NeedAny(kind, acl.Read) != nil {
			return fmt.Sprintf("%s, which may read no %s", which, kind), nil
		}
	}
	return "", nil
}

// dnsRights names the token of DNS, and resolves it.
func (a *Agent) dnsRights(ctx context.Context) (which string, rights *catalog.Rights, err error) {
	which, secret := "the anonymous token", ""
	if t := a.tokens.now.Load(); t.DNS != "" {
		which, secret = "the dns token", t.DNS
	} else if t.Default != "" {
		which, secret = "the default token", t.Default
	}
	rights, err = (&authorizedAgent{agent: a, token: a.fingerprintOf(secret)}).rights(ctx)
	return which, rights, err
}

func denialGauges(set telemetry.Set, denials []local.Denial) {
	roles := byRole(denials)
	for _, role := range local.Roles {
		set("agent.sync.denied", "Records that this agent cannot sync with their own ACL token, by the token's role.",
			float64(len(roles[role])), telemetry.Label{Name: "token", Value: string(role)})
	}
}
