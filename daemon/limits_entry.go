package daemon

import (
	"math"
	"time"

	"golang.org/x/time/rate"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/sleep"
	"concord/wire"
)

// followRateLimit keeps the limits of a server as the entry rate-limit says. It reads the server's own state, so it
// needs no leader, and no limit stops it.
func (a *Agent) followRateLimit() {
	var index, written uint64
	for a.ctx.Err() == nil {
		resp := a.runner.Do(a.ctx, &wire.Request{Trusted: true, Read: &wire.Read{Consistency: wire.Stale, MinIndex: index,
			Wait:  time.Minute,
			Query: &catalog.ConfigEntriesQuery{Kind: entry.KindRateLimit, Name: entry.RateLimitName, One: true}}})
		if resp.Code != wire.OK {
			sleep.For(a.ctx, time.Second)
			continue
		}
		index = max(resp.Answer.Index, 1)
		limit := &entry.RateLimit{}
		for _, e := range resp.Answer.Value.([]*catalog.ConfigEntry) {
			if fields, ok := e.Entry().(*entry.RateLimit); ok {
				limit = fields
			}
		}
		if limit.Hash == written {
			continue
		}
		written = limit.Hash
		if a.limits.obey(limit.Config); limit.Config.Priority {
			text, _ := entry.Text(limit)
			a.log.Warn("agent: the rate-limit config entry overrides this server's limits.request_limits",
				"entry", text)
		} else {
			a.log.Info("agent: the rate-limit config entry is absent or has no effect without Priority = true: " +
				"limits.request_limits applies")
		}
	}
}

// obey takes over the rates of the entry, or goes back to those of the configuration.
func (l *limits) obey(r entry.Rates) {
	if !r.Priority {
		l.byEntry.Store(nil)
		return
	}
	limiter := func(perSecond *float64) *rate.Limiter {
		if perSecond == nil {
			return nil
		}
		// The requests of a second may come at once. A rate below 1 lets one come, and 0 none.
		return rate.NewLimiter(rate.Limit(*perSecond), int(min(math.Ceil(*perSecond), math.MaxInt32)))
	}
	l.byEntry.Store(&rates{reads: limiter(r.ReadRate), writes: limiter(r.WriteRate), enforced: true,
		excluded: r.ExcludeEndpoints, reason: ": see the rate-limit config entry"})
}
