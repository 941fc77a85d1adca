package node

import (
	"fmt"

	"concord/agent/node/duty"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
)

// sendHome keeps commands that belong in the primary datacenter out of a secondary's log (catalog.Home). The first
// server on a command's way runs it, so that writes to the primary need no leader here. The leader runs it before it
// proposes, so it does not matter how the command came. It reports whether it took the call.
func (s *server) sendHome(c *call) bool {
	n := s.n
	if c.Home == forward.HomeHere || c.Req.Command == nil || !n.cfg.copiesEntries() || wire.IsRestore(c.Req.Command) {
		return false
	}
	cmd, err := wire.DecodeCommand(c.Req.Command)
	if err != nil {
		return false // a newer leader may know the command; this one refuses it
	}
	switch home := catalog.HomeOf(cmd); {
	case home == catalog.HomeHere, home == catalog.HomeOfToken && c.Req.Trusted:
		c.Home = forward.HomeHere
		return false
	case home == catalog.HomePrimaryOnly, c.Req.Trusted: // trust does not reach another datacenter
		n.calls.Respond(c, &wire.Response{Code: wire.Denied, Err: fmt.Sprintf("Permission denied: %q is a secondary datacenter, "+
			"and only the primary may do this: send the request to an agent in %q", n.cfg.Datacenter, n.cfg.ACL.Primary)})
	case home == catalog.HomeOfToken && !c.Running() && (c.Write.Key != nil || n.calls.Age(c) > 0):
		return false // the leader looks for its receipt first: an earlier attempt may have deleted a local token
	case home == catalog.HomeOfToken:
		s.findToken(c.Req.Token, catalog.TokenOf(cmd, c.Req.Token), func(t *catalog.Token) { s.sendToHomeOf(c, t) })
	default:
		s.sendToPrimary(c)
	}
	return true
}

func (s *server) sendToPrimary(c *call) {
	req := *c.Req
	req.Datacenter = s.n.cfg.ACL.Primary
	c.Req, c.Home = &req, forward.HomePrimary
	s.routeAbroad(c)
}

// sendToHomeOf routes a command on a token. t is this datacenter's record of the token, or nil.
func (s *server) sendToHomeOf(c *call, t *catalog.Token) {
	l, leads := s.leadership()
	switch {
	case t != nil && t.Local:
		c.Home = forward.HomeHere
		s.n.calls.Route(c)
	case t == nil || !s.n.cfg.isStray(t):
		s.sendToPrimary(c)
	case leads:
		l.changeStray(c, t)
	default:
		s.n.calls.Route(c)
	}
}

// isStray reports whether a secondary holds a global token that it neither replicates nor caches. Earlier releases let
// clients write such tokens there. Others are left from a restore, or from a time with token replication.
func (c *Config) isStray(t *catalog.Token) bool {
	return c.hasGuests() && !t.IsGuest() && (t.AccessorID != catalog.AnonymousID || !t.Empty())
}

// changeStray lets the primary decide a command on a stray token, and then removes the stray record. Otherwise it would
// be valid until the next refresh. If the primary still has the token, its next use here fetches it.
func (l leadership) changeStray(c *call, t *catalog.Token) {
	if l.n.calls.RefuseOrDelay(c) {
		return
	}
	l.n.start(l.n.calls.Delegate(c, l.n.cfg.ACL.Primary, func(resp *wire.Response) {
		if resp.Code != wire.OK || resp.Result == nil || resp.Result.Err != "" {
			l.n.calls.Respond(c, resp)
			return
		}
		changes := catalog.ACLChanges{Gone: []string{catalog.Fingerprint(t.SecretID)}}
		if t.AccessorID == catalog.AnonymousID { // it cannot be deleted, so it loses its permissions
			changes = catalog.ACLChanges{Tokens: []catalog.Token{duty.AnonymousToken(l.n.wallTime())}}
		}
		l.Propose(&catalog.CopyACL{Part: true, ACLChanges: changes}, func(removed *wire.Response) {
			if removed.Code == wire.OK {
				removed = &wire.Response{Result: &catalog.Result{OK: true, Record: resp.Result.Record}}
			}
			l.n.calls.Respond(c, afterFirstStep(removed))
		})
	}))
}
