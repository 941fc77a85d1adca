package local

import (
	"slices"
	"time"

	"concord/catalog"
)

// A failing instance must not get traffic. If no token may mark it critical, the agent withdraws it: it removes the
// service from the catalog, and keeps it here. For that the permission for either the node or the service is enough.

// resultPoll is how often the agent looks whether a check that it cannot write has had its first result.
const resultPoll = time.Second

// withdrawal returns the command that withdraws a service, if that is necessary. No token is left for its checks.
func (l *State) withdrawal(f *flight, s *service) catalog.Command {
	if l.sync.seesAll && l.hasClaims(f.group.id) && (l.anyFailsUnseen(f.group, l.members[f.group.id]) || l.nodeFailsUnseen()) {
		l.sync.wantFull = true // which is likely to end the claims, so that further tokens get their turn
		return nil
	}
	own, _ := l.serviceToken(s)
	// The service would come back without another client's claimed check, so such a check cannot keep it out.
	checks := slices.DeleteFunc(slices.Clone(l.members[f.group.id]), func(id key) bool { return l.lends(own, l.checks[id]) })
	if !l.anyFailsUnseen(f.group, checks) && !l.nodeFailsUnseen() {
		l.strand(s, false)
		return nil
	}
	f.withdraws = true
	return l.serviceRemoval(f, s)
}

// anyFailsUnseen tells whether one of a group's checks fails unseen. If one may yet turn out to, it looks again soon.
func (l *State) anyFailsUnseen(g group, ids []key) bool {
	for _, c := range l.outOfSync(g, ids) {
		if l.failsUnseen(c) {
			return true
		}
		if c.record.Status == catalog.HealthCritical && !l.fails(c) {
			l.timers.set(timerKey{timerGroup, g}, l.now+resultPoll)
		}
	}
	return false
}

// failsUnseen tells whether a check fails, and the catalog is not known to say so.
func (l *State) failsUnseen(c *check) bool { return l.fails(c) && c.stored != catalog.HealthCritical }

// fails tells whether a check is critical for a reason. One that only waits for its first result is not, or a restart
// of the agent would withdraw healthy services for good.
func (l *State) fails(c *check) bool {
	waits := func(id key) bool {
		c := l.check(id)
		return c != nil && c.untried && (c.def.runs() || l.remoteAlias(c))
	}
	if c.record.Status != catalog.HealthCritical || waits(c.key()) {
		return false
	}
	if c.def.Kind() != KindAlias || l.remoteAlias(c) {
		return true
	}
	followed := l.members[keyOf(c.def.AliasService)]
	return !slices.ContainsFunc(sortedKeys(l.checks), func(id key) bool {
		return waits(id) && (l.checks[id].record.ServiceID == "" || slices.Contains(followed, id))
	})
}

// reviewNodeCheck notes whether a check of the node, for which nothing more can be sent, fails unseen. It stands for
// all services, so they are withdrawn meanwhile.
func (l *State) reviewNodeCheck(g group) {
	unseen, i := l.anyFailsUnseen(g, []key{g.id}), slices.Index(l.sync.unseen, g.id)
	switch {
	case unseen == (i >= 0):
		return
	case unseen:
		l.sync.unseen = append(l.sync.unseen, g.id)
	default:
		l.sync.unseen = slices.Delete(l.sync.unseen, i, i+1)
	}
	for _, id := range sortedKeys(l.services) {
		l.requeue(group{groupService, id})
	}
}

// nodeFailsUnseen tells whether a check of the node fails, and no token could tell the catalog.
func (l *State) nodeFailsUnseen() bool {
	return slices.ContainsFunc(l.sync.unseen, func(id key) bool {
		c := l.check(id)
		return c != nil && c.record.ServiceID == "" && l.failsUnseen(c)
	})
}
