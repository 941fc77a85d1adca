package local

import (
	"slices"

	"concord/catalog"
)

// An instance is healthy in the catalog unless a check there says otherwise, and watchers act on every state that they
// see. So the checks of the node that do not pass are written before anything else. They cannot travel with a service
// or with the node, because each may need another token.

// unreported tells whether a check does not pass, and the catalog is not known to say so.
func (c *check) unreported() bool {
	return c.record.Status != catalog.HealthPassing && (c.stored != c.record.Status || c.doubted)
}

// reportNodeHealth sends the unreported checks of the node, and tells whether other writes have to wait for them. One
// that the servers deny or refuse holds up nothing here, because reviewNodeCheck then withdraws the services.
func (l *State) reportNodeHealth() (pending bool) {
	s := &l.sync
	for _, id := range sortedKeys(s.ahead) {
		g, c := group{groupCheck, id}, l.check(id)
		if c == nil || c.group() != g {
			delete(s.ahead, id)
			continue
		}
		isNew := c.stored == "" // It need not wait either, because an added check makes nothing healthy.
		if (c.unreported() || isNew) && s.queued[g] && len(s.flights) < l.cfg.MaxInFlight {
			s.queue = slices.DeleteFunc(s.queue, func(other group) bool { return other == g })
			l.syncGroup(g)
		}
		if !c.unreported() || !s.queued[g] && !s.busy[g] && c.flight == 0 {
			delete(s.ahead, id)
		}
	}
	return len(s.ahead) > 0
}

// doubtNodeHealth has the checks of the node that do not pass written again, before a service is. A restore or a
// force-leave may have removed them since the last full sync.
func (l *State) doubtNodeHealth() {
	for _, id := range sortedKeys(l.nodeChecks) {
		if c := l.check(id); c != nil && c.inSync && c.record.Status != catalog.HealthPassing {
			c.doubted = true
			l.touch(c)
		}
	}
}
