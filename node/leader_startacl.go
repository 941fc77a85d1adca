package node

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/google/uuid"

	"concord/acl"
	"concord/catalog"
	"concord/wire"
)

// aclStart makes a new leader write the policies and tokens that each cluster with ACLs has.
type aclStart struct {
	timer // never: they are there, or this server does not lead
	s     *server
}

func newACLStart(s *server) *aclStart { return &aclStart{timer{never}, s} }

// aclRetry is how soon a leader tries again to write them.
const aclRetry = time.Second

// lead does not wait for a tick. A stranger whose request waited for a leader could otherwise bootstrap the ACLs first.
func (a *aclStart) lead(l leadership) {
	if l.n.cfg.ACL.Enabled {
		a.tick(l)
	}
}

func (a *aclStart) follow() { a.at = never }

// firstEntries are all that the log of a new cluster has: its configuration, and the empty entry of its first leader.
const firstEntries = 2

func (a *aclStart) tick(l leadership) {
	a.at = never
	start := l.n.startACL()
	switch {
	case !start.Closed:
		a.propose(l, start, func(leadership) {})
	// A new cluster has deleted nothing. In a closed one the token is the servers' own, and nobody can configure another.
	case l.raft.LastIndex() <= firstEntries || l.n.cfg.Closed:
		a.create(l)
	default:
		a.propose(l, start, a.createOnce)
	}
}

// propose goes on after a success. After a failure, all begins again.
func (a *aclStart) propose(l leadership, start *catalog.StartACL, then func(leadership)) {
	l.propose(start, l.still(func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			a.at = l.n.now + aclRetry
			return
		}
		then(l)
	}))
}

// createOnce creates the initial management token, unless the cluster has had it: an operator may have deleted it.
func (a *aclStart) createOnce(l leadership) {
	l.read(&catalog.InitialTokensQuery{}, func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			a.at = l.n.now + aclRetry
		} else if !slices.Contains(resp.Answer.Value.([]string), l.n.initialToken()) {
			a.create(l)
		}
	})
}

func (a *aclStart) create(l leadership) {
	start := l.n.startACL()
	start.Tokens = append(start.Tokens, catalog.Token{AccessorID: l.n.newUUID(), SecretID: l.n.cfg.ACL.InitialManagement,
		CreateTime: l.n.wallTime(), Description: "Initial Management Token",
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}})
	a.propose(l, start, func(leadership) {})
}

// restored notes again that the cluster has had the initial management token, if a snapshot has brought it. Snapshots
// do not say which tokens were initial ones.
func (a *aclStart) restored() { a.noteIf(true) }

// changed notes it again if that token was deleted. A server that ran an earlier release at the first note lacks it.
func (a *aclStart) changed(token string) {
	if a.s.n.hasInitialToken() && token == a.s.n.initialToken() {
		a.noteIf(false)
	}
}

// noteIf notes the initial management token if it exists, or if it does not. A closed cluster instead creates it if it
// may be missing: it is the servers' own, and without it they can neither register themselves nor admit an agent.
func (a *aclStart) noteIf(exists bool) {
	l, leads := a.s.leadership()
	if !leads || !l.n.hasInitialToken() {
		return
	}
	l.read(&catalog.TokensQuery{Secret: l.n.initialToken()}, func(l leadership, resp *wire.Response) {
		if l.n.cfg.Closed && (resp.Code != wire.OK || tokenIn(resp) == nil) {
			a.create(l)
			return
		}
		if resp.Code != wire.OK || (tokenIn(resp) != nil) != exists {
			return
		}
		// The accessor is taken, so this only notes the secret. It creates no token.
		start := l.n.startACL()
		start.Policies = nil // they stay as they are
		start.Tokens = append(start.Tokens, catalog.Token{AccessorID: catalog.AnonymousID,
			SecretID: l.n.cfg.ACL.InitialManagement})
		a.propose(l, start, func(leadership) {})
	})
}

func (n *Node) hasInitialToken() bool {
	return n.cfg.ACL.Enabled && n.cfg.ACL.InitialManagement != "" && !n.cfg.copiesACLs()
}

func (n *Node) initialToken() string { return catalog.Fingerprint(n.cfg.ACL.InitialManagement) }

// startACL lacks the initial management token, but closes the bootstrap if there is one.
func (n *Node) startACL() *catalog.StartACL {
	start := &catalog.StartACL{Closed: n.hasInitialToken(), Tokens: []catalog.Token{{AccessorID: catalog.AnonymousID,
		SecretID: catalog.AnonymousSecret, Description: "Anonymous Token", CreateTime: n.wallTime()}}}
	if n.cfg.copiesACLs() {
		return start // the rest comes from the primary datacenter
	}
	for _, b := range acl.Builtins {
		start.Policies = append(start.Policies, catalog.Policy{ID: b.ID, Name: b.Name, Description: b.Description,
			Rules:    b.Text,
			Compiled: b.Rules})
	}
	return start
}

func (n *Node) newUUID() string {
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:], n.rng.Uint64())
	binary.BigEndian.PutUint64(id[8:], n.rng.Uint64())
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version 4 of RFC 4122
	return id.String()
}
