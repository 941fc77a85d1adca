package peering

import (
	"context"
	"errors"
	"slices"
	"strings"

	"concord/catalog"
)

// Federated datacenters share a trust domain, and proxies tell the services of peers apart only by theirs.
var (
	errOwnDomain = errors.New("the two clusters have the same trust domain, so their proxies could not connect as " +
		"peers: call a federated datacenter by its name instead, as with the Datacenter of an upstream")
	errTakenDomain = errors.New("one of the clusters already peers with another datacenter of the same federation, and " +
		"its proxies can connect to only one: delete that peering, or keep using it")
)

// checkDomain refuses a new peering that would be active and yet carry no call between proxies. A cluster without
// proxies may have it, because service discovery needs no trust domain.
func (k *Keeper) checkDomain(ctx context.Context, name, datacenter, domain string) error {
	own, _, err := k.identity(ctx)
	if err != nil || domain == "" { // the CA is not ready, or the token is old
		return nil
	}
	all, err := k.peerings(ctx, "")
	if err != nil {
		return err
	}
	conflict := errOwnDomain
	if !strings.EqualFold(own, domain) {
		if conflict = errTakenDomain; !slices.ContainsFunc(all, func(p *catalog.Peering) bool {
			return p.Name != name && strings.EqualFold(p.TrustDomain, domain) && p.Remote.Datacenter != datacenter
		}) {
			return nil
		}
	}
	instances, _, err := read[[]*catalog.ServiceNode](ctx, k, &catalog.InstancesQuery{})
	if slices.ContainsFunc(instances, func(i *catalog.ServiceNode) bool { return i.ServiceKind != "" }) {
		return conflict
	}
	return err
}
