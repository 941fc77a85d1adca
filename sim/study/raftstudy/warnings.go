package raftstudy

import (
	"slices"
	"strings"
	"time"

	"concord/sim/study"
)

// warnIfStarting is called at time zero.
func (c *cluster) warnIfStarting() {
	const starting = "The measures include the cluster's start, because it had committed nothing at time zero. "
	switch {
	case !c.commits && c.WarmUp == 0:
		c.result.Warn(starting + "Add warm-up=1s, which waits for a commit.")
	case !c.commits:
		c.result.Warn(starting + "The warm-up waited in vain: raise duration, writes or election-timeout.")
	case c.leader() == nil && !c.leaderless:
		c.result.Warn("No server led at time zero, so the measures include an election that no event caused. " +
			"Raise election-timeout.")
	}
}

// warnIfIdle spares the failovers from a prepared state, which must be idle. The assumptions say so.
func (c *cluster) warnIfIdle(events study.Events) {
	idle := func(e study.Event) bool { return e.Verb != study.Join && c.began+e.At <= c.clients.busySince() }
	if !slices.ContainsFunc(events, idle) || c.prepared() {
		return
	}
	remedy := "Raise writes."
	if c.WarmUp == 0 {
		remedy = "For a fault under load, add warm-up=1s."
	}
	c.result.Warn("A fault met an idle cluster: no request was under way, and the newest entry was old. %s", remedy)
}

func (c *cluster) warnIfNobodyWasDeposed() {
	if c.hasLoad() && c.Load.Route != toNewest && !c.clients.metDeposed {
		c.result.Warn("route=any-leader had no effect: no request came while two servers took themselves for the leader.")
	}
}

// warnIfKeysAreIgnored is for a study in which other protocols get keys.
func (c *cluster) warnIfKeysAreIgnored() {
	if c.Keys.several() && !c.keyed() {
		c.result.Warn("%s takes no keys, so all its requests were for one key.", c.Protocol)
	}
}

// warnIfSitesAreEmpty keeps the latency of the further sites from passing for an effect of more clients.
func (c *cluster) warnIfSitesAreEmpty() {
	if len(c.emptySites) > 0 {
		c.result.Warn("There is no client in %s: raise clients, or choose client-regions.", strings.Join(c.emptySites, ", "))
	}
}

// warnIfUnended is for a last gap that would pass for the time of a recovery. One of the whole duration does not.
func (c *cluster) warnIfUnended(outage string, last, longestBefore time.Duration) {
	if last > max(longestBefore, c.Raft.ElectionTimeout) && last < c.Duration {
		c.result.Caveats[outage] = "The " + outage + " had not ended when the run did, so it is only a lower bound."
	}
}
