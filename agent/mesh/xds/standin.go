package xds

import (
	"maps"
	"slices"
	"strings"
)

// A client that refuses a resource keeps its old version, and with it old intentions and certificates. So it is offered
// the resource's stand-ins. See "Invalid configuration" in ../DESIGN.md.

type resourceID struct{ url, name string }

// setback is a resource with stand-ins whose wanted version the client has refused.
type setback struct {
	wanted, reason string
	refused        map[string]bool // versions
}

// choose returns the first version that the client has not refused, or else the last one.
func (b *setback) choose(r *Resource) *Resource {
	if b.refused[r.Version] {
		for r = range r.StandIns {
			if r == nil || !b.refused[r.Version] {
				break
			}
		}
	}
	return r
}

// substitute derives what the client gets from what is wanted. Each new version of a resource is tried as it is.
func (s *Stream) substitute() {
	s.now = s.wanted
	copied := map[string]bool{}
	for id, b := range s.setbacks {
		r := s.wanted[id.url][id.name]
		if r == nil || r.Version != b.wanted || r.StandIns == nil {
			delete(s.setbacks, id)
			continue
		}
		if !copied[id.url] {
			s.now = maps.Clone(s.now)
			s.now[id.url], copied[id.url] = maps.Clone(s.now[id.url]), true
		}
		if s.now[id.url][id.name] = b.choose(r); s.now[id.url][id.name] == nil {
			delete(s.now[id.url], id.name)
		}
	}
}

// noteSetbacks takes the client's answer to a response; refusal is nil if it accepted that.
func (s *Stream) noteSetbacks(sub *subscription, sent *flight, refusal *Refusal) {
	hadAll := sub.Whole && !s.incremental
	if refusal == nil {
		maps.DeleteFunc(s.setbacks, func(id resourceID, b *setback) bool {
			has := sub.has[id.name]
			return id.url == sub.URL && has != nil && has.Version == b.wanted &&
				(hadAll || slices.Contains(sent.changed, id.name))
		})
		if sub.URL == Cluster { // Envoy refuses a listener that leads to a cluster which it lacks
			s.retry(Listener)
		}
		return
	}
	for _, name := range sub.blamed(sent, refusal, hadAll) {
		id, has, wanted := resourceID{sub.URL, name}, sub.has[name], s.wanted[sub.URL][name]
		if has == nil || wanted == nil {
			continue
		}
		if s.setbacks[id] == nil {
			s.setbacks[id] = &setback{wanted.Version, refusal.Reason, map[string]bool{}}
		}
		s.setbacks[id].refused[has.Version] = true
	}
	s.substitute()
}

// blamed are the resources that a refusal is about. If the response had all of a type, only the reason tells them.
func (s *subscription) blamed(sent *flight, refusal *Refusal, hadAll bool) (names []string) {
	for name := range s.has {
		if hadAll && strings.Contains(refusal.Reason, name) {
			names = append(names, name)
		}
	}
	if names == nil {
		return sent.changed
	}
	return names
}

// Retry offers the wanted listeners and routes again in place of their stand-ins, because the cause of a refusal may be
// gone, such as a missing file. Clusters are left alone: each response with one has the client fetch its endpoints.
func (s *Stream) Retry() {
	s.retry(Listener)
	s.retry(Route)
}

func (s *Stream) retry(url string) {
	for id, b := range s.setbacks {
		if id.url == url {
			clear(b.refused)
		}
	}
	s.substitute()
}

// firstSetback describes the first resource, by name, for which the client has a stand-in; nil: there is none.
func (s *Stream) firstSetback() (first *Refusal) {
	for id, b := range s.setbacks {
		if first == nil || id.name+id.url < first.Names[0]+first.Type {
			first = &Refusal{Type: id.url, Names: []string{id.name}, Reason: b.reason}
		}
	}
	return first
}
