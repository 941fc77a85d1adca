package authority

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// lookupLabels stand before the domain in DNS lookups, as in web.service.consul. They are taken for a datacenter only
// if a known one has such a name.
var lookupLabels = []string{"service", "node", "connect", "ingress", "virtual", "query", "addr", "peer"}

// datacenters are the known ones.
func (k *Keeper) datacenters(ctx context.Context) (known []string, err error) {
	if k.cfg.Datacenters != nil {
		known, err = k.cfg.Datacenters(ctx)
	}
	return append([]string{k.cfg.Datacenter, k.cfg.Primary}, known...), err
}

// checkName refuses a DNS name by which an agent, a service or a gateway could pass for a server. Consul's agents and
// peers believe such a name if this authority has signed it.
//
// They verify names under their domain, never under alt_domain. There, only the known datacenters are protected. The
// same goes for a wildcard such as *.shop.consul among the hosts of a gateway, which an operator has chosen.
func (k *Keeper) checkName(name string, known []string, host bool) error {
	// Vault splits names at commas, trims them, and maps other letters to ASCII.
	if strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' }) {
		return fmt.Errorf("%.256q is not a DNS name: remove it from dns_san", name)
	}
	name = canonicalName(name)
	for i, domain := range append([]string{"consul"}, k.cfg.Domains...) {
		rest, in := strings.CutSuffix(name, "."+canonicalName(domain))
		labels := strings.Split(rest, ".")
		alternative, wildcard := i > 1, host && len(labels) == 2 && labels[0] == "*"
		if in && namesServer(labels, known, !alternative && !wildcard) {
			return fmt.Errorf("Permission denied: %.256q is reserved for servers: remove it from dns_san", name)
		}
	}
	return nil
}

func canonicalName(name string) string { return strings.ToLower(strings.Trim(name, ".")) }

// namesServer tells whether the labels before the domain match server.DATACENTER, NODE.server.DATACENTER, or
// server.DATACENTER.peering.CLUSTER, for a known datacenter or for any.
func namesServer(labels, known []string, anyDatacenter bool) bool {
	server := func(label string) bool { return label == "server" || strings.Contains(label, "*") }
	datacenter := func(label string) bool {
		return anyDatacenter && !slices.Contains(lookupLabels, label) || strings.Contains(label, "*") ||
			slices.ContainsFunc(known, func(dc string) bool { return strings.EqualFold(label, dc) })
	}
	switch len(labels) {
	case 2:
		return server(labels[0]) && datacenter(labels[1])
	case 3:
		return server(labels[1]) && datacenter(labels[2])
	case 4:
		return server(labels[0]) && labels[2] == "peering"
	}
	return false
}
