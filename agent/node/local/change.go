package local

import (
	"slices"

	"concord/catalog"
)

// change returns the next command that brings a group in sync. It is nil if the group is in sync, or if no token is
// left for what it lacks.
func (l *State) change(g group) (catalog.Command, *flight) {
	f := &flight{group: g}
	switch g.kind {
	case groupService:
		return l.serviceChange(f), f
	case groupCheck:
		cmd := l.removal(f, []key{g.id})
		if cmd == nil {
			cmd = l.update(f, []key{g.id})
		}
		if cmd == nil {
			l.reviewNodeCheck(g)
		}
		return cmd, f
	}
	return nil, nil // claim does it
}

func (l *State) serviceChange(f *flight) catalog.Command {
	s, checks := l.services[f.group.id], l.members[f.group.id]
	if s != nil && s.deleted {
		return l.serviceRemoval(f, s)
	}
	// A check that replaces a failing one comes first, or the instance would be healthy in between.
	if s != nil && slices.ContainsFunc(l.outOfSync(f.group, checks), (*check).unreported) {
		if cmd := l.serviceUpdate(f, s); cmd != nil {
			return cmd
		}
	}
	if cmd := l.removal(f, checks); cmd != nil || s == nil {
		return cmd
	}
	if cmd := l.serviceUpdate(f, s); cmd != nil || s.absent {
		return cmd
	}
	return l.withdrawal(f, s)
}

// serviceUpdate returns the command that registers a service, or else some of its checks. A service always takes along
// those that do not pass, because the catalog may have lost them since the last full sync.
func (l *State) serviceUpdate(f *flight, s *service) catalog.Command {
	checks := l.members[f.group.id]
	if !s.inSync && !l.nodeFailsUnseen() && f.choose(&s.attempts, l.tokensToRegister(s)) {
		f.service = s.public()
		for _, id := range checks {
			c := l.check(id)
			if c != nil && c.flight == 0 && (!c.inSync || c.deferred || c.record.Status != catalog.HealthPassing) &&
				!l.lends(f.token, c) {
				f.carry(c)
			}
		}
		return l.registration(f)
	}
	if s.absent {
		return l.eviction(f, checks)
	}
	return l.update(f, checks)
}

// choose gives a write the first of the tokens that was not denied, and tells whether there is one.
func (f *flight) choose(a *attempts, tokens []string) (ok bool) {
	f.token, ok = a.next(tokens)
	f.unattributed = f.token != a.caller
	return ok
}

// carry adds a check to a write. The history ignores a change of only its output.
func (f *flight) carry(c *check) {
	f.checks, c.news = append(f.checks, c.record), false
	f.unattributed = f.unattributed || c.stored != c.record.Status && f.token != c.caller
}

func (l *State) serviceRemoval(f *flight, s *service) catalog.Command {
	tokens := l.tokensToRemove(f.group.id, l.members[f.group.id]...)
	claimed := l.claims.has(groupService, f.group.id)
	if own, _ := l.serviceToken(s); claimed {
		tokens = []string{own}
	}
	if !f.choose(&s.removal, tokens) {
		l.strand(s, !claimed && s.def.ID != "") // any other record may be another client's
		return nil
	}
	f.definitions = l.definitions(f.group.id)
	return l.deregistration(s.record.ID, "")
}

// removal returns the command that removes the first check that has to go.
func (l *State) removal(f *flight, ids []key) catalog.Command {
	for _, id := range ids {
		c := l.checks[id]
		if c == nil || !c.deleted || c.flight != 0 || c.group() != f.group {
			continue
		}
		tokens := l.tokensToRemove(keyOf(c.record.ServiceID), id)
		if l.claims.has(groupCheck, id) {
			tokens = []string{l.claimant(c)}
		}
		if f.choose(&c.attempts, tokens) {
			f.removed = id
			return l.deregistration("", c.record.CheckID)
		}
	}
	return nil
}

// update returns the command that registers the first check that is out of sync and has a token left. It takes along
// those with the same token, also if only their output is deferred, because that costs nothing more. If no token is left, a
// check that has moved may be in the way.
func (l *State) update(f *flight, ids []key) catalog.Command {
	changed := l.outOfSync(f.group, ids)
	due := func(c *check) bool { return !c.inSync && f.choose(&c.attempts, l.tokensToUpdate(c)) }
	if !slices.ContainsFunc(changed, due) {
		return l.eviction(f, ids)
	}
	for _, c := range changed {
		if token, ok := c.next(l.tokensToUpdate(c)); ok && token == f.token {
			f.carry(c)
		}
	}
	return l.registration(f)
}

// outOfSync returns the checks that differ from the catalog's, if only in their output.
func (l *State) outOfSync(g group, ids []key) (changed []*check) {
	for _, id := range ids {
		if c := l.check(id); c != nil && c.flight == 0 && c.group() == g && (!c.inSync || c.deferred) {
			changed = append(changed, c)
		}
	}
	return changed
}

func (l *State) deregistration(serviceID, checkID string) *catalog.Deregister {
	return &catalog.Deregister{Datacenter: l.cfg.Datacenter, Node: l.cfg.Node, NodeID: l.cfg.NodeID,
		ServiceID: serviceID, CheckID: checkID}
}

// A registration always has the node, too. So the catalog checks which node has the name.
func (l *State) registration(f *flight) *catalog.Register {
	f.meta = l.cfg.Meta
	r := &catalog.Register{
		ID: l.cfg.NodeID, Node: l.cfg.Node, Address: l.cfg.Address, Datacenter: l.cfg.Datacenter,
		TaggedAddresses: l.cfg.TaggedAddresses, NodeMeta: l.cfg.Meta,
		Service: f.service,
	}
	if f.group.kind != groupNode && l.sync.nodeDenied {
		r.SkipNodeUpdate, r.NodeID = true, l.cfg.NodeID
	}
	for i := range f.checks {
		record := f.checks[i]
		r.Checks = append(r.Checks, &record)
	}
	return r
}
