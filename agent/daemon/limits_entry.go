package daemon

import (
	"cmp"
	"math"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// ownWatches is how many blocking queries a server has for its limits.
const ownWatches = 2

// followRateLimit keeps the limits of a server as the entries say.
func (a *Agent) followRateLimit() {
	accessor := a.accessorOf
	a.limits.accessor.Store(&accessor)
	go a.followEntries(entry.KindRequestLimit, a.obeyRequestLimits)
	var written uint64
	a.followEntries(entry.KindRateLimit, func(all []entry.Entry) time.Duration {
		limit := &entry.RateLimit{}
		for _, e := range all {
			limit = e.(*entry.RateLimit)
		}
		if limit.Hash != written {
			written = limit.Hash
			a.obeyRateLimit(limit, len(all) > 0)
		}
		return time.Minute
	})
}

// localQuery follows a query in this server's own state, so it needs no leader, and no rate limit stops it.
func (a *Agent) localQuery(q catalog.Query) *blocking.Query {
	return &blocking.Query{Do: a.runner.Do, Request: wire.Request{Trusted: true}, Retry: time.Second,
		Read: wire.Read{Query: q, Consistency: wire.Stale, Wait: time.Minute}}
}

// followEntries calls obey with the entries of a kind at each change, and after the time that it returns.
func (a *Agent) followEntries(kind string, obey func([]entry.Entry) time.Duration) {
	q := a.localQuery(&catalog.ConfigEntriesQuery{Kind: kind})
	for result := range q.Results(a.ctx) {
		var all []entry.Entry
		for _, e := range result.Value.([]*catalog.ConfigEntry) {
			if fields := e.Entry(); fields != nil {
				all = append(all, fields)
			}
		}
		q.Read.Wait = obey(all)
	}
}

func (a *Agent) obeyRateLimit(limit *entry.RateLimit, exists bool) {
	switch a.limits.obey(limit.Config); {
	case limit.Config.Priority:
		text, _ := entry.Text(limit)
		a.log.Warn("agent: the rate-limit config entry overrides this server's limits.request_limits", "entry", text)
	case exists:
		a.log.Warn("agent: the rate-limit config entry has no effect: write it again with Priority = true")
	default:
		a.log.Info("agent: the rate-limit config entry was deleted, so limits.request_limits applies again")
	}
}

// obey takes over the rates of the entry, or goes back to those of the configuration.
func (l *limits) obey(r entry.Rates) {
	if !r.Priority {
		l.byEntry.Store(nil)
		return
	}
	l.byEntry.Store(&rates{reads: limiterOf(r.ReadRate), writes: limiterOf(r.WriteRate), enforced: true,
		excluded: r.ExcludeEndpoints, reason: ": see the rate-limit config entry"})
}

// limiterOf lets the requests of a second come at once. A rate below 1 lets one come, and 0 none. Without a rate there
// is no limiter.
func limiterOf(perSecond *float64) *rate.Limiter {
	if perSecond == nil {
		return nil
	}
	return rate.NewLimiter(rate.Limit(*perSecond), int(min(math.Ceil(*perSecond), math.MaxInt32)))
}

// obeyRequestLimits takes over the limits for single clients. An entry that has not changed keeps its buckets.
//
// Requests carry the fingerprint of a token, and looking that up would make each refusal expensive. So the accessors of
// overrides are looked up instead, each second, because their tokens may arrive later.
func (a *Agent) obeyRequestLimits(all []entry.Entry) (again time.Duration) {
	again, before := time.Minute, a.limits.ofClients()
	var now []*clientLimit
	for _, fields := range all {
		e := fields.(*entry.RequestLimit)
		if e.Mode == entry.LimitDisabled {
			continue
		}
		if i := slices.IndexFunc(before, func(c *clientLimit) bool { return c.hash == e.Hash }); i >= 0 {
			now = append(now, before[i])
		} else {
			now = append(now, newClientLimit(e, a.cfg.Node.Datacenter))
			a.log.Info("agent: a control-plane-request-limit config entry is in force", "name", e.Name, "mode", e.Mode)
		}
		for _, o := range now[len(now)-1].overrides {
			if o.accessor == "" {
				continue
			}
			again = time.Second
			if t := a.ownToken(&catalog.TokensQuery{Accessor: o.accessor}); t != nil {
				fingerprint := catalog.Fingerprint(t.SecretID)
				o.token.Store(&fingerprint)
			}
		}
	}
	a.limits.clients.Store(&now)
	return again
}

// accessorOf names the token with a fingerprint; empty: there is none.
func (a *Agent) accessorOf(token string) string {
	if t := a.ownToken(&catalog.TokensQuery{Secret: cmp.Or(token, anonymous)}); t != nil && a.cfg.Node.ACL.Enabled {
		return t.AccessorID
	}
	return ""
}

// ownToken finds a token in this server's state without waiting; nil: it is not there.
func (a *Agent) ownToken(q *catalog.TokensQuery) *catalog.Token {
	resp := a.runner.Quick(&wire.Request{Trusted: true, Read: &wire.Read{Consistency: wire.Stale, Query: q}})
	if resp == nil || resp.Code != wire.OK {
		return nil
	}
	if found := resp.Answer.Value.([]*catalog.Token); len(found) > 0 {
		return found[0]
	}
	return nil
}
