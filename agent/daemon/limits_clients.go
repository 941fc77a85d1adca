package daemon

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/time/rate"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// clientLimit is a control-plane-request-limit entry as a server enforces it.
type clientLimit struct {
	name      string
	hash      uint64
	refusal   string // empty: the entry is permissive
	overrides []*override
	rates     map[string]entry.ClientRates // by category
	buckets   buckets
}

// override has the rates that some clients share.
type override struct {
	accessor      string
	token         atomic.Pointer[string] // the accessor's fingerprint; nil: this server knows no such token
	node          string
	localNode     string // the same without this datacenter's name at its end
	address       string
	block         netip.Prefix
	reads, writes *rate.Limiter // nil: the override does not apply to them
	requests      []*requestRate
}

func newClientLimit(e *entry.RequestLimit, datacenter string) *clientLimit {
	c := &clientLimit{name: e.Name, hash: e.Hash, rates: e.Rates()}
	if e.Mode == entry.LimitEnforcing {
		c.refusal = fmt.Sprintf("%s, try again later: see the %s config entry %q", wire.ClientLimited, e.Kind, e.Name)
	}
	for _, o := range e.Overrides {
		c.overrides = append(c.overrides, &override{accessor: o.Accessor, node: o.Node, address: o.Address,
			block: o.Block(), localNode: strings.TrimSuffix(strings.ToLower(o.Node), "."+datacenter),
			reads: limiterOf(o.ReadRate), writes: limiterOf(o.WriteRate), requests: requestRates(o.Requests)})
	}
	return c
}

// allows counts a request, and tells whether it is within the rates.
func (c *clientLimit) allows(req *wire.Request, w *work) bool {
	for r, subject := range c.ratesFor(req) {
		if !r.allows(req, subject) {
			return false
		}
	}
	for _, o := range c.overrides {
		if limiter := pick(w.write, o.reads, o.writes); limiter != nil && o.selects(req) {
			return limiter.Allow()
		}
	}
	within := func(category string) bool {
		r := c.rates[category]
		perSecond := pick(w.write, r.ReadRate, r.WriteRate)
		return perSecond == nil || *perSecond == 0 ||
			c.buckets.of(bucket{req.Origin.Agent, req.Origin.Address, perSecond}).Allow()
	}
	// The narrower rates come first, so that what they refuse leaves the client its other requests.
	return (!req.Origin.DNS || within("DNS")) && within(w.category()) && within("")
}

func pick[T any](write bool, ofReads, ofWrites T) T {
	if write {
		return ofWrites
	}
	return ofReads
}

func (o *override) selects(req *wire.Request) bool {
	from := &req.Origin
	if o.node != "" && !strings.EqualFold(from.Agent, o.node) &&
		(from.Remote || !strings.EqualFold(from.Agent, o.localNode)) {
		return false
	}
	if token := o.token.Load(); o.accessor != "" && (token == nil || *token != cmp.Or(req.Token, anonymous)) {
		return false
	}
	if o.address == "" || o.address == from.Address {
		return true
	}
	addr, err := netip.ParseAddr(from.Address)
	return err == nil && o.block.Contains(addr.Unmap().WithZone(""))
}

var anonymous = catalog.Fingerprint("")

// category is the field of entry.Categories for a request. That of its method may have no field.
func (w *work) category() string {
	switch w.what.(type) {
	case *catalog.PeeringsQuery, *catalog.WritePeering, *catalog.DeletePeering:
		return "Peering"
	}
	if write, ok := w.what.(*catalog.WriteConfigEntry); ok && write.Entry.Kind == "service-intentions" {
		return "Intention"
	}
	if len(w.methods) == 0 {
		return "Internal"
	}
	if service, _, _ := strings.Cut(w.methods[0], "."); service != "KVS" {
		return service
	}
	return "KV"
}

// byClient tells whether the limits for clients count a request. Each datacenter counts it once, at the first server.
// What agents ask for themselves does not count, so a limit never takes a node's services out of the catalog.
func byClient(req *wire.Request, w *work) bool {
	if req.Forwarded || req.Write.Age > 0 || w.continues {
		return false
	}
	if !req.Origin.Opaque {
		return req.Origin.Address != ""
	}
	switch w.what.(type) { // these may be anti-entropy
	case *catalog.Register, *catalog.Deregister, *catalog.NodeServicesQuery, *catalog.NodeChecksQuery,
		*wire.CoordinateUpdate:
		return false
	}
	return true
}

// bucket names the token bucket of one client for one rate of an entry. Clients of different agents differ, although
// most have the address 127.0.0.1.
type bucket struct {
	agent, address string
	perSecond      *float64
}

// maxBuckets bounds each generation of buckets.
const maxBuckets = 16 << 10

// buckets has those that were used recently. A client that floods is always among them, and one that is forgotten only
// gains a burst.
type buckets struct {
	mu         sync.Mutex
	young, old map[bucket]*rate.Limiter
}

func (all *buckets) of(b bucket) *rate.Limiter {
	all.mu.Lock()
	defer all.mu.Unlock()
	limiter := all.young[b]
	if limiter != nil {
		return limiter
	}
	if limiter = all.old[b]; limiter == nil {
		limiter = limiterOf(b.perSecond)
	}
	if all.young == nil || len(all.young) >= maxBuckets {
		all.young, all.old = map[bucket]*rate.Limiter{}, all.young
	}
	all.young[b] = limiter
	return limiter
}
