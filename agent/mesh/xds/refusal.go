package xds

import "slices"

// Refusal tells which resources a client refused, and why.
type Refusal struct {
	Type   string
	Names  []string
	Reason string
}

// maxRefusals bounds those that a stream remembers.
const maxRefusals = 64

// noteVerdict takes the client's answer to a response; refusal is nil if it accepted that. The answer settles only the
// resources in the response: a client that accepts one listener still lacks another that it has refused.
func (s *Stream) noteVerdict(sub *subscription, sent *flight, refusal *Refusal) {
	hadAll := sub.Whole && !s.incremental
	s.dropRefused(func(kind, name string) bool {
		_, changed := slices.BinarySearch(sent.changed, name)
		_, removed := slices.BinarySearch(sent.removed, name)
		return kind == sub.URL && (hadAll || changed || removed)
	})
	if refusal != nil {
		s.refusals = append(s.refusals[max(0, len(s.refusals)+1-maxRefusals):], *refusal)
	}
}

// LastRefusal returns the latest refusal that still stands, or nil if the client has all that it was sent.
func (s *Stream) LastRefusal() *Refusal {
	// A client drops routes, endpoints and secrets without any response that it could accept.
	s.dropRefused(func(kind, name string) bool {
		sub := s.subscribed[kind]
		return (s.incremental || !sub.Whole) && (s.now[kind][name] == nil || !sub.all && !sub.names[name])
	})
	if len(s.refusals) == 0 {
		return s.firstSetback()
	}
	return new(s.refusals[len(s.refusals)-1])
}

func (s *Stream) dropRefused(settled func(kind, name string) bool) {
	for i := range s.refusals {
		r := &s.refusals[i]
		r.Names = slices.DeleteFunc(slices.Clone(r.Names), func(name string) bool { return settled(r.Type, name) })
	}
	s.refusals = slices.DeleteFunc(s.refusals, func(r Refusal) bool { return len(r.Names) == 0 })
}
