package entry

import (
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// KindRequestLimit is the kind of a RequestLimit.
const KindRequestLimit = "control-plane-request-limit"

// The modes of a RequestLimit.
const (
	LimitEnforcing  = "enforcing"
	LimitPermissive = "permissive"
	LimitDisabled   = "disabled"
)

// RequestLimit bounds the requests that each server takes from single clients.
type RequestLimit struct {
	Head
	// Required. `enforcing` rejects requests above a rate with the status 429, `permissive` only logs and counts them,
	// and `disabled` turns the entry off. If there are several entries, a request must pass all of them.
	Mode string
	ClientRates
	Categories
	// Rates for particular clients. For a read or a write, the first override that matches and has such a rate
	// replaces all other rates of this entry.
	Overrides []LimitOverride `json:",omitempty"`
}

// ClientRates hold for each client address at each agent. Consul's Go client cannot leave a rate out, and sends 0
// instead. So 0 must not reject everything here.
type ClientRates struct {
	// Reads per second that each server accepts from each client address. Unset or 0 means no limit.
	ReadRate *float64 `json:",omitempty"`
	// Writes per second, in the same way.
	WriteRate *float64 `json:",omitempty"`
}

// Categories are further rates for some kinds of requests.
type Categories struct {
	// Rates for tokens, policies, roles and auth methods. Like all categories, they apply in addition to the rates above.
	ACL             *ClientRates `json:",omitempty"`
	AutoConfig      *ClientRates `json:",omitempty"` // No effect: these requests are never limited.
	Catalog         *ClientRates `json:",omitempty"` // Rates for `/v1/catalog`.
	ConfigEntry     *ClientRates `json:",omitempty"` // Rates for `/v1/config`.
	ConnectCA       *ClientRates `json:",omitempty"` // Rates for reads of the mesh CA's roots and configuration.
	Coordinate      *ClientRates `json:",omitempty"` // Rates for network coordinates.
	DataPlane       *ClientRates `json:",omitempty"` // No effect: these requests count in the category of what they read.
	DiscoveryChain  *ClientRates `json:",omitempty"` // Rates for `/v1/discovery-chain`.
	DNS             *ClientRates `json:",omitempty"` // Rates for the reads that DNS queries cause.
	FederationState *ClientRates `json:",omitempty"` // Rates for reads of other datacenters' mesh gateways.
	Health          *ClientRates `json:",omitempty"` // Rates for `/v1/health`.
	Intention       *ClientRates `json:",omitempty"` // Rates for intentions.
	Internal        *ClientRates `json:",omitempty"` // Rates for the methods `Internal.*`, such as the web UI's reads.
	KV              *ClientRates `json:",omitempty"` // Rates for `/v1/kv`.
	Peering         *ClientRates `json:",omitempty"` // Rates for `/v1/peering`.
	PeerStream      *ClientRates `json:",omitempty"` // No effect: these requests are never limited.
	PreparedQuery   *ClientRates `json:",omitempty"` // Rates for `/v1/query`.
	Resource        *ClientRates `json:",omitempty"` // No effect: Concord has no such requests.
	ServerDiscovery *ClientRates `json:",omitempty"` // No effect: these requests are never limited.
	Session         *ClientRates `json:",omitempty"` // Rates for `/v1/session`, except renewals.
	Subscribe       *ClientRates `json:",omitempty"` // No effect: these requests count in the category of what they read.
	Tenancy         *ClientRates `json:",omitempty"` // No effect: Concord has no such requests.
	Txn             *ClientRates `json:",omitempty"` // Rates for `/v1/txn`.
}

// idleCategories have no request that a rate would count.
var idleCategories = []string{"AutoConfig", "DataPlane", "PeerStream", "Resource", "ServerDiscovery", "Subscribe",
	"Tenancy"}

// LimitOverride selects clients by at least one of Accessor, Node and Address. All that are set must match.
type LimitOverride struct {
	// The accessor ID of the request's token. Of `Accessor`, `Node` and `Address`, all that are set must match.
	Accessor string `json:",omitempty"`
	// The name of the agent that the client sends its requests to.
	Node string `json:",omitempty"`
	// The client's IP address as that agent sees it, a CIDR block, or `unix` for the clients of a Unix socket.
	Address string `json:",omitempty"`
	// Reads per second that each server accepts from all matching clients together. 0 rejects all. If it is unset, this
	// override does not apply to reads.
	ReadRate *float64 `json:",omitempty"`
	// Writes per second, in the same way.
	WriteRate *float64 `json:",omitempty"`
	// Rates for only some requests of the matching clients, in place of `ReadRate` and `WriteRate`. They apply in
	// addition to the entry's other rates, and never to DNS queries.
	Requests []RequestRate `json:",omitempty"`
}

// RequestRate limits the requests that match all of UserAgent, Method and Name that are set.
//
// Stored entries have the rates here, and not in the override.
type RequestRate struct {
	// The `User-Agent` header, as `operator top` shows it. An empty string selects the requests without one.
	UserAgent *string `json:",omitempty"`
	// The RPC method, as `operator top` shows it, such as `KVS.Get`.
	Method string `json:",omitempty"`
	// The first part of a key, or a service, node or prepared query, as `operator top` shows it, such as `key:shop/`.
	Name string `json:",omitempty"`
	// Requests per second that each server accepts from all matching clients together. 0 rejects all.
	Rate *float64 `json:",omitempty"`
	// Bytes per second of writes and responses above 4 KiB, in the same way. Smaller ones are never rejected by this rate.
	ByteRate *float64 `json:",omitempty"`
}

// requestName is a name of `operator top` that stands for one subject.
var requestName = regexp.MustCompile(`^(key:[^/]*/?|(service|node|query):.+)$`)

func (r *RequestRate) check(f *Faults, at string) {
	f.Add(r.Rate == nil && r.ByteRate == nil, "%s has no rate: set Rate or ByteRate", at)
	f.Add(!validRate(r.Rate), "%s.Rate must be a number from 0 on: leave it out for no limit", at)
	f.Add(!validRate(r.ByteRate) || r.ByteRate != nil && *r.ByteRate < 1,
		"%s.ByteRate must be a number from 1 on: leave it out for no limit", at)
	f.Add(r.Name != "" && (!requestName.MatchString(r.Name) || strings.HasSuffix(r.Name, wildcard)),
		`%s.Name must be one name of 'operator top', such as "service:web", or "key:shop/" for all keys below that first `+
			"part, not %q", at, r.Name)
	f.Add(r.UserAgent != nil && *r.UserAgent == wildcard, "%s.UserAgent takes no wildcard: leave it out to select all", at)
}

// maxOverrides bounds what a server compares with each request: the overrides, and their Requests.
const maxOverrides = 256

// Rates returns the rates that are set, by their category. Those for all requests have the empty name.
func (e *RequestLimit) Rates() map[string]ClientRates {
	all := map[string]ClientRates{"": e.ClientRates}
	v := reflect.ValueOf(e.Categories)
	for i := range v.NumField() {
		if r := v.Field(i).Interface().(*ClientRates); r != nil {
			all[v.Type().Field(i).Name] = *r
		}
	}
	return all
}

// Block returns the addresses that the override selects. It is invalid if Address names no IP addresses.
func (o *LimitOverride) Block() netip.Prefix {
	if addr, err := netip.ParseAddr(o.Address); err == nil {
		return netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen())
	}
	block, _ := netip.ParsePrefix(o.Address)
	if addr := block.Addr(); addr.Is4In6() {
		return netip.PrefixFrom(addr.Unmap(), block.Bits()-96)
	}
	return block
}

var accessorID = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

func (e *RequestLimit) check() error {
	var f Faults
	f.Add(!slices.Contains([]string{LimitEnforcing, LimitPermissive, LimitDisabled}, e.Mode),
		"Mode must be %q, %q or %q, not %q", LimitEnforcing, LimitPermissive, LimitDisabled, e.Mode)
	checkRate := func(name string, rate *float64) {
		f.Add(!validRate(rate), "%s must be a number from 0 on: leave it out for no limit", name)
	}
	e.eachRate(func(_, name string, rate *float64) { checkRate(name, rate) })
	if len(e.Overrides) > maxOverrides {
		return fmt.Errorf("Overrides has %d elements, and may have %d: combine addresses into CIDR blocks",
			len(e.Overrides), maxOverrides)
	}
	requests := 0
	for i, o := range e.Overrides {
		at := fmt.Sprintf("Overrides[%d]", i)
		if requests += len(o.Requests); requests > maxOverrides {
			return fmt.Errorf("Overrides may have %d Requests in all: select fewer names", maxOverrides)
		}
		f.Add(o.Accessor+o.Node+o.Address == "", "%s selects no client: set Accessor, Node or Address", at)
		f.Add(o.Accessor != "" && !accessorID.MatchString(o.Accessor),
			"%s.Accessor is not a UUID: use the token's whole AccessorID", at)
		f.Add(strings.Contains(o.Node, wildcard), "%s.Node takes no wildcard: leave it out to select all agents", at)
		f.Add(o.Address != "" && o.Address != "unix" && !o.Block().IsValid(),
			"%s.Address must be an IP address without a port, or a CIDR block, not %q", at, o.Address)
		rated := o.ReadRate != nil || o.WriteRate != nil
		f.Add(!rated && len(o.Requests) == 0, "%s has no rate: set ReadRate, WriteRate or Requests", at)
		f.Add(rated && len(o.Requests) > 0, "%s has both Requests and a rate for all requests: use two overrides", at)
		for j := range o.Requests {
			o.Requests[j].check(&f, fmt.Sprintf("%s.Requests[%d]", at, j))
		}
		checkRate(at+".ReadRate", o.ReadRate)
		checkRate(at+".WriteRate", o.WriteRate)
	}
	return f.Err()
}

func validRate(rate *float64) bool { return rate == nil || *rate >= 0 && !math.IsInf(*rate, 0) }

// eachRate calls f with the rates that are set outside of Overrides, and their names as users write them.
func (e *RequestLimit) eachRate(f func(category, name string, rate *float64)) {
	all := e.Rates()
	for _, category := range sortedKeys(all) {
		for i, rate := range []*float64{all[category].ReadRate, all[category].WriteRate} {
			if rate != nil {
				f(category, strings.TrimPrefix(category+"."+[]string{"ReadRate", "WriteRate"}[i], "."), rate)
			}
		}
	}
}

// Idle says why a rate limit of either kind limits nobody, although it was not turned off; empty: it does.
func Idle(e Entry) string {
	switch e := e.(type) {
	case *RateLimit:
		if !e.Config.Priority {
			return "The rate-limit config entry has no effect without Priority = true in its Config."
		}
	case *RequestLimit:
		limits := len(e.Overrides) > 0 || e.Mode == LimitDisabled
		e.eachRate(func(category, _ string, rate *float64) {
			limits = limits || *rate > 0 && !slices.Contains(idleCategories, category)
		})
		if !limits {
			return fmt.Sprintf("The %s config entry %q has no effect without a rate above 0, or Overrides.", e.Kind, e.Name)
		}
	}
	return ""
}
