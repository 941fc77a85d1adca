package catalog

import (
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
)

// permitChains tells why a client may not replace a config entry with another one; nil: with none. Peers can call each
// target of an exported service's chain. So a new target must be exported to those peers, or be the client's own.
func (a *applier) permitChains(by *Rights, kind, name string, now *ConfigEntry) error {
	if a.format < SinceBorders || !slices.Contains(routingKinds, kind) || by.Allows(acl.Mesh, acl.Write, "") {
		return nil
	}
	peers := map[string][]string{} // by the service in lower case
	exports := a.exports()
	for _, e := range exports {
		peers[strings.ToLower(e.Name)] = append(peers[strings.ToLower(e.Name)], e.Peers()...)
	}
	if len(peers) == 0 {
		return nil
	}
	before := &entryState{reader: &a.reader, read: map[string]entry.Entry{}}
	after := &entryState{reader: &a.reader, read: map[string]entry.Entry{string(entryKey(kind, name)): nil}}
	if now != nil {
		after.read[string(now.key())] = now.Entry()
	}
	users := entry.Reaching(before, strings.ToLower(name))
	for _, e := range exports {
		if !slices.Contains(users, strings.ToLower(e.Name)) {
			continue
		}
		known := peerTargets(before, e.Name, a.datacenter)
		for _, target := range peerTargets(after, e.Name, a.datacenter) {
			lacks := func(peer string) bool {
				return !slices.Contains(peers[strings.ToLower(target)], peer) && !slices.Contains(peers[anyService], peer)
			}
			isTarget := func(old string) bool { return sameName(old, target) }
			if slices.ContainsFunc(e.Peers(), lacks) && !slices.ContainsFunc(known, isTarget) &&
				!by.Allows(acl.Service, acl.Write, target) {
				return by.needChain(target)
			}
		}
	}
	return nil
}

// needChain is the denial of a new target. The entry of another service may have named it, so it may be a secret.
func (r *Rights) needChain(target string) error {
	shown := "a service"
	if r.Allows(acl.Service, acl.Read, target) {
		shown = "'" + target + "'"
	}
	return r.needBorder("The change would lead the calls of a peer to " + shown + ", which is not exported to that " +
		"peer: export it first, or use a token that may write it")
}
