// Package xds decides what the client of an xDS stream has to be sent: only what it lacks, and in an order in which no
// connection breaks. It has no I/O. Both variants of the protocol lead to the same few steps here
// (https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol).
package xds

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"time"
)

// Resource is a part of a proxy's configuration.
type Resource struct {
	Name    string
	Version string // another one whenever Body is another one
	Body    []byte // the encoded message
	// Children are resources of the type's Child that the client forgets when it gets another version of this one.
	Children []string
	// Parts are resources of the same type that must work before this one replaces an earlier version, such as the
	// clusters of an aggregate cluster.
	Parts []string
	// StandIns are tried in their order if the client refuses this version. A nil element removes the resource. After
	// the last element the client keeps what it has. It may be nil.
	StandIns iter.Seq[*Resource]

	provisional bool
	inherited   bool // the client has got it on an earlier stream
}

// MakeProvisional marks a resource that stands in for one which is not known yet. A client that has brought a version
// from an earlier stream keeps that, until this resource changes.
func (r *Resource) MakeProvisional() {
	r.Version, r.provisional = r.Version+"-provisional", true
}

// Snapshot has all resources of a proxy by type and name. Streams share it, so nobody changes it.
type Snapshot map[string]map[string]*Resource

// Type says how the resources of one type are sent.
type Type struct {
	URL string
	// Whole types are sent to clients of the state of the world with all their resources. An empty subscription means
	// all of them, too.
	Whole bool
	// Needed types come before others, which refer to them. What is gone of them goes last, after DrainTime.
	Needed bool
	// Single types have one resource in each response. An Envoy accepts a secret that it has refused before without
	// another look, so smaller responses could not find the bad one afterwards.
	Single bool
	Child  string
}

// isChild tells whether the resources of a type belong to those of another.
func (t Type) isChild() bool {
	return slices.ContainsFunc(types, func(parent Type) bool { return parent.Child == t.URL })
}

const prefix = "type.googleapis.com/envoy."

// The types in the order in which they are sent.
const (
	Secret   = prefix + "extensions.transport_sockets.tls.v3.Secret"
	Cluster  = prefix + "config.cluster.v3.Cluster"
	Endpoint = prefix + "config.endpoint.v3.ClusterLoadAssignment"
	Listener = prefix + "config.listener.v3.Listener"
	Route    = prefix + "config.route.v3.RouteConfiguration"
)

var types = []Type{
	{URL: Secret, Needed: true, Single: true},
	{URL: Cluster, Whole: true, Needed: true, Child: Endpoint},
	{URL: Endpoint, Needed: true},
	{URL: Listener, Whole: true},
	{URL: Route},
}

// DrainTime is how long connections go on by the rules that they began with, after an Envoy got others. So long it
// keeps what these rules refer to, and no request fails.
const DrainTime = 10 * time.Minute

// MaxNames bounds how many resources a client may ask for by name, of each type.
const MaxNames = 16 << 10

// anyName stands for all resources.
const anyName = "*"

// Request is what a client says about one type.
type Request struct {
	Type string
	// Nonce is that of the response that the client has got; empty: it answers none. Error says why it refused it.
	Nonce, Error string
	// Subscribe and Unsubscribe are names that an incremental client adds or drops.
	Subscribe, Unsubscribe []string
	// Versions are those that an incremental client has from an earlier stream.
	Versions map[string]string
	// Names are all that a client of the state of the world wants.
	Names []string
}

// Response has resources of one type.
type Response struct {
	Type, Nonce string
	Resources   []*Resource
	Removed     []string // only for incremental clients
}

// Errors of requests that end the stream.
var (
	ErrNoType = errors.New("type URL is required for ADS")
	ErrNames  = fmt.Errorf("the client asks for more than %d resources of one type by name", MaxNames)
)

// Stream is what the server knows about the client of one stream.
type Stream struct {
	incremental bool
	wanted      Snapshot // nil: nothing is known yet
	now         Snapshot // wanted, with stand-ins for what the client has refused
	subscribed  map[string]*subscription
	sent        uint64 // responses, whose nonces are their numbers
	// expected are children of new resources, such as the endpoints of a new cluster. An Envoy asks for them once it has
	// accepted the parent, and does not use that before.
	expected map[string]struct{}
	// owed are the children of the resources that the client has got, until these are sent too. An Envoy applies no
	// further change while it waits for one, so it also gets a child that has left the snapshot meanwhile.
	owed     map[string]*Resource
	refusals []Refusal // that still stand, the oldest first
	setbacks map[resourceID]*setback
}

// New returns the state of a stream that has just begun.
func New(incremental bool) *Stream {
	return &Stream{incremental: incremental, subscribed: map[string]*subscription{}, expected: map[string]struct{}{},
		owed: map[string]*Resource{}, setbacks: map[resourceID]*setback{}}
}

// Update says what the proxy's configuration is from now on.
func (s *Stream) Update(now Snapshot) {
	s.wanted = now
	s.substitute()
	maps.DeleteFunc(s.expected, func(name string, _ struct{}) bool {
		return !slices.ContainsFunc(types, func(t Type) bool { return t.Child != "" && now[t.Child][name] != nil })
	})
}

// Expects tells whether the client should soon ask for more. If it does not, Hurry sends the rest all the same.
func (s *Stream) Expects() bool { return len(s.expected) > 0 }

// Hurry gives up what the client should have asked for.
func (s *Stream) Hurry() { clear(s.expected) }

// Receive takes a request. Resources of a type that the server does not have are never sent.
func (s *Stream) Receive(r *Request) (*Refusal, error) {
	if r.Type == "" {
		return nil, ErrNoType
	}
	at := slices.IndexFunc(types, func(t Type) bool { return t.URL == r.Type })
	if at < 0 {
		return nil, nil
	}
	sub, known := s.subscribed[r.Type], true
	if sub == nil {
		sub, known = &subscription{Type: types[at], names: map[string]bool{}, dropped: map[string]bool{},
			has: map[string]*Resource{}}, false
		s.subscribed[r.Type] = sub
	}
	if len(r.Versions) > MaxNames {
		return nil, ErrNames
	}
	sent := sub.flight
	refusal := sub.answered(r, s.incremental)
	if sent != sub.flight && (r.Error == "" || refusal != nil) {
		s.noteVerdict(sub, sent, refusal)
		s.noteSetbacks(sub, sent, refusal)
	}
	if refusal != nil && sub.Child != "" {
		s.Hurry()
	}
	switch {
	case s.incremental:
		sub.change(r, !known)
	case r.Nonce == "" || r.Nonce == sub.last: // the client will say the same again when it has the last response
		sub.replace(r.Names)
	}
	if len(sub.names) > MaxNames {
		return nil, ErrNames
	}
	if s.Expects() && sub.isChild() {
		maps.DeleteFunc(s.expected, func(name string, _ struct{}) bool { return sub.names[name] })
	}
	return refusal, nil
}

// Next returns what to send now; nil: nothing until there is a request or another snapshot. What is gone may also be
// sent when some time has passed.
func (s *Stream) Next(now time.Duration) *Response {
	if s.now == nil {
		return nil
	}
	waits := false // for an answer about something that others need
	for _, t := range types {
		sub := s.subscribed[t.URL]
		switch {
		case sub == nil:
			continue
		case !t.Needed && (waits || s.Expects()):
			return nil
		case sub.flight != nil:
			waits = true
			continue
		}
		if r := s.respond(sub, now, !t.Needed); r != nil {
			return r
		}
	}
	if waits || s.Expects() {
		return nil
	}
	for _, t := range types { // what nothing refers to any more
		if sub := s.subscribed[t.URL]; sub != nil {
			if r := s.respond(sub, now, true); r != nil {
				return r
			}
		}
	}
	return nil
}

// respond returns what a client lacks of a type, and with removals also what it has too much.
func (s *Stream) respond(sub *subscription, now time.Duration, removals bool) *Response {
	all := s.offered(sub)
	sub.keepInherited(all)
	changed, removed := sub.lacks(all)
	changed = slices.DeleteFunc(changed, func(name string) bool { return s.awaitsParts(sub, all[name]) })
	if sub.Needed {
		removed = sub.drained(removed, now)
	}
	if !removals {
		removed = nil
	}
	// Envoy opens no port, not even that of its probe, until it has had a response for its clusters and its listeners.
	if awaited := sub.all && sub.last == "" && len(all)+len(sub.has) == 0; len(changed)+len(removed) == 0 && !awaited {
		sub.most = 0
		return nil
	}
	if sub.Single {
		sub.most = 1
	}
	if sub.most > 0 && len(changed) > 0 {
		changed, removed = changed[:min(sub.most, len(changed))], nil
	}
	for _, name := range removed {
		s.release(sub.has[name])
		delete(sub.dropped, name)
		if sub.has[name] = nil; !sub.names[name] {
			delete(sub.has, name)
		}
	}
	r := &Response{Type: sub.URL}
	for _, name := range changed {
		s.forget(sub, all[name])
		if sub.isChild() {
			delete(s.owed, name)
		}
		delete(sub.dropped, name)
		sub.has[name] = all[name]
		r.Resources = append(r.Resources, all[name])
	}
	switch {
	case s.incremental:
		r.Removed = removed
	case sub.Whole:
		r.Resources = sub.whole()
	case len(changed) == 0: // this variant of the protocol cannot say it
		return nil
	}
	s.sent++
	r.Nonce = strconv.FormatUint(s.sent, 10)
	sub.last, sub.flight = r.Nonce, &flight{changed, removed}
	return r
}

// forget notes that a client loses the children of a resource when it gets this version. If the resource is new, the
// client has to ask for them.
func (s *Stream) forget(parents *subscription, r *Resource) {
	if parents.Child == "" {
		return
	}
	sub := s.subscribed[parents.Child]
	s.release(parents.has[r.Name])
	for _, name := range r.Children {
		if child := s.now[parents.Child][name]; child != nil {
			s.owed[name] = child
		}
		switch {
		case sub != nil && sub.names[name]:
			delete(sub.has, name)
		case parents.all && parents.has[r.Name] == nil && s.now[parents.Child][name] != nil:
			s.expected[name] = struct{}{}
		}
	}
}

// release notes that the client no longer has a resource, and so waits for none of its children. r may be nil.
func (s *Stream) release(r *Resource) {
	if r == nil {
		return
	}
	for _, name := range r.Children {
		delete(s.owed, name)
	}
}

// offered are the resources of a type that the client can get.
func (s *Stream) offered(sub *subscription) map[string]*Resource {
	all := s.now[sub.URL]
	if len(s.owed) == 0 || !sub.isChild() {
		return all
	}
	both := maps.Clone(s.owed)
	maps.Copy(both, all)
	return both
}

// awaitsParts tells whether a resource would replace one that works, while the client cannot use one of its parts yet.
// A client that asks by name learns of the parts only from the resource itself.
func (s *Stream) awaitsParts(sub *subscription, r *Resource) bool {
	return sub.all && sub.has[r.Name] != nil && slices.ContainsFunc(r.Parts, func(name string) bool {
		part, has := s.now[sub.URL][name], sub.has[name]
		if part == nil {
			return false
		}
		return has == nil || has.Version != part.Version ||
			slices.ContainsFunc(part.Children, func(child string) bool { return s.awaitsChild(sub, child) })
	})
}

// awaitsChild tells whether the client has yet to ask for a child, to get it, or to acknowledge it.
func (s *Stream) awaitsChild(parents *subscription, name string) bool {
	if _, expected := s.expected[name]; expected {
		return true
	}
	sub := s.subscribed[parents.Child]
	return sub != nil && sub.names[name] &&
		(s.owed[name] != nil || sub.flight != nil && slices.Contains(sub.flight.changed, name))
}
