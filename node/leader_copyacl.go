package node

import (
	"time"

	"concord/catalog"
	"concord/wire"
)

// aclReplica makes the leader of another datacenter copy the policies and roles of the primary one, and its tokens, if
// the configuration says so. It waits for a change there, and takes over what has changed. A new leader does not know
// what has changed, and compares all tokens. Global tokens that the primary datacenter lacks end then, so nobody may
// copy tokens without being asked.
type aclReplica struct{ primaryCopy }

func newACLReplica(s *server) *aclReplica {
	r := &aclReplica{}
	r.primaryCopy = newPrimaryCopy(s, r, "replication.acl", "ACL replication error (will retry if still leader)")
	return r
}

// copiesACLs tells whether this datacenter has its policies from another one.
func (c *Config) copiesACLs() bool { return c.ACL.Enabled && c.copiesEntries() }

func (r *aclReplica) lead(leadership) {
	r.begin(r.s.n.cfg.copiesACLs())
	r.denied = r.lacksToken()
}

func (r *aclReplica) lacksToken() bool {
	token := r.s.n.local.Tokens().Replication
	return token == "" || token == catalog.Fingerprint("")
}

// lockedOut tells that this secondary cannot replicate ACLs for want of a valid replication token. Only the leader
// learns that a token is rejected. Followers go by whether they have one.
func (r *aclReplica) lockedOut() bool {
	if r.running {
		return r.denied
	}
	return r.s.n.cfg.copiesACLs() && r.lacksToken()
}

func (r *aclReplica) accessChanged() {
	if r.denied {
		r.s.guests.start()
	}
}

func (r *aclReplica) paged() bool { return r.s.n.cfg.ACL.CopyTokens }

// expiryMargin keeps tokens out of digests that either datacenter may end while the two are computed.
const expiryMargin = time.Minute

func (r *aclReplica) changes(since uint64, digestAt time.Duration) catalog.Query {
	q := &catalog.ACLChangesQuery{Since: since, Tokens: r.paged(), Brief: true}
	if digestAt != 0 {
		q.Digest, q.Expiring = true, int64(digestAt+expiryMargin)
	}
	return q
}

func (r *aclReplica) write(l leadership, a *catalog.Answer, then func(leadership)) {
	changes := a.Value.(*catalog.ACLChanges)
	if changes.TooMany {
		r.compare(l)
		return
	}
	take(&r.primaryCopy, l, []*catalog.CopyACL{{ACLChanges: *changes}}, then)
}

// compare reads pages only for tokens, because that needs the permission to write ACLs.
func (r *aclReplica) compare(l leadership) {
	if r.paged() {
		r.comparePages(l, &catalog.ACLComparison{}, l.n.newUUID(), nil)
		return
	}
	r.askBoth(l, func(l leadership, theirs, own *catalog.Answer) {
		changes := *theirs.Value.(*catalog.ACLChanges)
		differing := changes.Subtract(own.Value.(*catalog.ACLChanges))
		repair(&r.primaryCopy, l, []*catalog.CopyACL{{ACLChanges: changes}}, differing, theirs)
	})
}

// comparePages reads the next page of a snapshot here or there. Once it has all, it takes over what differs. last is
// the primary's last page so far.
func (r *aclReplica) comparePages(l leadership, c *catalog.ACLComparison, id string, last *catalog.Answer) {
	theirs, cursor, more := c.Wants()
	if !more {
		commands, err := c.Commands()
		if err != nil {
			r.failed(err.Error())
			return
		}
		repair(&r.primaryCopy, l, commands, c.Differing, last)
		return
	}
	ask := r.askOwn
	if theirs {
		ask = r.ask
	}
	ask(l, &catalog.SnapshotQuery{ID: id, Cursor: cursor, ACLs: true}, func(l leadership, resp *wire.Response) {
		if c.Add(theirs, resp.Answer.Value.(*catalog.SnapshotPage)); theirs {
			last = resp.Answer
		}
		r.comparePages(l, c, id, last)
	})
}

// describe tells how the copy is getting on; nil: there is nothing to copy.
func (r *aclReplica) describe() *wire.Replication {
	cfg := &r.s.n.cfg
	if !cfg.copiesACLs() {
		return nil
	}
	status := r.status
	status.Source, status.Tokens, status.Running = cfg.ACL.Primary, cfg.ACL.CopyTokens, r.s.leads()
	return &status
}
