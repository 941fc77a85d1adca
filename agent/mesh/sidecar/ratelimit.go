package sidecar

import (
	"cmp"
	"net/http"
	"reflect"

	"golang.org/x/time/rate"

	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

// throttle bounds how many requests of a second the service gets, as its service-defaults say. nil: there is no bound.
type throttle struct {
	settings *entry.RateLimits
	all      *rate.Limiter
	paths    []throttledPath
}

type throttledPath struct {
	fits  func(path string) bool
	limit *rate.Limiter
}

// newThrottle keeps the old one if nothing has changed, so that it goes on counting.
func newThrottle(old *throttle, s *entry.RateLimits) (*throttle, error) {
	switch {
	case s == nil:
		return nil, nil
	case old != nil && reflect.DeepEqual(old.settings, s):
		return old, nil
	}
	usual := &s.InstanceLevel
	t := &throttle{settings: s, all: limiter(usual.RequestsPerSecond, usual.RequestsMaxBurst)}
	for _, r := range usual.Routes {
		fits, err := decide.Path(r.PathExact, r.PathPrefix, r.PathRegex)
		if err != nil {
			return nil, err
		}
		perSecond := cmp.Or(r.RequestsPerSecond, usual.RequestsPerSecond)
		t.paths = append(t.paths, throttledPath{fits, limiter(perSecond, cmp.Or(r.RequestsMaxBurst, usual.RequestsMaxBurst))})
	}
	return t, nil
}

// limiter lets that many requests of a second through. Without a burst, those of a second may come at once.
func limiter(perSecond, burst int) *rate.Limiter {
	if perSecond <= 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(perSecond), cmp.Or(burst, perSecond))
}

// allows counts a request, and tells whether the service gets it. The first path that fits decides.
func (t *throttle) allows(r *http.Request) bool {
	if t == nil {
		return true
	}
	at := decide.PathOf(r)
	for _, p := range t.paths {
		if p.fits(at) {
			return p.limit.Allow()
		}
	}
	return t.all.Allow()
}
