package xds

import (
	"maps"
	"slices"
	"time"
)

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
			if s.isChild() { // Its parent may have changed since, on this stream or at the end of the last one.
				version = ""
			}
			s.has[name] = &Resource{Name: name, Version: version, inherited: true}
		}
	}
}

// keepInherited lets a version from an earlier stream count as the provisional one, which is then not sent.
func (s *subscription) keepInherited(now map[string]*Resource) {
	for name, has := range s.has {
		if r := now[name]; has != nil && has.inherited && r != nil && r.provisional {
			s.has[name] = r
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
