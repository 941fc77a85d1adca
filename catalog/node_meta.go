package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Bounds of the metadata of a node or a service
// (https://developer.hashicorp.com/consul/docs/services/configuration/services-configuration-reference#meta).
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
)

// ValidateMeta tells what is wrong with a user's metadata, in Consul's words.
func ValidateMeta(meta map[string]string) error {
	if len(meta) > maxMetaPairs {
		return fmt.Errorf("Node metadata cannot contain more than %d key/value pairs", maxMetaPairs)
	}
	// in order, because all servers must refuse a command with the same words
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		if wrong := wrongMeta(k, meta[k]); wrong != "" {
			return fmt.Errorf("Couldn't load metadata pair ('%s', '%s'): %s", k, meta[k], wrong)
		}
	}
	return nil
}

// MetaFederation is the reserved key of mesh gateways that lead to the servers. Its value is "1".
const MetaFederation = "consul-wan-federation"

// ValidateMeta also refuses that key for any other kind of service, because Consul cannot restore such a service.
func (s *NodeService) ValidateMeta() error {
	if v, has := s.Meta[MetaFederation]; has && s.Kind != KindMeshGateway {
		return fmt.Errorf("Couldn't load metadata pair ('%s', '%s'): %s", MetaFederation, v, reservedMeta)
	}
	return ValidateMeta(s.Meta)
}

const reservedMeta = "Key prefix 'consul-' is reserved for internal use"

// ExposesServers tells whether a service is such a gateway.
func (s *NodeService) ExposesServers() bool {
	return s.Kind == KindMeshGateway && s.Meta[MetaFederation] == "1"
}

func wrongMeta(k, v string) string {
	switch {
	case k == "":
		return "Key cannot be blank"
	case strings.ContainsFunc(k, func(r rune) bool { return !metaRune(r) }):
		return "Key contains invalid characters"
	case len(k) > maxMetaKey:
		return fmt.Sprintf("Key is too long (limit: %d characters)", maxMetaKey)
	case strings.HasPrefix(k, "consul-") && k != MetaFederation:
		return reservedMeta
	case len(v) > maxMetaValue:
		return fmt.Sprintf("Value is too long (limit: %d characters)", maxMetaValue)
	}
	return ""
}

func metaRune(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_'
}
