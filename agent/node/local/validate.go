package local

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/health"
)

// Kinds of checks, as Consul shows them in a check's Type.
const (
	KindTTL         = "ttl"
	KindHTTP        = "http"
	KindTCP         = "tcp"
	KindUDP         = "udp"
	KindGRPC        = "grpc"
	KindH2Ping      = "h2ping"
	KindScript      = "script"
	KindDocker      = "docker"
	KindOSService   = "os_service"
	KindAlias       = "alias"
	KindMaintenance = "maintenance"
)

// Check IDs of maintenance mode.
const (
	NodeMaintenance          = health.NodeMaintenance
	ServiceMaintenancePrefix = health.ServiceMaintenancePrefix
)

// Kind returns the kind of this check, or "" if the definition does not say.
func (d *CheckDefinition) Kind() string {
	if isMaintenance(d.ID) {
		return KindMaintenance
	}
	if kind := d.probe(); kind != "" {
		return kind
	}
	switch {
	case d.AliasNode != "" || d.AliasService != "":
		return KindAlias
	case d.TTL > 0:
		return KindTTL
	}
	return ""
}

// asked tells whether a definition asks for a kind of check.
type asked struct {
	kind string
	is   bool
}

// asks lists the kinds that run at an interval.
func (d *CheckDefinition) asks() [8]asked {
	program := len(d.Args) > 0
	return [...]asked{
		{KindGRPC, d.GRPC != ""}, {KindHTTP, d.HTTP != ""}, {KindTCP, d.TCP != ""}, {KindUDP, d.UDP != ""},
		{KindDocker, program && d.DockerContainerID != ""}, {KindScript, program && d.DockerContainerID == ""},
		{KindH2Ping, d.H2PING != ""}, {KindOSService, d.OSService != ""},
	}
}

// probe is the kind of a check that runs at an interval; "" for others.
func (d *CheckDefinition) probe() string {
	for _, k := range d.asks() {
		if k.is {
			return k.kind
		}
	}
	return ""
}

// runs tells whether the check runs at an interval.
func (d *CheckDefinition) runs() bool { return d.probe() != "" }

func isMaintenance(id string) bool { return health.IsMaintenance(id) }

// ValidStatus tells whether a check can be in this state.
func ValidStatus(status string) bool {
	return status == catalog.HealthPassing || status == catalog.HealthWarning || status == catalog.HealthCritical
}

// Validate tells what is wrong with the definition, in Consul's words.
func (d *CheckDefinition) Validate() error {
	if d.Kind() == KindMaintenance {
		return nil
	}
	var kinds []string
	for _, k := range d.asks() {
		if k.is {
			kinds = append(kinds, k.kind)
		}
	}
	runs := len(kinds) > 0
	alias := d.AliasNode != "" || d.AliasService != ""
	switch {
	case d.Interval > 0 && d.TTL > 0:
		return invalid("Interval and TTL cannot both be specified")
	case len(kinds) > 1:
		return invalid("A check must have one type, not %s: register a separate check for each",
			strings.Join(kinds, " and "))
	case runs && d.Interval <= 0:
		return invalid("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks")
	case alias && d.TTL > 0:
		return invalid("TTL must be not be set for Alias checks")
	case !runs && !alias && d.TTL <= 0:
		return invalid("TTL must be > 0 for TTL checks")
	case d.OutputMaxSize < 0:
		return invalid("MaxOutputMaxSize must be positive")
	case d.FailuresBeforeWarning > d.FailuresBeforeCritical:
		return invalid("FailuresBeforeWarning can't be higher than FailuresBeforeCritical")
	}
	return nil
}

// normalize fills in the defaults of a check, and raises values below the minima.
func (d CheckDefinition) normalize(cfg Config) CheckDefinition {
	fallback(&d.ID, d.Name)
	fallback(&d.Status, catalog.HealthCritical)
	if d.OutputMaxSize <= 0 || d.OutputMaxSize > cfg.OutputMaxSize { // an earlier release may have kept a smaller one
		d.OutputMaxSize = cfg.OutputMaxSize
	}
	fallback(&d.FailuresBeforeWarning, d.FailuresBeforeCritical)
	if d.DeregisterCriticalServiceAfter > 0 {
		d.DeregisterCriticalServiceAfter = max(d.DeregisterCriticalServiceAfter, cfg.DeregisterMin)
	}
	return d
}

// Validate tells what is wrong with the definition, its checks included, in Consul's words. Unfit has the rest.
func (d *ServiceDefinition) Validate() error {
	if d.Name == "" {
		return invalid("Missing service name")
	}
	if d.Port < -1 || d.Port > 65535 { // Vault registers -1 if it listens on a Unix socket
		return invalid("Invalid service port %d: it must be between 0 and 65535", d.Port)
	}
	if err := d.Ports.Validate(d.Port); err != nil {
		return invalid("Invalid service ports: %v", err)
	}
	if addr, err := netip.ParseAddr(d.Address); err == nil && addr.IsUnspecified() {
		return invalid("Invalid service address")
	}
	if err := (&catalog.NodeService{Kind: d.Kind, Meta: d.Meta}).ValidateMeta(); err != nil {
		return invalid("Invalid Service Meta: %v", err)
	}
	if err := validateWeights(d.Weights); err != nil {
		return err
	}
	for i := range d.Checks {
		check := &d.Checks[i]
		if check.Status != "" && !ValidStatus(check.Status) {
			return invalid("Status for checks must 'passing', 'warning', 'critical'")
		}
		if err := check.Validate(); err != nil {
			return invalid("Invalid check: %v", err)
		}
		if isMaintenance(check.ID) || check.ID == catalog.SerfCheckID {
			return reservedCheck(check.ID)
		}
	}
	return nil
}

func validateWeights(w *catalog.Weights) error {
	switch {
	case w == nil:
		return nil
	case w.Passing < 1:
		return invalid("Invalid Weights: Passing must be greater than 0")
	case w.Warning < 0:
		return invalid("Invalid Weights: Warning must be greater or equal than 0")
	case w.Passing > 65535 || w.Warning > 65535:
		return invalid("Invalid Weights: DNS Weight must be between 0 and 65535")
	}
	return nil
}

// normalize fills in the defaults of a valid service and names its checks as Consul does.
func (d ServiceDefinition) normalize(cfg Config) ServiceDefinition {
	fallback(&d.ID, d.Name)
	fallback(&d.Port, d.Ports.Default())
	if len(d.Ports) == 0 {
		d.Ports = nil // an empty list would need servers that know named ports
	}
	if d.Weights == nil {
		d.Weights = &catalog.Weights{Passing: 1, Warning: 1}
	}
	d.Proxy = inherited(d.Proxy)
	checks := slices.Clone(d.Checks)
	for i := range checks {
		c := &checks[i]
		if c.ID == "" {
			c.ID = "service:" + d.ID
			if len(checks) > 1 {
				c.ID += fmt.Sprintf(":%d", i+1)
			}
		}
		if c.Name == "" {
			c.Name = fmt.Sprintf("Service '%s' check", d.Name)
		}
		c.ServiceID = d.ID
		*c = c.normalize(cfg)
	}
	d.Checks = lastOfEach(checks, (*CheckDefinition).Key)
	return d
}

// lastOfEach leaves out definitions whose ID comes again.
func lastOfEach[T any](all []T, id func(*T) string) (out []T) {
	last := map[key]int{}
	for i := range all {
		last[keyOf(id(&all[i]))] = i
	}
	for i := range all {
		if last[keyOf(id(&all[i]))] == i {
			out = append(out, all[i])
		}
	}
	return out
}
