package follow

import (
	"cmp"
	"errors"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
)

// This file decides what a proxy gets while some of its reads have no answer. A read that has failed says nothing
// about its subject, so the builder counts such reads, and keeps the parts that depend on them as they were.

// subject is what a source reads. That decides what waits for its first answer.
type subject int

const (
	// configuration is everything but endpoints: config entries, chains, intentions, certificates and lists of names.
	configuration subject = iota
	// localEndpoints are instances that the servers of this datacenter know.
	localEndpoints
	// remoteEndpoints may depend on another datacenter, which can be unreachable for days.
	remoteEndpoints
)

// subjectOf classifies a query. An empty datacenter stands for this one.
func subjectOf(datacenter string, q catalog.Query) subject {
	if datacenter != "" {
		return remoteEndpoints
	}
	switch q := q.(type) {
	case *catalog.PeerQuery:
		return subjectOf("", q.Query)
	case *catalog.HealthServiceQuery, *catalog.MeshGatewaysQuery:
		return localEndpoints
	}
	return configuration
}

// refusedQuery is the error of a query that the servers will never evaluate, as when they run an earlier release.
type refusedQuery struct{ error }

func (r refusedQuery) Unwrap() error { return r.error }

// errorOf is the error of a response to a query, whose code is not OK.
func errorOf(resp *wire.Response) error {
	err := &authority.Refusal{Response: resp}
	if resp.Code == wire.Refused {
		return refusedQuery{err}
	}
	return err
}

// isAnswer tells whether an error says that there is nothing to read for this client, and not that a read has failed.
func isAnswer(err error) bool {
	return authority.Denies(err) || errors.As(err, new(refusedQuery))
}

// unknowns counts the reads without an answer that a build has used.
type unknowns struct {
	configuration, endpoints int
	cause                    error // of the first failed read of configuration
}

func (u *unknowns) total() int { return u.configuration + u.endpoints }

// note counts a source if it has no answer. The caller reads the value afterwards, so that a value which arrives in
// between is never mistaken for an absent one.
func (u *unknowns) note(s *source) {
	_, answered, err := s.now()
	switch {
	case answered && (err == nil || isAnswer(err)):
	case s.subject == configuration:
		u.configuration++
		u.cause = cmp.Or(u.cause, err)
	case s.subject == localEndpoints, authority.IsLimited(err), !answered && !s.overdue.Load():
		u.endpoints++
	}
}

// complete runs a part of the build, and tells whether it has found all that is worth waiting for.
func (b *builder) complete(part func()) bool {
	before := b.unknown.total()
	part()
	return b.unknown.total() == before
}

// shaping counts a read of endpoints as configuration, because they decide which listeners or clusters a proxy has. Call
// it before the value is taken.
func (b *builder) shaping(s *source) *source {
	var own unknowns
	if own.note(s); own.total() > 0 {
		_, _, err := s.now()
		b.unknown.configuration++
		b.unknown.cause = cmp.Or(b.unknown.cause, err)
	}
	return s
}

// endpointsOf is derive for endpoints. They are nil only while they are unknown, and proxies then keep those that
// they have. After a denial there are none.
func endpointsOf(s *source, key string, make func([]*catalog.CheckServiceNode) []state.Endpoint) []state.Endpoint {
	if _, _, err := s.now(); isAnswer(err) {
		return []state.Endpoint{}
	}
	return derive(s, key, make)
}

// continues tells whether a proxy's last state was for the same service. Then its own entries, certificates and
// intentions are known, because it has followed them ever since.
func continues(last *state.Proxy, r *state.Registration) bool {
	return last != nil && last.Registration.Kind == r.Kind && last.Registration.Service == r.Service &&
		last.Registration.Config.DestinationServiceName == r.Config.DestinationServiceName
}

// upstreamID identifies an upstream from one state to the next.
type upstreamID struct {
	catalog.UpstreamKey
	address, socket string
	localPort       int
}

func idOf(p *state.Proxy, u *catalog.Upstream) upstreamID {
	return upstreamID{u.Key(p.Datacenter), u.LocalBindAddress, u.LocalBindSocketPath, u.LocalBindPort}
}
