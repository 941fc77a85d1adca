package entry

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// TransparentProxy says how a proxy catches all connections of its machine.
type TransparentProxy struct {
	OutboundListenerPort int  `json:",omitempty"`
	DialedDirectly       bool `json:",omitempty"`
}

// MeshGateway says which gateways connections to other datacenters pass.
type MeshGateway struct {
	// "none", "local" (through the local gateway) or "remote" (only through the remote one).
	Mode string `json:",omitempty"`
}

// Expose lists the paths that a proxy lets through without TLS.
type Expose struct {
	// Here: whether the paths of the service's HTTP and gRPC checks are exposed.
	Checks bool         `json:",omitempty"`
	Paths  []ExposePath `json:",omitempty"`
}

// ExposePath is one of them.
type ExposePath struct {
	ListenerPort    int    `json:",omitempty"`
	Path            string `json:",omitempty"`
	LocalPathPort   int    `json:",omitempty"`
	Protocol        string `json:",omitempty"`
	ParsedFromCheck bool   `json:",omitempty"`
}

// AccessLogs says how a proxy logs connections.
type AccessLogs struct {
	Enabled             bool   `json:",omitempty"`
	DisableListenerLogs bool   `json:",omitempty"`
	Type                string `json:",omitempty"` // "stdout", "stderr" or "file"
	// The directory must exist on every host with an Envoy. Otherwise that Envoy writes no access log.
	Path       string `json:",omitempty"`
	JSONFormat string `json:",omitempty"`
	TextFormat string `json:",omitempty"`
}

func (l *AccessLogs) check() error {
	switch l.Type {
	case "", "stdout", "stderr":
		if l.Path != "" {
			return errors.New("path is only valid for file type access logs")
		}
	case "file":
		if l.Path == "" {
			return errors.New("path must be specified when using file type access logs")
		}
	default:
		return fmt.Errorf("invalid access log type: %s", l.Type)
	}
	if l.JSONFormat != "" && l.TextFormat != "" {
		return errors.New("cannot specify both access log JSONFormat and TextFormat")
	}
	if l.JSONFormat != "" {
		var format any
		if err := json.Unmarshal([]byte(l.JSONFormat), &format); err != nil {
			return fmt.Errorf("invalid access log json for JSON format: %w", err)
		}
	}
	return nil
}

// usualFields are what access logs tell if an operator wants nothing else, with Envoy's words for it.
var usualFields = map[string]any{
	"start_time": "%START_TIME%", "route_name": "%ROUTE_NAME%", "method": "%REQ(:METHOD)%",
	"path":     "%REQ(X-ENVOY-ORIGINAL-PATH?:PATH)%",
	"protocol": "%PROTOCOL%", "response_code": "%RESPONSE_CODE%", "response_flags": "%RESPONSE_FLAGS%",
	"response_code_details":             "%RESPONSE_CODE_DETAILS%",
	"connection_termination_details":    "%CONNECTION_TERMINATION_DETAILS%",
	"upstream_transport_failure_reason": "%UPSTREAM_TRANSPORT_FAILURE_REASON%",
	"bytes_received":                    "%BYTES_RECEIVED%", "bytes_sent": "%BYTES_SENT%", "duration": "%DURATION%",
	"upstream_service_time": "%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%",
	"x_forwarded_for":       "%REQ(X-FORWARDED-FOR)%", "user_agent": "%REQ(USER-AGENT)%",
	"request_id": "%REQ(X-REQUEST-ID)%", "authority": "%REQ(:AUTHORITY)%", "upstream_host": "%UPSTREAM_HOST%",
	"upstream_cluster": "%UPSTREAM_CLUSTER%", "upstream_local_address": "%UPSTREAM_LOCAL_ADDRESS%",
	"downstream_local_address":  "%DOWNSTREAM_LOCAL_ADDRESS%",
	"downstream_remote_address": "%DOWNSTREAM_REMOTE_ADDRESS%", "requested_server_name": "%REQUESTED_SERVER_NAME%",
}

// Fields are what a line of the log has, if it is JSON: texts with Envoy's words for values.
func (l *AccessLogs) Fields() (fields map[string]any, err error) {
	if l.JSONFormat == "" {
		return usualFields, nil
	}
	err = json.Unmarshal([]byte(l.JSONFormat), &fields)
	return fields, err
}

// EnvoyExtension changes the configuration that Envoy gets.
type EnvoyExtension struct {
	Name          string
	Required      bool
	Arguments     map[string]any
	ConsulVersion string // It has no effect.
	EnvoyVersion  string // It has no effect.
}

// extensions are the names of those that Consul has.
var extensions = []string{"builtin/aws/lambda", ExtAuthzExtension, ExtProcExtension, "builtin/lua",
	"builtin/otel-access-logging", "builtin/property-override", "builtin/wasm"}

func checkExtensions(all []EnvoyExtension) error {
	var f Faults
	for i, x := range all {
		f.Add(!slices.Contains(extensions, x.Name), "invalid EnvoyExtensions[%d][%s]: name %q is not a built-in extension",
			i, x.Name, x.Name)
	}
	return f.Err()
}

// FailoverPolicy says in which order a proxy tries the targets of a failover.
type FailoverPolicy struct {
	Mode    string   `json:",omitempty"` // "sequential", or "order-by-locality", which has no effect
	Regions []string `json:",omitempty"` // They have no effect.
}

func (p *FailoverPolicy) check() error {
	if p == nil || p.Mode == "" || p.Mode == "sequential" || p.Mode == "order-by-locality" {
		return nil
	}
	return errors.New("Failover-policy mode must be one of '', 'sequential', or 'order-by-locality'")
}

// PrioritizeByLocality makes proxies prefer near instances, in Consul Enterprise.
type PrioritizeByLocality struct {
	Mode string `json:",omitempty"`
}

func (p *PrioritizeByLocality) check() error {
	if p == nil {
		return nil
	}
	return errors.New("Prioritize-by-locality requires Consul Enterprise ")
}

// Permissive is the MutualTLSMode that also accepts connections without TLS.
const Permissive = "permissive"

func checkMutualTLS(mode string) error {
	if mode == "" || mode == "strict" || mode == Permissive {
		return nil
	}
	return fmt.Errorf(`Invalid MutualTLSMode %q. Must be one of "", "strict", or "permissive".`, mode)
}

// ProxyDefaults has the settings of all proxies.
type ProxyDefaults struct {
	Head
	Config               map[string]any
	Mode                 string `json:",omitempty"` // "transparent" or "direct"
	TransparentProxy     TransparentProxy
	MutualTLSMode        string `json:",omitempty"`
	MeshGateway          MeshGateway
	Expose               Expose
	AccessLogs           AccessLogs
	EnvoyExtensions      []EnvoyExtension      `json:",omitempty"`
	FailoverPolicy       *FailoverPolicy       `json:",omitempty"`
	PrioritizeByLocality *PrioritizeByLocality `json:",omitempty"`
}

func (p *ProxyDefaults) complete() { dropEmpty(&p.PrioritizeByLocality) }

func (p *ProxyDefaults) check() error {
	if err := checkMutualTLS(p.MutualTLSMode); err != nil {
		return err
	}
	if err := p.AccessLogs.check(); err != nil {
		return err
	}
	if err := checkExtensions(p.EnvoyExtensions); err != nil {
		return err
	}
	if err := p.FailoverPolicy.check(); err != nil {
		return err
	}
	return p.PrioritizeByLocality.check()
}

// Protocol is what services speak that do not say it; empty: they say nothing, which means TCP.
func (p *ProxyDefaults) Protocol() string {
	protocol, _ := p.Config["protocol"].(string)
	return strings.ToLower(protocol)
}
