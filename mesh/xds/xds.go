// Package xds decides what the client of an xDS stream has to be sent: only what it lacks, and in an order in which no
// connection breaks. It has no I/O. Both variants of the protocol lead to the same few steps here
// (https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol).
package xds

import (
	"errors"
	"fmt"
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
	Child  string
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
	{URL: Secret, Needed: true},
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
	now         Snapshot // nil: nothing is known yet
	subscribed  map[string]*subscription
	sent        uint64 // responses, whose nonces are their numbers
	// expected are children of new resources, such as the endpoints of a new cluster. An Envoy asks for them once it has
	// accepted the parent, and does not use that before.
	expected map[string]struct{}
	refusals []Refusal // that still stand, the oldest first
}

// New returns the state of a stream that has just begun.
func New(incremental bool) *Stream {
	return &Stream{incremental: incremental, subscribed: map[string]*subscription{}, expected: map[string]struct{}{}}
}

// Update says what the proxy's configuration is from now on.
func (s *Stream) Update(now Snapshot) {
	s.now = now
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
	if s.Expects() && slices.ContainsFunc(types, func(t Type) bool { return t.Child == r.Type }) {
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
	all := s.now[sub.URL]
	changed, removed := sub.lacks(all)
	if sub.Needed {
		removed = sub.drained(removed, now)
	}
	if !removals {
		removed = nil
	}
	if len(changed)+len(removed) == 0 {
		sub.most = 0
		return nil
	}
	if sub.most > 0 && len(changed) > 0 {
		changed, removed = changed[:min(sub.most, len(changed))], nil
	}
	for _, name := range removed {
		delete(sub.dropped, name)
		if sub.has[name] = nil; !sub.names[name] {
			delete(sub.has, name)
		}
	}
	r := &Response{Type: sub.URL}
	for _, name := range changed {
		s.forget(sub, all[name])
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
	for _, name := range r.Children {
		switch {
		case sub != nil && sub.names[name]:
			delete(sub.has, name)
		case parents.all && parents.has[r.Name] == nil && s.now[parents.Child][name] != nil:
			s.expected[name] = struct{}{}
		}
	}
}

// subscription is what a client wants of one type, and has.
type subscription struct {
	Type
	all   bool // it wants all resources
	named bool // it has said what it wants; before that, no name means all
	names map[string]bool
	// dropped are names that an incremental client has dropped while it wants all resources. It cannot know whether it
	// still has these, so it hears of them.
	dropped map[string]bool
	// has are the resources that the client got, or refused. nil: it knows that there is none of the name.
	has    map[string]*Resource
	gone   map[string]time.Duration // since when the client has resources too much
	last   string                   // the nonce of the last response
	flight *flight                  // the last response until the client answers it
	// most bounds the resources of a response; 0: there is no bound. A client may drop a whole response because of one
	// bad resource. Smaller and smaller responses find that one, and let the others through.
	most int
}

// flight has the names in a response.
type flight struct{ changed, removed []string }

// answered notes the answer to the last response. One to an earlier response says nothing new.
func (s *subscription) answered(r *Request, incremental bool) *Refusal {
	f := s.flight
	if f == nil || r.Nonce != s.last {
		return nil
	}
	s.flight = nil
	switch {
	case r.Error == "":
		return nil
	case (incremental || !s.Whole) && len(f.changed) > 0 && len(f.changed)+len(f.removed) > 1:
		s.most = max(1, len(f.changed)/2)
		for _, name := range f.changed {
			delete(s.has, name)
		}
		for _, name := range f.removed {
			s.has[name] = &Resource{Name: name}
		}
		return nil
	}
	return &Refusal{Type: s.URL, Names: slices.Concat(f.changed, f.removed), Reason: r.Error}
}

// change adds and drops names. A client that asks for a name again may have lost the resource.
func (s *subscription) change(r *Request, first bool) {
	s.all = s.all || first && s.Whole && len(r.Subscribe) == 0
	for _, name := range r.Unsubscribe {
		if delete(s.names, name); name == anyName {
			s.all = false
			maps.DeleteFunc(s.has, func(name string, _ *Resource) bool { return !s.names[name] })
		}
		delete(s.has, name)
		if s.all && name != anyName {
			s.dropped[name] = true
		}
	}
	for _, name := range r.Subscribe {
		if name == anyName {
			s.all = true
			continue
		}
		s.names[name] = true
		delete(s.has, name)
	}
	if first {
		for name, version := range r.Versions {
			s.has[name] = &Resource{Name: name, Version: version}
		}
	}
}

// replace takes over the names that a client of the state of the world wants.
func (s *subscription) replace(names []string) {
	s.named = s.named || len(names) > 0
	s.all = s.Whole && !s.named || slices.Contains(names, anyName)
	before := s.names
	s.names = make(map[string]bool, len(names))
	for _, name := range names {
		if name != anyName {
			s.names[name] = true
		}
		if !before[name] && !s.all {
			delete(s.has, name)
		}
	}
	maps.DeleteFunc(s.has, func(name string, _ *Resource) bool { return !s.all && !s.names[name] })
}

// lacks returns the names of the resources that the client has to get, and of those that it has to drop.
func (s *subscription) lacks(now map[string]*Resource) (changed, removed []string) {
	lacks := func(name string) bool {
		has, r := s.has[name], now[name]
		return r != nil && (has == nil || has.Version != r.Version)
	}
	for name := range s.names {
		if lacks(name) {
			changed = append(changed, name)
		} else if _, told := s.has[name]; !told {
			removed = append(removed, name)
		}
	}
	if s.all {
		for name := range now {
			if !s.names[name] && lacks(name) {
				changed = append(changed, name)
			}
		}
	}
	for name, has := range s.has {
		if has != nil && now[name] == nil {
			removed = append(removed, name)
		}
	}
	for name := range s.dropped {
		if s.all && s.has[name] == nil && now[name] == nil {
			removed = append(removed, name)
		}
	}
	slices.Sort(changed)
	slices.Sort(removed)
	return changed, removed
}

// drained returns the resources that no connection can need any more, of those that are gone. A client that asks for
// something that it never had hears at once that there is none.
func (s *subscription) drained(removed []string, now time.Duration) (out []string) {
	gone := map[string]time.Duration{}
	for _, name := range removed {
		since, known := s.gone[name]
		if !known {
			since = now
		}
		if gone[name] = since; s.has[name] == nil || now-since >= DrainTime {
			out = append(out, name)
		}
	}
	s.gone = gone
	return out
}

// whole are all resources that the client has, in the order of their names.
func (s *subscription) whole() (list []*Resource) {
	for _, name := range slices.Sorted(maps.Keys(s.has)) {
		if r := s.has[name]; r != nil {
			list = append(list, r)
		}
	}
	return list
}
