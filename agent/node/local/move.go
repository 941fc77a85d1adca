package local

import (
	"slices"
	"strings"

	"concord/catalog"
)

// A check moves when its ID is defined again for another owner: another service, or the node. The catalog lets only a
// token for both owners replace it, and each service may have a token of its own. So if the servers deny every token
// that may register the check, the agent deregisters the former owner's check, and tries again.
//
// It does not begin with the deregistration, because that ends the sessions that depend on the check.

// move is what the agent knows of a check that the catalog may still have under another owner.
type move struct {
	moved       bool
	formerOwner key      // a service; empty: the node, or not known
	formerToken []byte   // of the former definition, if that had its own
	claimant    string   // the token of the client that made the former definition
	blocked     bool     // the servers have denied a registration because of the former owner
	eviction    attempts // to deregister the former owner's check
	evicted     bool     // since the last full sync or definition; a further denial waits like any other
}

// moveTo precedes a new definition of a check.
func (l *State) moveTo(c *check, serviceID string) {
	if owner := keyOf(c.record.ServiceID); !c.moved && owner != keyOf(serviceID) {
		c.move = move{moved: true, formerOwner: owner, formerToken: c.def.Token, claimant: l.claimant(c)}
	}
	c.renew()
}

// renew lets the next registration find out again whether the check is blocked.
func (m *move) renew() { m.blocked, m.evicted, m.eviction.denied = false, false, nil }

// noteOwner takes the catalog's record of a check.
func (l *State) noteOwner(c *check, stored *catalog.HealthCheck) {
	if owner := keyOf(stored.ServiceID); owner != keyOf(c.record.ServiceID) {
		c.moved, c.formerOwner = true, owner
	} else {
		l.endMove(c)
	}
}

// endMove notes that no other owner has the check in the catalog. The writes that it has blocked get another turn.
func (l *State) endMove(c *check) {
	blocked := c.blocked
	if c.move = (move{}); !blocked || c.deleted {
		return
	}
	c.denied = nil
	if s := l.service(keyOf(c.record.ServiceID)); s != nil {
		s.denied = nil
		for _, id := range l.members[keyOf(s.record.ID)] {
			if other := l.check(id); other != nil {
				other.denied = nil
			}
		}
	}
	l.requeue(c.group())
}

// blockMove takes the denial of a write, and tells whether its reason is a check that has moved. A result has only the text.
//
// The agent must know of the former check, or a client could have it delete any check on this node with the agent's token.
// Only its files are trusted without that, because ACLs may hide the former check from the full sync after a restart.
func (l *State) blockMove(f *flight, why string) bool {
	for i := range f.checks {
		id := f.checks[i].CheckID
		c := l.check(keyOf(id))
		if c == nil || c.evicted || c.group() != f.group || !c.moved && !c.fromConfig {
			continue
		}
		if strings.Contains(why, catalog.ForeignCheck(id)) {
			c.blocked = true
			return true
		}
	}
	return false
}

// eviction returns the command that deregisters the former owner's record of the first check that is blocked.
func (l *State) eviction(f *flight, ids []key) catalog.Command {
	for _, c := range l.outOfSync(f.group, ids) {
		if !c.blocked {
			continue
		}
		tokens := l.tokensToRemove(c.formerOwner, c.key())
		if l.claims.has(groupCheck, c.key()) { // the reply to the former owner's registration may have been lost
			tokens = []string{c.claimant}
		} else if len(c.formerToken) > 0 {
			tokens = slices.Insert(tokens, 1, string(c.formerToken))
		}
		if f.choose(&c.eviction, tokens) {
			f.removed, f.evicts = c.key(), true
			return l.deregistration("", c.record.CheckID)
		}
	}
	return nil
}
