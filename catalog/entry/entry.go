// Package entry has the kinds of configuration entries
// (https://developer.hashicorp.com/consul/docs/reference/config-entry).
//
// A kind is a structure with the fields that users write, and a row in the table of kinds. Everything else follows from
// those two: which keys are read, in HCL and JSON, what the API shows, what archives have, and who may write an entry.
// The package also has the rules that concern several entries at once.
package entry

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/internal/text/spelling"
)

// Entry is a configuration entry of any kind: a pointer to a structure that begins with a Head.
type Entry interface {
	// ID returns the fields that all kinds have.
	ID() *Head
	// complete fills in what is left out, and brings values into the form that readers expect.
	complete()
	// check tells why the entry is refused, whatever other entries say.
	check() error
}

// Head has the fields of all kinds.
type Head struct {
	Kind string
	Name string            `json:",omitempty"`
	Meta map[string]string `json:",omitempty"`

	// The API shows these with each entry, and the catalog fills them in. What clients write into them is ignored.
	CreateIndex uint64 `json:",omitempty"`
	ModifyIndex uint64 `json:",omitempty"`
	Hash        uint64 `json:",omitempty"`
}

// ID returns the Head itself.
func (h *Head) ID() *Head { return h }

func (*Head) complete()    {}
func (*Head) check() error { return nil }

// Kind describes a kind of entries.
type Kind struct {
	Name string
	// Only is the one name that entries of this kind have; empty: they have any.
	Only string
	// Nameless tells that users do not write this name.
	Nameless bool
	// Read and Write are the resources whose permissions a client needs. Those of services and intentions are needed for
	// the name of the entry. Without Read everybody sees the entries.
	Read, Write acl.Resource
	// System says why no client may write such entries; empty: clients may.
	System string
	// New returns an empty entry.
	New func() Entry
	// What says in the documentation what the kind is for.
	What string
}

// Kinds are all kinds, in the order in which Consul lists them.
var Kinds = []Kind{
	{Name: "service-defaults", Read: acl.Service, Write: acl.Service,
		New: func() Entry { return new(ServiceDefaults) }, What: "the protocol of a service, and settings of its proxies"},
	{Name: "proxy-defaults", Only: "global", Write: acl.Mesh,
		New: func() Entry { return new(ProxyDefaults) }, What: "defaults for all proxies"},
	{Name: "service-router", Read: acl.Service, Write: acl.Service,
		New: func() Entry { return new(ServiceRouter) }, What: "routing of requests by path, headers or method"},
	{Name: "service-splitter", Read: acl.Service, Write: acl.Service,
		New: func() Entry { return new(ServiceSplitter) }, What: "traffic splitting between services or subsets"},
	{Name: "service-resolver", Read: acl.Service, Write: acl.Service,
		New:  func() Entry { return new(ServiceResolver) },
		What: "subsets, redirects, failover and load balancing of a service"},
	{Name: "service-intentions", Read: acl.Intentions, Write: acl.Intentions,
		New: func() Entry { return new(ServiceIntentions) }, What: "which services may connect to a service"},
	{Name: "ingress-gateway", Read: acl.Service, Write: acl.Mesh,
		New: func() Entry { return new(IngressGateway) }, What: "the listeners of an ingress gateway"},
	{Name: "terminating-gateway", Read: acl.Service, Write: acl.Mesh,
		New: func() Entry { return new(TerminatingGateway) }, What: "the external services behind a terminating gateway"},
	{Name: "mesh", Only: "mesh", Nameless: true, Write: acl.Mesh,
		New: func() Entry { return new(Mesh) }, What: "settings of the whole mesh"},
	{Name: "exported-services", Only: "default", Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(ExportedServices) }, What: "which services are exported to peers"},
	{Name: "sameness-group", Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(SamenessGroup) }, What: "Consul Enterprise only; it cannot be written"},
	{Name: kindAPIGateway, Read: acl.Service, Write: acl.Mesh,
		New: func() Entry { return new(APIGateway) }, What: "the listeners of an API gateway"},
	{Name: kindBound, Read: acl.Service, Write: acl.Mesh, System: "only writeable by controller",
		New:  func() Entry { return new(BoundAPIGateway) },
		What: "the routes and certificates bound to an API gateway; written by the servers"},
	{Name: kindInline, Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(InlineCertificate) }, What: "a certificate for API gateways"},
	{Name: kindFile, Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(FileSystemCertificate) }, What: "the files of a certificate for API gateways"},
	{Name: kindHTTPRoute, Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(HTTPRoute) }, What: "routing of HTTP requests at API gateways"},
	{Name: kindTCPRoute, Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(TCPRoute) }, What: "routing of TCP connections at API gateways"},
	{Name: "jwt-provider", Read: acl.Mesh, Write: acl.Mesh,
		New: func() Entry { return new(JWTProvider) }, What: "an issuer of the JWTs that intentions require"},
	{Name: KindRateLimit, Only: RateLimitName, Read: acl.Operator, Write: acl.Operator,
		New: func() Entry { return new(RateLimit) }, What: "rate limits for requests to the servers"},
	{Name: KindRequestLimit, Read: acl.Operator, Write: acl.Operator,
		New: func() Entry { return new(RequestLimit) }, What: "rate limits for single clients of the servers"},
	{Name: KindHistory, Only: HistoryName, Read: acl.Operator, Write: acl.Operator,
		New: func() Entry { return new(History) }, What: "whether and for how long this datacenter records changes"},
}

var byName = func() map[string]*Kind {
	all := map[string]*Kind{}
	for i := range Kinds {
		all[Kinds[i].Name] = &Kinds[i]
	}
	return all
}()

// UnknownKind is the error for a kind that there is not.
func UnknownKind(name string) error {
	return fmt.Errorf("invalid config entry kind: %s%s", name, map[string]string{
		"product-usage": ": Concord reports no usage to anybody, so leave this entry out"}[name])
}

// Find returns the kind of that name, or why there is none.
func Find(name string) (*Kind, error) {
	if k := byName[name]; k != nil {
		return k, nil
	}
	return nil, UnknownKind(name)
}

// CheckName tells why an entry of the kind cannot have that name.
func (k *Kind) CheckName(name string) error {
	switch {
	case k.Only != "" && name != k.Only && k.Name == "exported-services":
		return fmt.Errorf("exported-services Name must be %q", k.Only)
	case k.Only != "" && name != k.Only:
		return fmt.Errorf("invalid name (%q), only %q is supported", name, k.Only)
	case name == "":
		return errors.New("Name is required")
	}
	return nil
}

// Name is the name that an entry is found by.
func Name(e Entry) string {
	h := e.ID()
	if k := byName[h.Kind]; h.Name == "" && k != nil && k.Nameless {
		return k.Only
	}
	return h.Name
}

// Read returns the entry that its JSON describes. The text is one that Text has returned. Fields of later releases are
// ignored.
func Read(kind, text string) (Entry, error) {
	k, err := Find(kind)
	if err != nil {
		return nil, err
	}
	e := k.New()
	if err := json.Unmarshal([]byte(text), e); err != nil {
		return nil, fmt.Errorf("a config entry of kind %s is damaged: %w", kind, err)
	}
	return e, nil
}

// Text is the entry in JSON, in the form that the API shows.
func Text(e Entry) (string, error) {
	text, err := json.Marshal(e)
	return string(text), err
}

// Finish fills in what users may leave out, and tells why the entry is refused.
func Finish(e Entry) error {
	if err := Restore(e); err != nil {
		return err
	}
	return checkExpressions(e)
}

// Restore is Finish for an entry that Consul has accepted. Consul does not read regular expressions.
func Restore(e Entry) error {
	h := e.ID()
	k, err := Find(h.Kind)
	if err != nil {
		return err
	}
	h.CreateIndex, h.ModifyIndex, h.Hash = 0, 0, 0
	if (k.Name == "proxy-defaults" || k.Name == KindHistory) && h.Name == "" {
		h.Name = k.Only
	}
	if !k.Nameless {
		if err := k.CheckName(h.Name); err != nil {
			return err
		}
	}
	if f := metaFaults(h.Meta); len(f) > 0 {
		return f
	}
	e.complete()
	return e.check()
}

// Limits of metadata.
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
)

func metaFaults(meta map[string]string) (f Faults) {
	f.Add(len(meta) > maxMetaPairs, "Meta exceeds maximum element count %d", maxMetaPairs)
	for _, k := range sortedKeys(meta) {
		f.Add(len(k) > maxMetaKey, "Meta key %q exceeds maximum length %d", k, maxMetaKey)
		f.Add(len(meta[k]) > maxMetaValue, "Meta value for key %q exceeds maximum length %d", k, maxMetaValue)
	}
	return f
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// Faults are reasons why something is refused, in Consul's words.
type Faults []string

// Add adds a reason if something is wrong.
func (f *Faults) Add(wrong bool, text string, args ...any) {
	if wrong {
		*f = append(*f, fmt.Sprintf(text, args...))
	}
}

func (f Faults) Error() string {
	count := "1 error"
	if len(f) > 1 {
		count = strconv.Itoa(len(f)) + " errors"
	}
	return count + " occurred:\n\t* " + strings.Join(f, "\n\t* ") + "\n\n"
}

// Err is nil without reasons.
func (f Faults) Err() error {
	if len(f) == 0 {
		return nil
	}
	return f
}

// wildcard is the name that stands for all services.
const wildcard = "*"

// partialWildcard tells whether a name mixes the wildcard with other characters.
func partialWildcard(name string) bool { return name != wildcard && strings.Contains(name, wildcard) }

// Span is a duration that JSON shows as "1m0s".
type Span time.Duration

// MarshalJSON writes the duration as text.
func (s Span) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(s).String()) }

// UnmarshalJSON reads that text, or a number of nanoseconds as Shown writes it.
func (s *Span) UnmarshalJSON(p []byte) error {
	if n, err := strconv.ParseInt(string(p), 10, 64); err == nil {
		*s = Span(n)
		return nil
	}
	var text string
	if err := json.Unmarshal(p, &text); err != nil {
		return err
	}
	d, err := time.ParseDuration(text)
	*s = Span(d)
	return err
}

// SaysNothing tells whether all values in a JSON value are empty. Some clients write such values when they mean
// nothing.
func SaysNothing(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		for _, inner := range v {
			if !SaysNothing(inner) {
				return false
			}
		}
		return true
	case []any:
		return len(v) == 0
	}
	return v == nil || v == "" || v == false || v == 0.0
}

// OneSpelling returns an object without the empty values whose key it also has in another spelling. A client that
// sends all fields of Consul's types sends both mesh_gateway and MeshGateway.
func OneSpelling(object map[string]any) map[string]any {
	rank := func(v any) int { return count(v != nil, !SaysNothing(v)) }
	best := map[string]string{}
	for _, key := range sortedKeys(object) {
		if other, found := best[spelling.Key(key)]; !found || rank(object[key]) > rank(object[other]) {
			best[spelling.Key(key)] = key
		}
	}
	kept := maps.Clone(object)
	maps.DeleteFunc(kept, func(key string, v any) bool { return key != best[spelling.Key(key)] && SaysNothing(v) })
	return kept
}

// dropEmpty removes an optional block in which nothing is set.
func dropEmpty[T comparable](block **T) {
	if *block != nil && **block == *new(T) {
		*block = nil
	}
}
