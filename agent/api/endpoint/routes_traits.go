package endpoint

import (
	"net/http"

	"concord/agent/api/admission"
	"concord/agent/api/call"
)

// Trait is something special about a route. Code asks for a route's traits, and does not compare its path.
type Trait uint32

// The traits that transports ask for are exported.
const (
	// Blocking reads wait for a change if they get an index or a hash, so a stream can follow them.
	Blocking Trait = 1 << iota
	// Hashed reads have no Raft index that tells how new a result is. A resumed stream sends theirs again.
	Hashed
	// Parkable reads have a finite response that depends only on the URL, the token and Cache-Control.
	Parkable
	// Log reads return pages that continue each other, so a stream may skip none.
	Log
	// Streams marks the routes that return a Subscription. They only read, also with POST, and have no HEAD.
	Streams
	// Keyed routes have a KV key in their path, which may be any bytes.
	Keyed
	// HidesOptions leaves OPTIONS out of the header Allow of the path's 405, as Consul does.
	HidesOptions

	// ofAgent routes are about this agent, so they ignore max_stale and conflicting consistency modes.
	ofAgent
	// toPrimary requests usually go to the primary datacenter, so their large bodies do not queue with local writes.
	toPrimary
	// discovery reads are subject to discovery_max_stale.
	discovery
	// clusterList and agentList reads log a warning about a filtering parameter that they lack: see parameter.narrows.
	clusterList
	agentList
	// newNames routes accept names that nothing stored has, so those must be UTF-8.
	newNames
	// upsert writes create or update. With a name that is not UTF-8, they may only update.
	upsert
	// passesParams routes hand their parameters to another server, so any name may be right.
	passesParams

	// noNamespace reads ignore a namespace, because their records have none in Consul Enterprise either.
	noNamespace
	// methodNamespace and samenessGroups reads refuse the Enterprise parameters authmethod-ns and sameness-group.
	methodNamespace
	samenessGroups

	// The audit log names the subject of a write by the name in its path, unless it has one of these.
	byID       // the path has an ID
	byPair     // the parameters source and destination
	byOwnToken // the token of the request

	catalogRead = Blocking | Parkable | discovery | clusterList
)

// properties are all that is special about a route.
type properties struct {
	traits  Trait
	subject string // the kind of record that it changes, for the audit log; empty: it changes nothing
}

// ordinary is for a route that changes nothing, and has no traits.
var ordinary properties

// is describes a route that changes nothing.
func is(traits ...Trait) properties { return changes("", traits...) }

// changes describes a write.
func changes(subject string, traits ...Trait) properties {
	p := properties{subject: subject}
	for _, t := range traits {
		p.traits |= t
	}
	return p
}

// Is tells whether the route has one of the traits. A nil route has none.
func (r *Route) Is(anyOf Trait) bool { return r != nil && r.traits&anyOf != 0 }

// Destination is who will probably have to respond to a call. Once its body is read, its command decides.
func (r *Route) Destination(c *call.Call) admission.Destination {
	switch {
	case r.Is(ofAgent) || r.Method == http.MethodGet:
		return admission.ToAgent
	case c.RemoteDC != "" || r.Is(toPrimary):
		return admission.ToRemote
	}
	return admission.ToServers
}
