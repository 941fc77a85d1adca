package entry

import "time"

// Chain says how connections to a service find an instance (/v1/discovery-chain). It is a graph: a router leads to
// splitters and resolvers, a splitter to resolvers, and a resolver to targets.
type Chain struct {
	ServiceName string
	Namespace   string
	Partition   string
	Datacenter  string
	// CustomizationHash differs between chains that differ by what a proxy wants. Empty: it got the usual one.
	CustomizationHash string `json:",omitempty"`
	// Default tells that no entry changes where connections go.
	Default          bool                    `json:",omitempty"`
	Protocol         string                  // of all services in the chain
	ServiceMeta      map[string]string       `json:",omitempty"`
	EnvoyExtensions  []EnvoyExtension        `json:",omitempty"`
	StartNode        string                  // a key of Nodes
	Nodes            map[string]*ChainNode   // by type and name
	Targets          map[string]*ChainTarget // by ID
	AutoVirtualIPs   []string                // addresses that the servers have chosen for the service
	ManualVirtualIPs []string                // those that an operator has
	PortVirtualIPs   map[string]string       `json:",omitempty"` // those of its named ports, by name
	// VirtualRangeIPv6 has the twins of the addresses that the servers have chosen. Empty: the usual range has.
	VirtualRangeIPv6 string `json:",omitempty"`
	// VirtualOriginIPv6 is what an address is added to, for its twin. Empty: the start of the range is.
	VirtualOriginIPv6 string `json:",omitempty"`
	// VirtualInIPv6 tells that the cluster came from a Consul that gave out only the twins.
	VirtualInIPv6 bool `json:",omitempty"`
}

// ChainNode is a router, a splitter or a resolver.
type ChainNode struct {
	Type string
	Name string

	Routes   []ChainRoute   `json:",omitempty"`
	Splits   []ChainSplit   `json:",omitempty"`
	Resolver *ChainResolver `json:",omitempty"`

	LoadBalancer *LoadBalancer `json:",omitempty"`
}

// ChainRoute is a form of requests, and the node that they go to.
type ChainRoute struct {
	Definition *Route
	NextNode   string
}

// ChainSplit is a part of the requests in percent, and the resolver that they go to.
type ChainSplit struct {
	Definition *Split
	Weight     float32
	NextNode   string
}

// ChainResolver leads to a target, and to others when that has no healthy instance.
type ChainResolver struct {
	Default        bool `json:",omitempty"` // there is no service-resolver, or it says nothing
	ConnectTimeout Span
	RequestTimeout time.Duration `json:",omitempty"`
	Target         string
	Failover       *ChainFailover `json:",omitempty"`
}

// ChainFailover lists targets in the order in which they are tried.
type ChainFailover struct {
	Targets []string
	Policy  *FailoverPolicy `json:",omitempty"`
}

// ChainTarget is a set of instances.
type ChainTarget struct {
	ID               string
	Service          string
	ServiceSubset    string `json:",omitempty"`
	Namespace        string
	Partition        string
	Datacenter       string `json:",omitempty"`
	Peer             string `json:",omitempty"`
	MeshGateway      MeshGateway
	Subset           Subset
	TransparentProxy TransparentProxy
	ConnectTimeout   Span
	SNI              string `json:",omitempty"` // the name by which gateways know the target
	Name             string `json:",omitempty"` // a unique name for the clusters of Envoy
	External         bool   `json:",omitempty"` // it is outside the mesh
}
