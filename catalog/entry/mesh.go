package entry

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Mesh has settings of the whole service mesh.
type Mesh struct {
	Head
	TransparentProxy                 MeshTransparency
	AllowEnablingPermissiveMutualTLS bool         `json:",omitempty"`
	TLS                              *MeshTLS     `json:",omitempty"`
	HTTP                             *MeshHTTP    `json:",omitempty"`
	Peering                          *MeshPeering `json:",omitempty"`
	ValidateClusters                 bool         `json:",omitempty"`
}

// MeshTransparency says where transparent proxies let connections go.
type MeshTransparency struct{ MeshDestinationsOnly bool }

// MeshTLS has the settings of TLS between proxies.
type MeshTLS struct {
	Incoming *TLSSettings `json:",omitempty"`
	Outgoing *TLSSettings `json:",omitempty"`
}

// MeshHTTP says what proxies do with requests.
type MeshHTTP struct {
	SanitizeXForwardedClientCert bool
	Incoming                     *IncomingHTTP `json:",omitempty"`
}

// IncomingHTTP is about requests that a proxy gets.
type IncomingHTTP struct {
	RequestNormalization *RequestNormalization `json:",omitempty"`
}

// RequestNormalization says how a proxy reads the paths and headers of requests, before it asks intentions.
type RequestNormalization struct {
	InsecureDisablePathNormalization bool
	MergeSlashes                     bool
	PathWithEscapedSlashesAction     string
	HeadersWithUnderscoresAction     string
}

// MeshPeering says how the servers of peers talk to each other.
type MeshPeering struct {
	PeerThroughMeshGateways bool
}

func (m *Mesh) check() error {
	if m.TLS != nil {
		if err := m.TLS.Incoming.check(); err != nil {
			return fmt.Errorf("error in incoming TLS configuration: %w", err)
		}
		if err := m.TLS.Outgoing.check(); err != nil {
			return fmt.Errorf("error in outgoing TLS configuration: %w", err)
		}
	}
	if m.HTTP == nil || m.HTTP.Incoming == nil || m.HTTP.Incoming.RequestNormalization == nil {
		return nil
	}
	n := m.HTTP.Incoming.RequestNormalization
	err := oneOf("PathWithEscapedSlashesAction", n.PathWithEscapedSlashesAction, "IMPLEMENTATION_SPECIFIC_DEFAULT",
		"KEEP_UNCHANGED", "REJECT_REQUEST", "UNESCAPE_AND_REDIRECT", "UNESCAPE_AND_FORWARD")
	if err == nil {
		err = oneOf("HeadersWithUnderscoresAction", n.HeadersWithUnderscoresAction, "ALLOW", "REJECT_REQUEST", "DROP_HEADER")
	}
	if err != nil {
		return fmt.Errorf("error in HTTP incoming request normalization configuration: %w", err)
	}
	return nil
}

func oneOf(what, value string, all ...string) error {
	if value == "" || slices.Contains(all, value) {
		return nil
	}
	return fmt.Errorf("no matching %s value found for %s, please specify one of [%s]", what, value, strings.Join(all, ", "))
}

// ExportedServices says which services other clusters may use.
type ExportedServices struct {
	Head
	Services []ExportedService `json:",omitempty"`
}

// ExportedService is one of them; "*" stands for all.
type ExportedService struct {
	Name      string
	Consumers []ServiceConsumer
}

// Peers are the clusters that may use the service.
func (s *ExportedService) Peers() (names []string) {
	for _, c := range s.Consumers {
		if c.Peer != "" {
			names = append(names, c.Peer)
		}
	}
	return names
}

// ServiceConsumer may use a service.
type ServiceConsumer struct {
	Partition     string `json:",omitempty"` // It has no effect.
	Peer          string `json:",omitempty"`
	SamenessGroup string `json:",omitempty"`
}

var errSameness = errors.New("sameness-groups are an enterprise-only feature")

func (e *ExportedServices) check() error {
	for i, s := range e.Services {
		switch {
		case s.Name == "":
			return fmt.Errorf("Services[%d]: service name cannot be empty", i)
		case len(s.Consumers) == 0:
			return fmt.Errorf("Services[%d]: must have at least one consumer", i)
		}
		for n, c := range s.Consumers {
			if err := c.check(); err != nil {
				return fmt.Errorf("Services[%d].Consumers[%d]: %w", i, n, err)
			}
		}
	}
	return nil
}

func (c *ServiceConsumer) check() error {
	switch {
	case count(c.Peer != "", c.Partition != "", c.SamenessGroup != "") > 1:
		return errors.New("must define at most one of Peer, Partition, or SamenessGroup")
	case c.Peer == wildcard:
		return errors.New("exporting to all peers (wildcard) is not supported")
	case c.SamenessGroup != "":
		return errSameness
	}
	return nil
}

// SamenessGroup is a kind of Consul Enterprise, which nobody can write here.
type SamenessGroup struct {
	Head
	DefaultForFailover bool                  `json:",omitempty"`
	IncludeLocal       bool                  `json:",omitempty"`
	Members            []SamenessGroupMember `json:",omitempty"`
}

// SamenessGroupMember is a place with the same services.
type SamenessGroupMember struct {
	Partition string `json:",omitempty"`
	Peer      string `json:",omitempty"`
}

func (*SamenessGroup) check() error { return errSameness }
