// Package local has a node's own services and health checks, as they were registered with it. Its anti-entropy keeps
// the catalog in step with them. It is pure: agent/node/local/checks, agent/node/local/definitions and the driver do the I/O.
package local

import (
	"time"

	"concord/catalog"
)

// ServiceDefinition is a service as it is registered with an agent
// (https://developer.hashicorp.com/consul/api-docs/agent/service#json-request-body-schema).
type ServiceDefinition struct {
	Kind              string // empty, connect-proxy, or an api-, ingress-, mesh- or terminating-gateway
	ID                string // default: Name
	Name              string // required
	Tags              []string
	Address           string // default: the node's
	TaggedAddresses   map[string]catalog.ServiceAddress
	Meta              map[string]string
	Port              int
	Ports             catalog.Ports    `json:",omitempty"`
	Weights           *catalog.Weights // default: 1 and 1
	EnableTagOverride bool
	SocketPath        string
	Locality          *catalog.Locality // default: the node's
	Proxy             catalog.Proxy     `json:",omitempty"` // for a sidecar or gateway
	Native            bool              `json:",omitempty"` // it takes part in the mesh without a proxy
	// Sidecar is a proxy to register with the service. There, SidecarOf is the service's ID.
	Sidecar   *ServiceDefinition `json:"-"`
	SidecarOf string             `json:",omitempty"`
	Checks    []CheckDefinition  // the body's Check is the first of them
	// Token is the catalog.Fingerprint of the ACL token that registers the service; empty: one of Tokens.
	Token []byte `json:",omitempty"`
}

// CheckDefinition is a check as it is registered with an agent
// (https://developer.hashicorp.com/consul/api-docs/agent/check#json-request-body-schema). Exactly one kind is
// asked for: see Kind. The name of each field is a key of the API and of files (decode.go).
type CheckDefinition struct {
	// Default: Name, or "service:ID" for the checks of a service. In a service sent to the API, use CheckID.
	ID        string
	Name      string
	Notes     string
	ServiceID string
	Status    string // initially passing, warning or critical (the default)

	TTL           time.Duration // the check becomes critical if it is not updated within this time
	HTTP          string
	Method        string // default: GET
	Header        map[string][]string
	Body          string
	TLSServerName string
	TLSSkipVerify bool
	// The redirect itself is then the result.
	DisableRedirects bool
	TCP              string
	TCPUseTLS        bool
	UDP              string `json:",omitempty"`
	GRPC             string `json:",omitempty"` // HOST:PORT or HOST:PORT/SERVICE
	GRPCUseTLS       bool   `json:",omitempty"`
	H2PING           string `json:",omitempty"` // HOST:PORT
	H2PingUseTLS     bool   `json:",omitempty"`
	// The command of a script or Docker check, with its arguments. It runs without a shell.
	Args              []string `json:",omitempty"`
	DockerContainerID string   `json:",omitempty"`
	OSService         string   `json:",omitempty"`
	AliasNode         string
	AliasService      string

	Interval time.Duration // at least 1s
	Timeout  time.Duration // default: 10s, or 30s for a script

	// Bytes of output to store; default and maximum: check_output_max_size.
	OutputMaxSize                  int
	SuccessBeforePassing           int
	FailuresBeforeWarning          int // default and maximum: FailuresBeforeCritical
	FailuresBeforeCritical         int
	DeregisterCriticalServiceAfter time.Duration // at least 1m

	// Token is the catalog.Fingerprint of the ACL token that registers the check; empty: the service's, or one of Tokens.
	Token []byte `json:",omitempty"`

	// SharesHeartbeats tells that a renamed TTL check also gets the heartbeats for its former ID. It is no key.
	SharesHeartbeats bool `json:",omitempty"`

	// TCPFallback is dialled if TCP fails. It is no key: only the agent sets it, for a runner.
	TCPFallback string `json:"-"`

	// ofAgent marks the check of a lost address. It is never saved, because a rollback would restore it for good.
	ofAgent bool
}

const (
	// MaxStagger bounds how long the first run of a check waits, whatever its interval.
	MaxStagger = time.Second

	defaultTimeout       = 10 * time.Second
	defaultScriptTimeout = 30 * time.Second
)

// RunTimeout is how long a run of the check may take.
func (d *CheckDefinition) RunTimeout() time.Duration {
	switch {
	case d.Timeout > 0:
		return d.Timeout
	case len(d.Args) > 0:
		return defaultScriptTimeout
	}
	return defaultTimeout
}
