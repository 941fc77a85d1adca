package duty

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/internal/prng"
)

// ACLReplica replicates the policies and roles of the primary datacenter, and its tokens if the configuration says so.
// A comparison of all tokens deletes the global tokens that the primary lacks, so that is never the default.
type ACLReplica struct {
	replica
	rng *prng.Rand
}

func newACLReplica(b base, s *Set, h Host) *ACLReplica {
	r := &ACLReplica{rng: h.Rand}
	r.replica = replica{base: b, secondary: h.Secondary, cache: s.TokenCache, primary: s.Primary, records: r,
		logger: "replication.acl", failure: "ACL replication error (will retry if still leader)"}
	return r
}

func (r *ACLReplica) Lead(Leadership) {
	r.begin(r.cfg.ReplicatesACLs)
	r.denied = r.lacksToken()
}

func (r *ACLReplica) lacksToken() bool {
	token := r.secondary.ReplicationToken()
	return token == "" || token == catalog.Fingerprint("")
}

// lockedOut reports that this secondary cannot replicate ACLs for want of a valid replication token. Only the leader
// learns that a token is rejected. Followers go by whether they have one.
func (r *ACLReplica) lockedOut() bool {
	if r.running {
		return r.denied
	}
	return r.cfg.ReplicatesACLs && r.lacksToken()
}

// accepted reports that the primary datacenter has let this leader replicate, and has not rejected its token since.
func (r *ACLReplica) accepted() bool { return r.status.Succeeded != 0 && !r.denied }

func (r *ACLReplica) accessChanged() {
	if r.denied {
		r.cache.start()
	}
}

func (r *ACLReplica) paged() bool { return r.cfg.ReplicatesTokens }

// expiryMargin keeps tokens out of digests that either datacenter may expire while the two are computed.
const expiryMargin = time.Minute

func (r *ACLReplica) changes(since uint64, digestAt int64) catalog.Query {
	q := &catalog.ACLChangesQuery{Since: since, Tokens: r.paged(), Brief: true}
	if digestAt != 0 {
		q.Digest, q.Expiring = true, digestAt+int64(expiryMargin)
	}
	return q
}

func (r *ACLReplica) write(l Leadership, a *catalog.Answer, then func(Leadership)) {
	changes := a.Value.(*catalog.ACLChanges)
	if changes.TooMany {
		r.compare(l)
		return
	}
	proposeAll(&r.replica, l, []*catalog.CopyACL{{ACLChanges: *changes}}, then)
}

// compare reads pages only for tokens, because that needs the permission to write ACLs.
func (r *ACLReplica) compare(l Leadership) {
	if r.paged() {
		r.comparePages(l, &catalog.ACLComparison{}, newUUID(r.rng), nil)
		return
	}
	r.readBoth(l, func(l Leadership, theirs, own *catalog.Answer) {
		changes := *theirs.Value.(*catalog.ACLChanges)
		differing := changes.Subtract(own.Value.(*catalog.ACLChanges), r.kept)
		repair(&r.replica, l, []*catalog.CopyACL{{ACLChanges: changes}}, differing, theirs)
	})
}

// comparePages reads the next page of a snapshot here or there. Once it has all, it writes what differs. last is
// the primary's last page so far.
func (r *ACLReplica) comparePages(l Leadership, c *catalog.ACLComparison, id string, last *catalog.Answer) {
	theirs, cursor, more := c.Wants()
	if !more {
		commands, err := c.Commands()
		if err != nil {
			r.failed(err.Error())
			return
		}
		repair(&r.replica, l, commands, c.Differing, last)
		return
	}
	read := r.readOwn
	if theirs {
		read = r.readPrimary
	}
	q := &catalog.SnapshotQuery{ID: id, Cursor: cursor, ACLs: true, Level: level.Newest}
	read(l, q, func(l Leadership, resp *wire.Response) {
		if last == nil {
			c.Kept = r.kept
		}
		if c.Add(theirs, resp.Answer.Value.(*catalog.SnapshotPage)); theirs {
			last = resp.Answer
		}
		r.comparePages(l, c, id, last)
	})
}

// Status describes the progress of the replication, and is nil if there is none.
func (r *ACLReplica) Status() *wire.Replication { return r.describe(r.cfg.ReplicatesACLs, r.paged()) }
