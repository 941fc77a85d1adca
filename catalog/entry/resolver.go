package entry

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog/filter"
)

// ServiceResolver says which instances serve a service.
type ServiceResolver struct {
	Head
	DefaultSubset        string                `json:",omitempty"`
	Subsets              map[string]Subset     `json:",omitempty"`
	Redirect             *Redirect             `json:",omitempty"`
	Failover             map[string]Failover   `json:",omitempty"` // by subset; "*": of all others
	ConnectTimeout       Span                  `json:",omitempty"`
	RequestTimeout       Span                  `json:",omitempty"`
	LoadBalancer         *LoadBalancer         `json:",omitempty"`
	PrioritizeByLocality *PrioritizeByLocality `json:",omitempty"`
}

// Subset chooses instances of a service.
type Subset struct {
	Filter      string `json:",omitempty"`
	OnlyPassing bool   `json:",omitempty"`
}

// Redirect sends all connections to another service, subset or datacenter.
type Redirect struct {
	Service       string `json:",omitempty"`
	ServiceSubset string `json:",omitempty"`
	Namespace     string `json:",omitempty"`
	Partition     string `json:",omitempty"`
	Datacenter    string `json:",omitempty"`
	Peer          string `json:",omitempty"`
	SamenessGroup string `json:",omitempty"`
}

// Failover says who serves when no instance is healthy.
type Failover struct {
	Service       string           `json:",omitempty"`
	ServiceSubset string           `json:",omitempty"`
	Namespace     string           `json:",omitempty"` // Another value has no effect.
	Datacenters   []string         `json:",omitempty"`
	Targets       []FailoverTarget `json:",omitempty"`
	Policy        *FailoverPolicy  `json:",omitempty"`
	SamenessGroup string           `json:",omitempty"`
}

// FailoverTarget is one of those that are tried in turn.
type FailoverTarget struct {
	Service       string `json:",omitempty"`
	ServiceSubset string `json:",omitempty"`
	Partition     string `json:",omitempty"` // Another value has no effect.
	Namespace     string `json:",omitempty"` // Another value has no effect.
	Datacenter    string `json:",omitempty"`
	Peer          string `json:",omitempty"`
}

// LoadBalancer says how a proxy chooses an instance.
type LoadBalancer struct {
	Policy             string              `json:",omitempty"`
	RingHashConfig     *RingHashConfig     `json:",omitempty"`
	LeastRequestConfig *LeastRequestConfig `json:",omitempty"`
	HashPolicies       []HashPolicy        `json:",omitempty"`
}

// RingHashConfig is for the policy ring_hash.
type RingHashConfig struct {
	MinimumRingSize uint64 `json:",omitempty"`
	MaximumRingSize uint64 `json:",omitempty"`
}

// LeastRequestConfig is for the policy least_request.
type LeastRequestConfig struct {
	ChoiceCount uint32 `json:",omitempty"`
}

// HashPolicy is what a proxy hashes of a request.
type HashPolicy struct {
	Field        string        `json:",omitempty"`
	FieldValue   string        `json:",omitempty"`
	CookieConfig *CookieConfig `json:",omitempty"`
	SourceIP     bool          `json:",omitempty"`
	Terminal     bool          `json:",omitempty"`
}

// CookieConfig describes the cookie that a proxy makes if a request has none.
type CookieConfig struct {
	Session bool   `json:",omitempty"`
	TTL     Span   `json:",omitempty"`
	Path    string `json:",omitempty"`
}

// Shown is the text of an entry, or of a chain, as clients get it. Consul's own read the TTL of a cookie as a number of
// nanoseconds, and other durations as text. Stored entries have text, because earlier releases only read that.
func Shown(text string) string {
	text = withoutServed(text)
	if !strings.Contains(text, `"CookieConfig"`) {
		return text
	}
	return cookieTTL.ReplaceAllStringFunc(text, func(found string) string {
		parts := cookieTTL.FindStringSubmatch(found)
		ttl, err := time.ParseDuration(parts[2])
		if err != nil {
			return found
		}
		return parts[1] + strconv.FormatInt(int64(ttl), 10)
	})
}

// cookieTTL finds the field in what Text has written. Names of users cannot look like it: their quotes are escaped.
var cookieTTL = regexp.MustCompile(`("CookieConfig":\{(?:"Session":true,)?"TTL":)"([^"]*)"`)

var subsetName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?$`)

const maxSubsetName = 63

func (r *ServiceResolver) complete() { dropEmpty(&r.PrioritizeByLocality) }

func (r *ServiceResolver) check() error {
	for _, name := range sortedKeys(r.Subsets) {
		if err := checkSubset(name); err != nil {
			return err
		}
		if err := checkFilter(r.Subsets[name].Filter); err != nil {
			return fmt.Errorf("Filter for subset %q is not a valid expression: %w", name, err)
		}
	}
	if !r.has(r.DefaultSubset) {
		return fmt.Errorf("DefaultSubset %q is not a valid subset", r.DefaultSubset)
	}
	if r.Redirect != nil && len(r.Failover) > 0 {
		return errors.New("Redirect and Failover cannot both be set")
	}
	if err := r.Redirect.check(); err != nil {
		return err
	}
	if d := r.Redirect; d != nil && d.Service == r.Name && !r.has(d.ServiceSubset) {
		return fmt.Errorf("Redirect.ServiceSubset %q is not a valid subset of %q", d.ServiceSubset, r.Name)
	}
	if err := r.checkFailover(); err != nil {
		return err
	}
	if r.ConnectTimeout < 0 {
		return fmt.Errorf("Bad ConnectTimeout '%s', must be >= 0", time.Duration(r.ConnectTimeout))
	}
	if r.RequestTimeout < 0 {
		return fmt.Errorf("Bad RequestTimeout '%s', must be >= 0", time.Duration(r.RequestTimeout))
	}
	if err := r.PrioritizeByLocality.check(); err != nil {
		return err
	}
	return r.LoadBalancer.check()
}

func checkFilter(expression string) error {
	if expression == "" {
		return nil
	}
	return filter.Check(expression)
}

func checkSubset(name string) error {
	switch {
	case name == "":
		return errors.New("Subset defined with empty name")
	case len(name) > maxSubsetName:
		return fmt.Errorf("Subset %q is invalid: must be non-empty and 63 characters or fewer", name)
	case !subsetName.MatchString(name):
		return fmt.Errorf("Subset %q is invalid: must be 63 characters or fewer, begin or end with lower case "+
			"alphanumeric characters, and contain lower case alphanumeric characters or '-' in between", name)
	}
	return nil
}

// has tells whether there is such a subset; "" is the whole service.
func (r *ServiceResolver) has(subset string) bool {
	_, there := r.Subsets[subset]
	return there || subset == ""
}

func (r *Redirect) check() error {
	switch {
	case r == nil:
		return nil
	case *r == Redirect{}:
		return errors.New("Redirect is empty")
	case r.SamenessGroup != "":
		return errors.New("Redirect: Setting SamenessGroup requires Consul Enterprise")
	case r.Service == "" && r.Namespace != "":
		return errors.New("Redirect.Namespace defined without Redirect.Service")
	case r.Service == "" && r.Partition != "":
		return errors.New("Redirect.Partition defined without Redirect.Service")
	case r.Namespace != "" && r.Namespace != "default":
		return errors.New("Redirect: Setting Namespace requires Consul Enterprise")
	case r.Partition != "" && r.Partition != "default":
		return errors.New("Redirect: Setting Partition requires Consul Enterprise")
	case r.Peer != "" && r.ServiceSubset != "":
		return errors.New("Redirect.Peer cannot be set with Redirect.ServiceSubset")
	case r.Peer != "" && r.Datacenter != "":
		return errors.New("Redirect.Peer cannot be set with Redirect.Datacenter")
	case r.Service == "" && r.ServiceSubset != "":
		return errors.New("Redirect.ServiceSubset defined without Redirect.Service")
	}
	return nil
}

func (r *ServiceResolver) checkFailover() error {
	for _, subset := range sortedKeys(r.Failover) {
		f := r.Failover[subset]
		if subset != wildcard && !r.has(subset) {
			return fmt.Errorf("Bad Failover[%q]: not a valid subset subset", subset)
		}
		if err := f.check(); err != nil {
			return fmt.Errorf("Bad Failover[%q]: %w", subset, err)
		}
		if (f.Service == "" || f.Service == r.Name) && !r.has(f.ServiceSubset) {
			return fmt.Errorf("Bad Failover[%q].ServiceSubset %q is not a valid subset of %q", subset, f.ServiceSubset,
				f.Service)
		}
		if slices.Contains(f.Datacenters, "") {
			return fmt.Errorf("Bad Failover[%q].Datacenters: found empty datacenter", subset)
		}
	}
	return nil
}

func (f *Failover) check() error {
	switch {
	case f.SamenessGroup != "":
		return errors.New("Setting SamenessGroup requires Consul Enterprise")
	case f.Service == "" && f.ServiceSubset == "" && f.Namespace == "" && len(f.Datacenters)+len(f.Targets) == 0:
		return errors.New("one of Service, ServiceSubset, Namespace, Targets, SamenessGroup, or Datacenters is required")
	case len(f.Targets) > 0 && f.Service != "":
		return errors.New("Targets cannot be set with Service")
	case len(f.Targets) > 0 && f.ServiceSubset != "":
		return errors.New("Targets cannot be set with ServiceSubset")
	case len(f.Targets) > 0 && len(f.Datacenters) > 0:
		return errors.New("Targets cannot be set with Datacenters")
	}
	for i, t := range f.Targets {
		switch {
		case t == FailoverTarget{}:
			return fmt.Errorf("Targets[%d] must have at least one field set", i)
		case t.Peer != "" && t.Datacenter != "":
			return fmt.Errorf("Targets[%d]: Peer cannot be set with Datacenter", i)
		case t.Peer != "" && t.ServiceSubset != "":
			return fmt.Errorf("Targets[%d]: Peer cannot be set with ServiceSubset", i)
		}
	}
	return f.Policy.check()
}

// policies are those of load balancers.
var policies = []string{"", "random", "round_robin", "least_request", "ring_hash", "maglev"}

func (l *LoadBalancer) check() error {
	const bad = "Bad LoadBalancer configuration. "
	switch {
	case l == nil:
		return nil
	case !slices.Contains(policies, l.Policy):
		return fmt.Errorf("Bad LoadBalancer policy: %q is not supported", l.Policy)
	case l.RingHashConfig != nil && l.Policy != "ring_hash":
		return fmt.Errorf(bad+"RingHashConfig specified for incompatible load balancing policy %q", l.Policy)
	case l.LeastRequestConfig != nil && l.Policy != "least_request":
		return fmt.Errorf(bad+"LeastRequestConfig specified for incompatible load balancing policy %q", l.Policy)
	case len(l.HashPolicies) > 0 && l.Policy != "ring_hash" && l.Policy != "maglev":
		return fmt.Errorf(bad+"HashPolicies specified for non-hash-based Policy: %q", l.Policy)
	}
	for i, p := range l.HashPolicies {
		if err := p.check(); err != nil {
			return fmt.Errorf("Bad LoadBalancer HashPolicy[%d]: %w", i, err)
		}
	}
	return nil
}

// hashedFields are those of requests.
var hashedFields = []string{"", "header", "cookie", "query_parameter"}

func (p *HashPolicy) check() error {
	switch {
	case !slices.Contains(hashedFields, p.Field):
		return fmt.Errorf("%q is not a supported field", p.Field)
	case p.SourceIP && p.Field != "":
		return fmt.Errorf("A single hash policy cannot hash both a source address and a %q", p.Field)
	case p.SourceIP && p.FieldValue != "":
		return errors.New("A FieldValue cannot be specified when hashing SourceIP")
	case p.Field != "" && p.FieldValue == "":
		return fmt.Errorf("Field %q was specified without a FieldValue", p.Field)
	case p.FieldValue != "" && p.Field == "":
		return errors.New("FieldValue requires a Field to apply to")
	case p.CookieConfig != nil && p.Field != "cookie":
		return fmt.Errorf("cookie_config provided for %q", p.Field)
	case p.CookieConfig != nil && p.CookieConfig.Session && p.CookieConfig.TTL != 0:
		return errors.New("a session cookie cannot have an associated TTL")
	}
	return nil
}

func (r *ServiceResolver) services() (names []string) {
	if r.Redirect != nil && r.Redirect.Peer == "" {
		names = append(names, r.Redirect.Service)
	}
	for _, f := range r.Failover {
		names = append(names, f.Service)
		for _, t := range f.Targets {
			if t.Peer == "" {
				names = append(names, t.Service)
			}
		}
	}
	return others(r.Name, names)
}

// others sorts names, and drops that of the entry itself.
func others(own string, names []string) []string {
	names = slices.DeleteFunc(names, func(n string) bool { return n == "" || n == own })
	slices.Sort(names)
	return slices.Compact(names)
}
