// Package dnsapi is the DNS front door. It answers questions about Consul's domain from the catalog
// (https://developer.hashicorp.com/consul/docs/services/discovery/dns-overview), and passes all others to recursors.
package dnsapi

import (
	"context"
	"strings"
	"time"

	"github.com/miekg/dns"

	"concord/agent/wire"
	"concord/internal/descriptors"
	"concord/transport/network"
)

// Backend is the part of a node that the front door needs.
type Backend interface {
	// Do answers a read, on this node or on another one.
	Do(ctx context.Context, req *wire.Request) *wire.Response
	// Quick answers a read if this node can do that without waiting; nil: it cannot.
	Quick(req *wire.Request) *wire.Response
}

// MaxUDPAnswers is the most instances in an answer to a client without EDNS.
const MaxUDPAnswers = 8

// Config has the settings of the front door. Durations are whole seconds where DNS counts in seconds.
type Config struct {
	// Unread hears of each query that needs no read of the catalog, such as for a malformed name; nil: nothing does.
	Unread func(client wire.Origin)
	// Network has the sockets of the server, and leads to the recursors; nil: the operating system.
	Network network.Network

	Domain     string // "consul."
	AltDomain  string // a second name of it, or empty
	Datacenter string
	NodeName   string // of this agent
	IPv6       bool   // this agent's proxies catch connections to virtual addresses of that family
	NodeTTL    time.Duration
	// ServiceTTL by service name; "*" is the default, and "web*" a prefix.
	ServiceTTL map[string]time.Duration
	// OnlyPassing also leaves out instances with a warning.
	OnlyPassing bool
	// AllowStale lets any server answer that has heard from the leader within MaxStale (0: ever).
	AllowStale bool
	MaxStale   time.Duration
	// TranslateWAN gives the WAN addresses of nodes and services in other datacenters.
	TranslateWAN bool
	// UDPAnswerLimit is the most instances in an answer to a client without EDNS, at most MaxUDPAnswers.
	UDPAnswerLimit int
	// ARecordLimit is the most A or AAAA records of a service in any answer; 0: no limit.
	ARecordLimit int
	// EnableTruncate sets the TC bit when the answer lacks records.
	EnableTruncate bool
	// DisableNodeMetaTXT leaves nodes' metadata out of answers, except to questions for TXT.
	DisableNodeMetaTXT bool
	// DisableCompression writes every name out in full.
	DisableCompression bool
	// Recursors, "host:port", answer questions about other names. They are asked in order or, with RandomRecursors, in
	// random order.
	Recursors       []string
	RandomRecursors bool
	// RecursorTimeout bounds the wait for each of them.
	RecursorTimeout time.Duration
	// MaxRecursions bounds the questions that wait for a recursor, MaxConns the connections of clients.
	MaxRecursions, MaxConns int
	// Descriptors lends connections beyond MaxConns; nil: nothing does.
	Descriptors *descriptors.Pool
	// QueryTimeout bounds a read from the catalog.
	QueryTimeout time.Duration
	SOA          SOA
	// Seed of the order of answers.
	Seed uint64
}

// SOA are the numbers of the SOA record, in seconds.
type SOA struct{ Refresh, Retry, Expire, MinTTL uint32 }

// WithDefaults returns a copy with Consul's defaults in place of zeros, and with names in their canonical form.
func (c Config) WithDefaults() Config {
	if c.Domain == "" {
		c.Domain = "consul."
	}
	c.Domain, c.AltDomain, c.Datacenter = canonical(c.Domain), canonical(c.AltDomain), strings.ToLower(c.Datacenter)
	if c.UDPAnswerLimit == 0 {
		c.UDPAnswerLimit = 3
	}
	c.UDPAnswerLimit = min(c.UDPAnswerLimit, MaxUDPAnswers)
	if c.RecursorTimeout == 0 {
		c.RecursorTimeout = 2 * time.Second
	}
	if c.QueryTimeout == 0 {
		c.QueryTimeout = 3 * time.Second // clients wait for 5
	}
	if c.MaxRecursions == 0 {
		c.MaxRecursions = 1024
	}
	if c.MaxConns == 0 {
		c.MaxConns = 4096
	}
	if c.SOA == (SOA{}) {
		c.SOA = SOA{Refresh: 3600, Retry: 600, Expire: 86400}
	}
	return c
}

// canonical writes a domain in lower case with a dot at the end.
func canonical(domain string) string {
	if domain == "" {
		return ""
	}
	return strings.ToLower(dns.Fqdn(strings.TrimPrefix(domain, ".")))
}

// ours returns the domain of ours that a name in lower case is in, empty if there is none.
func (c *Config) ours(name string) string {
	found := ""
	for _, d := range [...]string{c.Domain, c.AltDomain} {
		if len(d) > len(found) && strings.HasSuffix(name, d) && (len(name) == len(d) || name[len(name)-len(d)-1] == '.') {
			found = d
		}
	}
	return found
}

// tooOld tells whether a server has not heard from the leader for longer than its answers may be old.
func (c *Config) tooOld(resp *wire.Response) bool {
	return c.MaxStale > 0 && resp.LastContact > c.MaxStale
}

// serviceTTL is the TTL of the name, or else of the longest matching prefix.
func (c *Config) serviceTTL(name string) time.Duration {
	if ttl, ok := c.ServiceTTL[name]; ok {
		return ttl
	}
	longest, ttl := -1, time.Duration(0)
	for pattern, v := range c.ServiceTTL {
		prefix, wild := strings.CutSuffix(pattern, "*")
		if wild && len(prefix) > longest && strings.HasPrefix(name, prefix) {
			longest, ttl = len(prefix), v
		}
	}
	return ttl
}
