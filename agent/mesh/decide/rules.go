package decide

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// Caller is the service that wants to connect, as its certificate says.
type Caller struct {
	Service string
	Peer    string // the cluster that it is in; empty: this one
}

// Rules are the intentions about one service.
type Rules struct {
	sources []source
	open    bool
}

type source struct {
	Caller
	allow       bool
	permissions []Permission
	jwt         []*entry.JWTRequirement
	about       string
}

// Answer is a decision about a connection or request.
type Answer struct {
	Allowed bool
	// PerRequest tells that the connection may stand, and that each of its requests is decided on its own.
	PerRequest bool
	// JWT are the requirements that the request also has to meet.
	JWT []*entry.JWTRequirement
	// Why names the intention that decided, or says that none did.
	Why string
}

// NewRules compiles who may connect to a service.
func NewRules(service string, a state.Access) (*Rules, error) {
	r := &Rules{open: a.DefaultAllow}
	all := Merge(a.Intentions)
	for i := range all {
		in := &all[i]
		to := service
		if in.Precedence < entry.Precedence("*", service) {
			to = "*"
		}
		s := source{Caller: Caller{Service: in.Name, Peer: in.Peer}, allow: in.Action == "allow",
			about: fmt.Sprintf("the intention %s => %s", in.Name, to)}
		if in.JWT.Asks() {
			s.jwt = append(s.jwt, in.JWT)
		}
		var err error
		if s.permissions, err = Permissions(in.Permissions, false); err != nil {
			return nil, fmt.Errorf("%s: %w", s.about, err)
		}
		r.sources = append(r.sources, s)
	}
	return r, nil
}

// Merge leaves one intention for the names that differ in capitals only, because they are one service. The first one is
// the strictest, and gets what the others deny.
func Merge(all []state.Intention) (out []state.Intention) {
	type subject struct {
		name, peer string
		precedence int
	}
	places := map[subject]int{}
	for _, in := range all {
		id := subject{strings.ToLower(in.Name), in.Peer, in.Precedence}
		at, known := places[id]
		if !known {
			places[id], out = len(out), append(out, in)
			continue
		}
		first := &out[at]
		if len(first.Permissions) == 0 {
			continue
		}
		allows := func(p *entry.Permission) bool { return p.Action == "allow" }
		denies := slices.DeleteFunc(slices.Clone(in.Permissions), allows)
		first.Permissions = append(denies, first.Permissions...)
	}
	return out
}

// about finds the intention that decides about a caller; nil: there is none.
func (r *Rules) about(c Caller) *source {
	for i := range r.sources {
		s := &r.sources[i]
		if s.Peer == c.Peer && (s.Service == "*" || spelling.SameService(s.Service, c.Service)) {
			return s
		}
	}
	return nil
}

// otherwise is the answer if no intention decides.
func (r *Rules) otherwise() Answer {
	if r.open {
		return Answer{Allowed: true, Why: "no intention matches, and the default is to allow"}
	}
	return Answer{Why: "no intention matches, and the default is to deny"}
}

// Connect decides about a connection of a service that speaks HTTP, or of one that does not. Without requests there
// are no permissions to look at, so those of an intention deny the connection.
func (r *Rules) Connect(c Caller, http bool) Answer {
	s := r.about(c)
	switch {
	case s == nil:
		return r.otherwise()
	case len(s.permissions) > 0 || s.allow && len(s.jwt) > 0:
		return Answer{Allowed: http, PerRequest: http, Why: s.about + ", which authorizes each HTTP request separately"}
	case s.allow:
		return Answer{Allowed: true, Why: s.about + " allows it"}
	}
	return Answer{Why: s.about + " denies it"}
}

// Request decides about a request that Normalize has changed. The first permission that fits counts. If none does, the
// default holds.
func (r *Rules) Request(c Caller, req *http.Request) Answer {
	s := r.about(c)
	if s == nil {
		return r.otherwise()
	}
	if len(s.permissions) == 0 {
		a := r.Connect(c, true)
		a.JWT = s.jwt
		return a
	}
	tokens, doubt := s.jwt, ""
	at := subject{Request: req, path: cmp.Or(req.URL.EscapedPath(), "/")}
	at.ambiguous = ambiguous(at.path)
	for i := range s.permissions {
		p := &s.permissions[i]
		if !p.maybe.fit(&at) {
			continue
		}
		if !p.Allow {
			return Answer{Why: p.about + s.about + " denies it"}
		}
		if p.JWT != nil {
			tokens = append(slices.Clip(tokens), p.JWT)
		}
		if p.sure.fit(&at) {
			return Answer{Allowed: true, JWT: tokens, Why: p.about + s.about + " allows it"}
		}
		doubt = p.about + s.about + " allows only one interpretation of it, and " // so the rest has to allow it, too
	}
	a := r.otherwise()
	a.JWT, a.Why = tokens, doubt+a.Why
	return a
}
