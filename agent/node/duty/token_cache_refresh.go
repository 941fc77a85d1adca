package duty

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

const (
	// maxRefreshing bounds the tokens that a refresh looks up or writes at once.
	maxRefreshing = 128
	// manyReplicas is the number of former replicas from which a refresh avoids a lookup for each.
	manyReplicas = 64
)

// refresh is one comparison of the global tokens here with those of the primary datacenter. See "Former replicas" in
// DESIGN.md.
type refresh struct {
	*TokenCache
	l            Leadership
	left, failed []*catalog.Token
	running      int
	many         bool
	view         primaryView
	grants       map[string]bool // the versions of policies and roles that it has written
	unwritten    bool            // a write has failed
}

// primaryView is all that decides the fate of a former replica.
type primaryView struct {
	epoch     catalog.Epoch
	index     uint64 // of the last change of any token, policy or role
	kept      catalog.KeptThrough
	lockedOut bool
	// unrelated tells that the primary cannot have issued the former replicas, and so has not deleted them either.
	unrelated bool
}

// isReplica tells whether a global token has come by replication or with a restore, and not by a lookup.
func isReplica(t *catalog.Token) bool { return !t.IsGuest() && t.AccessorID != catalog.AnonymousID }

// begin first reads the primary's anonymous token if there are former replicas. That needs no permission, and shows
// both the age of the primary's ACLs and their last change.
func (r *refresh) begin() {
	replicas, newest := 0, time.Time{}
	for _, t := range r.left {
		if !isReplica(t) {
			continue
		}
		if replicas++; t.CreateTime.After(newest) {
			newest = t.CreateTime
		}
	}
	if r.many = replicas >= manyReplicas; replicas == 0 {
		r.advance(1)
		return
	}
	r.lookUp(catalog.Fingerprint(catalog.AnonymousSecret), r.timeout(), func(first *catalog.Token, resp *wire.Response) {
		switch {
		case !r.l.Lasts():
		case first == nil: // It is down, or has no ACLs yet.
			r.failed, r.left = r.left, nil
			r.end()
		default:
			// Consul creates its initial management token just before the anonymous one.
			younger := first.CreateTime.After(newest.Add(time.Second))
			_, replaces := r.primary.host.PrimaryInGossip() // With these, an operator has given the issuer up.
			r.view = primaryView{resp.Answer.Epoch, resp.Answer.Index, r.primary.kept(), r.replica.lockedOut(),
				younger && !r.replica.accepted() && len(replaces) == 0}
			if r.view.unrelated && !r.settled.unrelated {
				r.l.Log(Warn, "acl", "global tokens stay valid here although the primary datacenter may lack them, because "+
					"its ACLs are younger: to delete them, set a replication token of that primary", "tokens", replicas)
			}
			r.narrow()
		}
	})
}

// narrow leaves out the former replicas that are known to be current, if there are many.
func (r *refresh) narrow() {
	switch {
	case r.many && r.view == r.settled && r.view.epoch.Known():
		r.left = slices.DeleteFunc(r.left, func(t *catalog.Token) bool {
			_, compared := r.hashes[catalog.Fingerprint(t.SecretID)]
			return compared && isReplica(t)
		})
	case r.many && !r.view.lockedOut:
		req := r.replica.toPrimary(&wire.Read{Query: &catalog.TokensQuery{Global: true}})
		req.Timeout = r.timeout()
		r.l.Request(req, r.l.still(func(_ Leadership, resp *wire.Response) {
			if resp.Code == wire.OK { // Otherwise each token is looked up.
				r.leaveOutEqual(resp.Answer.Value.([]*catalog.Token))
			}
			r.advance(1)
		}))
		return
	}
	r.advance(1)
}

// leaveOutEqual takes the primary's list, which may hide the secrets. Only a token's own lookup changes or deletes it.
func (r *refresh) leaveOutEqual(list []*catalog.Token) {
	theirs := make(map[string]string, len(list))
	for _, t := range list {
		theirs[t.AccessorID] = string(t.Hash)
	}
	r.left = slices.DeleteFunc(r.left, func(old *catalog.Token) bool {
		token := catalog.Fingerprint(old.SecretID)
		hash, there := theirs[old.AccessorID]
		equal := there && (hash == string(old.Hash) || hash == r.hashes[token])
		if !equal || !isReplica(old) || r.view.kept.Keeps(old.RaftIndex) {
			return false
		}
		r.hashes[token] = hash
		return true
	})
}

// advance has up to limit tokens under way. The first goes alone, and none follows a failure, so a primary that is down
// or busy gets few requests.
func (r *refresh) advance(limit int) {
	more := func() bool { return len(r.left) > 0 && len(r.failed) == 0 && r.InUse() }
	if r.running == 0 && !more() {
		r.end()
		return
	}
	for r.running < limit && more() {
		old := r.left[0]
		r.left, r.running = r.left[1:], r.running+1
		r.compare(old)
	}
}

func (r *refresh) end() {
	if r.unwritten && len(r.grants) > 0 { // The write may have carried the policies of other tokens too.
		clear(r.hashes)
	}
	if len(r.failed) > 0 && r.InUse() {
		r.extend(r.l, slices.Concat(r.failed, r.left))
		return
	}
	interval := r.interval()
	if r.many { // The other half is for the refresh itself, which takes longer after a change.
		interval = r.cfg.TokenTTL / 2
	}
	r.settled, r.backoff, r.at = r.view, 0, max(r.begun+interval, r.l.Now()+MinTokenTTL/2)
	if r.again {
		r.at = r.l.Now()
	}
	if r.replica.lockedOut() {
		r.evict(r.l)
	}
}

// compare looks up one token, and writes what has changed.
func (r *refresh) compare(old *catalog.Token) {
	token := catalog.Fingerprint(old.SecretID)
	next := func(written *wire.Response) {
		if !r.l.Lasts() {
			return
		}
		if written != nil && written.Code != wire.OK {
			delete(r.hashes, token) // the next refresh must not take the token for unchanged
			r.unwritten = true
		}
		r.running--
		r.advance(maxRefreshing)
	}
	kept := r.primary.kept() // a restore there may overtake the response
	r.lookUp(token, r.timeout(), func(t *catalog.Token, resp *wire.Response) {
		kept = max(kept, r.primary.kept())
		former := kept.Keeps(old.RaftIndex) && old.AccessorID != catalog.AnonymousID
		switch lacks := resp.Code == wire.Denied; {
		case !r.l.Lasts():
		case !r.InUse(): // replication has begun, and may have a later record
			next(nil)
		case lacks && isReplica(old) && (former || r.view.unrelated):
			r.hashes[token] = ""
			next(nil)
		case lacks && former && !r.cfg.DenyWhenDown,
			t != nil && kept.KeepsAnonymous(t, old) && (!r.cfg.DenyWhenDown || r.cfg.DefaultAllow):
			r.prolong(r.l, old) // the cluster that has issued it is down
			next(nil)
		case lacks:
			logDeletion(r.l, old, "the primary datacenter lacks it")
			r.l.Propose(&catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Gone: []string{token}}}, next)
		case t == nil:
			if r.failed = append(r.failed, old); len(r.failed) == 1 {
				r.stoppedAt = old.AccessorID
			}
			next(nil)
		default:
			r.update(old, t, former, next)
		}
	})
}

// update writes the primary's record of a token, unless this datacenter has it. anew is as in store.
func (r *refresh) update(old, theirs *catalog.Token, anew bool, then func(*wire.Response)) {
	token, hash, grants := catalog.Fingerprint(old.SecretID), theirs.ExpandedHash(), theirs.GrantVersions()
	record, same := theirs.Guest(r.l.Wall(), old), r.hashes[token] == hash
	// As cached tokens, thousands of replicas would each cost a timer and a daily write. But one from an unrelated primary
	// is cached, or it would make that primary look like the issuer of the others.
	if isReplica(old) && !r.view.unrelated {
		record = record.AtHome()
		same = same || theirs.SameRecord(old) && !slices.ContainsFunc(grants, func(g string) bool { return !r.grants[g] })
	}
	if r.hashes[token] = hash; same && !anew && record.ExpirationTime.Equal(old.ExpirationTime) {
		then(nil)
		return
	}
	for _, g := range grants { // If this write fails, the next refresh repeats it.
		r.grants[g] = true
	}
	r.store(r.l, record, anew, then)
}

// DeletingToken is the log line for each former replica that is deleted. No stranger can cause it.
const DeletingToken = "deleting a global token from this datacenter"

// logDeletion leaves a trace of a former replica, which may be the only evidence of an intruder.
func logDeletion(l Leadership, t *catalog.Token, reason string) {
	if isReplica(t) {
		l.Log(Warn, "acl", DeletingToken, "reason", reason, "accessor", t.AccessorID,
			"description", t.Description, "created", t.CreateTime.UTC().Format(time.RFC3339))
	}
}
