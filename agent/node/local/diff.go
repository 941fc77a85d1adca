package local

import (
	"errors"
	"fmt"

	"concord/catalog"
)

// compared takes the catalog's records of this node and finds all differences. The agent is right, except for tags that
// others may change.
func (l *State) compared(reply Reply) {
	node, checks, err := nodeAnswer(reply)
	switch {
	case reply.Denied:
		l.readDenied(err.Error())
		return
	case err != nil:
		l.failed(err)
		return
	case node == nil && reply.Answers[0].Filtered:
		l.readDenied("Permission denied: the token may not read this node")
		return
	}
	l.sync.comeback.refuted = false
	l.sync.failures, l.sync.comparedAt, l.sync.deniedReads, l.sync.resendAt = 0, l.now, 0, 0
	interval := l.cfg.SyncInterval
	l.timers.set(timerKey{kind: timerFullSync}, l.now+interval+l.rng.Duration(0, l.sync.scale()*interval))
	known := node != nil && node.Node != nil
	l.sync.nodeInSync, l.sync.nodeRefused, l.sync.nodeDenied = known && l.cfg.sameNode(node.Node), false, false
	if l.sync.nodeInSync {
		l.sync.agentDenial = ""
	}
	l.sync.foreign = known && node.Node.ID != l.cfg.NodeID
	if !l.sync.resumed && !l.sync.foreign {
		l.resume(checks)
	}
	l.sync.resumed = true
	if l.sync.foreign {
		l.sync.comeback.compared(nil)
		return // these records are another agent's, unless the catalog gives this one the name
	}
	l.startWatch(reply.Answers[0].Index)
	services := map[key]*catalog.NodeService{}
	if node != nil {
		for id, s := range node.Services {
			services[keyOf(id)] = s
		}
	}
	l.reviewClaims(reply.Answers[0].Filtered || reply.Answers[1].Filtered)
	l.compareServices(services)
	l.compareChecks(checks)
	if known { // the leader usually confirms a new node before the full sync that follows its registration
		l.sync.comeback.compared(checks)
	}
}

// NameIsTaken reports whether the catalog has another node under this agent's name.
func (l *State) NameIsTaken() bool { return l.sync.foreign && !l.sync.nodeInSync }

// readDenied goes on without the catalog's records, because changes may have valid tokens of their own. The agent
// cannot see what the catalog has lost, so it writes everything again, but only as often as it would compare. It
// repeats the read sooner, because a new token may not have reached the servers yet.
func (l *State) readDenied(why string) {
	s := &l.sync
	l.reviewClaims(true)
	s.failures, s.deniedReads, s.nodeInSync, s.comeback.refuted = 0, s.deniedReads+1, false, false
	l.timers.set(timerKey{kind: timerFullSync}, l.now+l.backoff(s.deniedReads))
	l.agentDenied("Full sync blocked by ACLs: replace the token with 'acl set-agent-token agent'", why)
	if l.now >= s.resendAt {
		s.resendAt = l.now + s.scale()*l.cfg.SyncInterval
		l.compareServices(nil)
		l.compareChecks(nil)
	}
}

func (l *State) compareServices(stored map[key]*catalog.NodeService) {
	for _, id := range sortedKeys(stored) {
		l.endClaim(groupService, id)
		if l.services[id] == nil && !(l.cfg.Server && id == catalog.ConsulServiceID) {
			l.services[id] = &service{record: *stored[id], deleted: true}
		}
	}
	for _, id := range sortedKeys(l.services) {
		s, there := l.services[id], stored[id]
		s.denied, s.removal, s.absent = nil, attempts{caller: s.removal.caller}, false
		switch {
		case s.deleted: // also if it is not in the answer, where ACLs may hide it
		case there == nil: // if the agent could not look, it must not overwrite tags that others may have changed
			s.inSync = s.inSync && l.sync.deniedReads > 0 && s.record.EnableTagOverride
		default:
			l.adoptTags(s, there.Tags)
			s.plain = false // the token may have got the permission
			same := sameService(&s.record, there)
			if same {
				s.published, s.caller = true, ""
			}
			s.inSync = same && s.denial == "" // a write tells whether the token works again
		}
		if !s.inSync {
			l.enqueue(group{groupService, id})
		}
	}
}

func (l *State) compareChecks(list []*catalog.HealthCheck) {
	stored := map[key]*catalog.HealthCheck{}
	l.sync.serverChecks = nil
	for _, r := range list {
		id := keyOf(r.CheckID)
		stored[id] = r
		l.endClaim(groupCheck, id)
		if l.cfg.Server && r.ServiceID == catalog.ConsulServiceID {
			l.sync.serverChecks = append(l.sync.serverChecks, id)
		} else if l.checks[id] == nil && id != serfKey && !l.needsStranded(r) {
			ghost := &check{record: *r, deleted: true}
			l.checks[id] = ghost
			l.joinService(ghost)
		}
	}
	for _, id := range sortedKeys(l.checks) {
		c, there := l.checks[id], stored[id]
		c.denied = nil
		c.renew()
		c.noteStored(there)
		if there != nil { // else ACLs may hide it
			l.noteOwner(c, there)
		}
		switch {
		case c.deleted:
		case there == nil:
			l.settleOutput(c)
			c.inSync = false
		default:
			l.compareCheck(c, there)
		}
		if !c.inSync {
			l.enqueue(c.group())
		}
	}
}

// compareCheck ignores output whose update is not due yet.
func (l *State) compareCheck(c *check, there *catalog.HealthCheck) {
	if c.deferred && sameButOutput(&c.record, there) && c.record.Output != there.Output {
		return
	}
	l.settleOutput(c)
	c.inSync = sameCheck(&c.record, there) && c.denial == "" // a write tells whether the token works again
}

// checkIsAt notes the catalog's record of a check.
func (l *State) checkIsAt(c *check, stored *catalog.HealthCheck) {
	l.noteOwner(c, stored)
	c.noteStored(stored)
	switch {
	case sameCheck(&c.record, stored):
		l.settleOutput(c)
		c.inSync = true
	case sameButOutput(&c.record, stored) && !c.news && l.cfg.CheckUpdateInterval > 0:
		c.inSync = true
		l.deferOutput(c)
	default:
		c.inSync = false
	}
}

// noteStored remembers the status in the catalog's record of a check, which may be nil. It forgets the caller whose
// change has arrived.
func (c *check) noteStored(there *catalog.HealthCheck) {
	if c.stored, c.doubted = "", false; there != nil && sameButResult(&c.record, there) {
		c.stored = there.Status
	}
	if c.stored != "" && !c.deleted && (c.def.Kind() != KindTTL || sameCheck(&c.record, there)) {
		c.caller = "" // clients set only the definition, and the result of a TTL check
	}
}

var errAnswer = errors.New("agent: the response does not match the queries")

// nodeAnswer returns the catalog's records of a node; node is nil if there are none.
func nodeAnswer(reply Reply) (node *catalog.NodeServices, checks []*catalog.HealthCheck, err error) {
	if reply.Err != nil {
		return nil, nil, reply.Err
	}
	if len(reply.Answers) != 2 {
		return nil, nil, fmt.Errorf("%w: %d responses, not 2", errAnswer, len(reply.Answers))
	}
	node, ok := reply.Answers[0].Value.(*catalog.NodeServices)
	if !ok && reply.Answers[0].Value != nil {
		return nil, nil, fmt.Errorf("%w: it is a %T", errAnswer, reply.Answers[0].Value)
	}
	checks, ok = reply.Answers[1].Value.([]*catalog.HealthCheck)
	if !ok && reply.Answers[1].Value != nil {
		return nil, nil, fmt.Errorf("%w: it is a %T", errAnswer, reply.Answers[1].Value)
	}
	return node, checks, nil
}
