// Package state describes what the configuration of one proxy or gateway in the service mesh depends on. It is plain
// data, which sidecars of all kinds read.
package state

import (
	"net/netip"

	"concord/agent/mesh/authority"
	"concord/catalog"
	"concord/catalog/entry"
)

// Proxy is all that a sidecar or a gateway has to know. A state that was handed out never changes: the next one may
// share its parts, so nobody writes to them.
type Proxy struct {
	Datacenter   string
	TrustDomain  string // what the certificates of the cluster have in common
	Registration Registration

	Roots []*catalog.Root // those that the proxy trusts, the active one among them
	// Leaf is the certificate of the service that a sidecar stands for, or of the gateway itself.
	Leaf *authority.Leaf

	// Peers say how to know the services of other clusters, by the names of those clusters here.
	Peers map[string]*catalog.Trust `json:",omitempty"`

	// Access says who may connect to the service that a sidecar stands for.
	Access Access
	// RateLimits bound the requests that this service gets; nil: nothing does.
	RateLimits *entry.RateLimits `json:",omitempty"`
	// Mesh has the settings of the whole mesh; nil: there are none.
	Mesh *entry.Mesh `json:",omitempty"`
	// JWTProviders are those that the intentions name, by name.
	JWTProviders map[string]*entry.JWTProvider `json:",omitempty"`

	// Upstreams are the services in the mesh that the proxy passes connections on to: those of its registration, those
	// that a transparent proxy may call, and those behind an ingress gateway or an API gateway.
	Upstreams []*Upstream `json:",omitempty"`

	// PortUpstreams are the upstreams of a sidecar that name a port. Upstreams has the others.
	PortUpstreams []*Upstream `json:",omitempty"`

	// ProgramListeners are those of a program without a proxy.
	ProgramListeners []ProgramListener `json:"Doors,omitempty"`

	// Authorities is the file with those that the machine trusts; empty: there is none.
	Authorities string `json:"-"`
	// RecentEnvoy tells that the proxy is an Envoy from 1.36 on. Others do not know what replaces old fields.
	RecentEnvoy bool `json:"-"`
	// Admin is where the Envoy has its own pages; not valid: where Envoys usually do.
	Admin netip.AddrPort `json:"-"`

	// Gateways have one of these.
	Ingress     *Ingress     `json:",omitempty"`
	API         *API         `json:",omitempty"`
	Terminating *Terminating `json:",omitempty"`
	MeshGateway *MeshGateway `json:",omitempty"`
}

// KindDirect is the kind of programs without a proxy, which speak xDS themselves. Nobody registers them. A program that
// has the certificate of a service says so, and is registered as that service.
const KindDirect = "direct"

// ProgramListener is where a program without a proxy lets others in. It asks for its rules by the name.
type ProgramListener struct {
	Name, Address string // such as "127.0.0.1:80"
}

// Registration is how the proxy or gateway is registered.
type Registration struct {
	Node            string
	ID              string
	Kind            string // such as catalog.KindProxy
	Service         string // the name of the proxy or gateway itself
	Address         string // empty: that of the node
	Port            int
	SocketPath      string                            `json:",omitempty"`
	TaggedAddresses map[string]catalog.ServiceAddress `json:",omitempty"`
	// Config has the settings of the configuration entries, too. Its exposed paths have those of checks, if the proxy
	// exposes checks.
	Config catalog.ProxyConfig
	// GlobalExtensions are the positions in Config.EnvoyExtensions of those that come from proxy-defaults.
	GlobalExtensions []int `json:"-"`
	// NodeAddress is where the health checks of the agent come from.
	NodeAddress string
	// IPv6 tells that the usual addresses are of that family. NoIPv4 tells that the machine has none of the other.
	IPv6, NoIPv4 bool `json:",omitempty"`
}

// Access says who may connect to a service.
type Access struct {
	// DefaultAllow counts for sources that no intention concerns.
	DefaultAllow bool
	// Intentions are in the order in which they count. The first one that concerns a source decides.
	Intentions []Intention `json:",omitempty"`
	// Peers are the other clusters that may use the service. No service of another one gets as far as the intentions.
	Peers []string `json:",omitempty"`
}

// Intention is a source of a service-intentions entry.
type Intention struct {
	entry.Source
	// JWT is what the destination asks of all its sources.
	JWT *entry.JWTRequirement `json:",omitempty"`
}

// Upstream is a service that a proxy passes connections on to.
type Upstream struct {
	// Upstream says where the proxy listens, and has the settings of the configuration entries. A transparent proxy
	// has upstreams without a port of their own: it catches connections to the virtual addresses in their chains.
	catalog.Upstream
	// Port is the named port that the proxy asks instances for; empty: it gets their default port.
	Port string `json:",omitempty"`
	// OtherPorts are the numbers of the service's other ports. A transparent proxy refuses them at the addresses of the
	// whole service, because those lead to the default port.
	OtherPorts []int `json:",omitempty"`
	// Chain says how requests find instances. Prepared queries have none.
	Chain *entry.Chain `json:",omitempty"`
	// Endpoints are the instances of each target of the chain, by its ID, or the mesh gateways that lead there. Those
	// of a prepared query have the ID "". A target that is missing is not known yet.
	Endpoints map[string][]Endpoint `json:",omitempty"`
	// Spellings are the names that a terminating gateway may have in its certificate for a target beside its own, by the
	// target's ID.
	Spellings map[string][]string `json:",omitempty"`
	// Identities are the SPIFFE IDs that the instances of a prepared query have.
	Identities []string `json:",omitempty"`
	// Destination is where the service is outside the mesh, for transparent proxies. Its endpoints are terminating
	// gateways. nil: it is in the mesh.
	Destination *entry.Destination `json:",omitempty"`
}

// Endpoint is an address that serves a service in the mesh, or outside of it. A nil list of endpoints is not known
// yet, as after the agent's restart, so a proxy keeps the list that it has. A known list is never nil.
type Endpoint struct {
	Address    string
	Port       int
	SocketPath string `json:",omitempty"` // in place of address and port
	Healthy    bool   // no check is critical; for a subset with OnlyPassing, all of them pass
	Weight     int    // by the state of the checks, from 1 on
	// Virtual is an address that a platform such as Kubernetes gives to all instances: their tagged address "virtual".
	Virtual string `json:",omitempty"`
	// DialedDirectly tells that transparent proxies also pass on connections to the address itself.
	DialedDirectly bool `json:",omitempty"`
}

// Ingress is what an ingress gateway has.
type Ingress struct {
	Entry *entry.IngressGateway
	// Services are those behind its listeners. "*" stands for none of them: each service that it means is there.
	Services []*catalog.GatewayService
}

// API is what an API gateway has. Routes and certificates are by name.
type API struct {
	Entry            *entry.APIGateway
	Bound            *entry.BoundAPIGateway
	HTTPRoutes       map[string]*entry.HTTPRoute             `json:",omitempty"`
	TCPRoutes        map[string]*entry.TCPRoute              `json:",omitempty"`
	Certificates     map[string]*entry.InlineCertificate     `json:",omitempty"`
	FileCertificates map[string]*entry.FileSystemCertificate `json:",omitempty"`
}

// Terminating is what a terminating gateway has: the services outside the mesh that it leads to.
type Terminating struct {
	Services []*Outside
	// Uncertified has a reason for each service that is left out, because the gateway does not get its certificate.
	Uncertified []string `json:",omitempty"`
}

// Outside is a service outside the mesh. The gateway stands for it: it has its certificate, and asks its intentions.
type Outside struct {
	Link   *catalog.GatewayService
	Leaf   *authority.Leaf
	Access Access
	Served
}

// MeshGateway is what a mesh gateway has.
type MeshGateway struct {
	// Services are those of its own datacenter.
	Services []*Served
	// Datacenters are the mesh gateways of the others, by datacenter.
	Datacenters map[string][]Endpoint `json:",omitempty"`
	// Exported are the services that other clusters may use.
	Exported []*catalog.Exported `json:",omitempty"`
	// Servers are those of this cluster, if other clusters connect to them through the gateway.
	Servers []Endpoint `json:",omitempty"`
	// Exposed are the same for the servers of other datacenters, by the names that these ask for.
	Exposed map[string][]Endpoint `json:",omitempty"`
	// PeerServers are those of the clusters that this one dials through the gateway, by the names in their certificates.
	PeerServers map[string][]Endpoint `json:",omitempty"`
	// Imported are the ways to services of other clusters, by the names that proxies ask for.
	Imported map[string][]Endpoint `json:",omitempty"`
}

// Served is a service whose instances a gateway reaches without a proxy of its own.
type Served struct {
	Name     string
	Protocol string
	// Defaults and Resolver are its configuration entries; nil: it has none.
	Defaults *entry.ServiceDefaults `json:",omitempty"`
	Resolver *entry.ServiceResolver `json:",omitempty"`
	// Endpoints are the instances of each subset of the resolver, and all of them under "".
	Endpoints map[string][]Endpoint
}
