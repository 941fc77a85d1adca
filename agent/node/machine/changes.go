package machine

import (
	"strconv"
	"time"

	"concord/catalog"
)

// maxChangedBytes bounds the changed entries for a reader that asks for no pages, because the cache keeps them.
const maxChangedBytes = 4 << 20

// versionAttempts is how often a read begins anew because permissions were written meanwhile. Mostly they are those of
// other tokens.
const versionAttempts = 3

// ReadChanges is ReadFor for a catalog.Followable query of an agent that has a version of the list, or the zero one.
// The value is the whole list, or the *catalog.Changes since that version. A nil client may see everything.
func (m *Machine) ReadChanges(c *catalog.Client, now time.Time, q catalog.Query,
	have catalog.ListVersion) (catalog.Answer, uint64, error) {
	for range versionAttempts {
		r := versionedRead{Machine: m, client: c, now: now, query: q, have: have, rights: everything}
		if r.version.Epoch = *m.epoch.Load(); !r.version.Epoch.Known() || !catalog.Followable(q) {
			break
		}
		if a, applied, settled, err := r.read(); settled || err != nil {
			return a, applied, err
		}
	}
	if c == nil {
		return m.Read(q)
	}
	return m.ReadFor(*c, now, q)
}

// versionedRead is one attempt of ReadChanges.
type versionedRead struct {
	*Machine
	client *catalog.Client
	now    time.Time
	query  catalog.Query
	have   catalog.ListVersion

	rights  *catalog.Rights
	version catalog.ListVersion // of the answer
}

// read tells whether the rights and the epoch were those of the answer's state.
func (r *versionedRead) read() (a catalog.Answer, applied uint64, settled bool, err error) {
	known, err := r.authorize()
	if err != nil {
		return a, known, false, err
	}
	a, applied, err = r.changesOrList(catalog.AsSeenBy(r.rights, catalog.WholeList(r.query)))
	if err != nil || a.Next != "" { // a page has the rights of its own moment, and no version
		return a, applied, true, err
	}
	if r.client != nil {
		if after, _, err := r.readRights(); err != nil || after.Index > min(known, applied) {
			return catalog.Answer{}, applied, false, err
		}
	}
	// A restored list may have kept an index at which this cluster had another one.
	r.version.Index, r.version.Filtered = max(a.Version.Index, r.version.Epoch.Restore), a.Filtered
	a.Version = r.version
	return a, applied, a.Version.Index <= applied && a.Version.Epoch == *r.epoch.Load(), nil
}

// changesOrList returns the redacted changes if they are known, and otherwise what wholeList does.
func (r *versionedRead) changesOrList(own catalog.Query) (catalog.Answer, uint64, error) {
	if !r.canResume(own) {
		return r.wholeList(own)
	}
	changes, applied, err := r.sharedChanges(own)
	if err != nil {
		return changes, applied, err
	}
	if changes.Value.(*catalog.Changes).Since == 0 {
		return r.wholeList(own)
	}
	changes, complete, err := catalog.RedactChanges(r.rights, r.now, own, changes, r.have)
	if complete || err != nil {
		return changes, applied, err
	}
	// Only the whole list tells whether it still hides anything, but the agent does not need it for that.
	whole, applied, err := r.wholeList(own)
	if whole.Version.Index == changes.Version.Index && whole.Next == "" {
		whole.Value, whole.Copies = changes.Value, changes.Copies
	}
	return whole, applied, err
}

func (r *versionedRead) readRights() (catalog.Answer, uint64, error) {
	return r.Read(&catalog.RightsQuery{Client: r.client.ForQuery(r.query)})
}

// authorize finds the client's rights, and returns the index of the state in which it has them.
func (r *versionedRead) authorize() (known uint64, err error) {
	if r.client == nil {
		return 0, nil
	}
	a, known, err := r.readRights()
	if err != nil {
		return known, err
	}
	r.rights = a.Value.(*catalog.Rights)
	if err := catalog.Admit(r.rights, r.now, r.query); err != nil || r.rights.SeesAllOf(r.query) {
		return known, err
	}
	if a.Copies != nil {
		r.version.Rights = string(a.Copies.Of(r.rights, "digest", r.rights.Digest))
	}
	if r.version.Rights == "" { // the cache has no room
		r.version.Rights = string(r.rights.Digest())
	}
	return known, nil
}

// canResume tells whether the agent's version is one of this server's past, as the client may see it now.
func (r *versionedRead) canResume(own catalog.Query) bool {
	prefix, _ := catalog.PrefixOf(own)
	return r.have.Epoch == r.version.Epoch && r.have.Rights == r.version.Rights && catalog.Followable(own) &&
		r.have.Index <= r.readers.Load().index(r.Index()) && len(prefix) <= maxFollowedLength
}

// sharedChanges evaluates the changes once for all agents with the version. Their Since is 0 if they are unknown.
// Instances are redacted afterwards. Keys are read for each set of permissions, so that hidden values cost nothing.
func (r *versionedRead) sharedChanges(own catalog.Query) (catalog.Answer, uint64, error) {
	q := &catalog.SinceQuery{Query: own, Since: r.have.Index}
	key, held := cacheKey(q), catalog.Held{Index: q.Since, Exact: true, MaxBytes: maxChangedBytes}
	if _, ofKeys := catalog.PrefixOf(own); ofKeys {
		view, _ := catalog.PageOf(r.query)
		if held.Filtered, held.Narrow = r.have.Filtered, r.version.Rights != ""; view != "" {
			held.MaxBytes = r.chunkBytes
		}
		key = append(strconv.AppendBool(strconv.AppendBool(key, view != ""), held.Filtered), r.version.Rights...)
	}
	return r.cache.readAs(key, q, func(catalog.Query) (catalog.Answer, uint64, error) {
		a, applied, err := r.evaluateChanges(own, held)
		if a.Value == nil {
			a.Value = &catalog.Changes{}
		}
		return a, applied, err
	})
}

// wholeList returns the redacted list or its first page, with the index of its version.
func (r *versionedRead) wholeList(own catalog.Query) (a catalog.Answer, applied uint64, err error) {
	if view, _ := catalog.PageOf(r.query); view != "" {
		return r.readList(r.client, r.now, r.query)
	}
	if catalog.EffortOf(own) == catalog.Kept {
		a, applied, err = r.cache.read(own, r.refresh)
	} else {
		a, applied, err = r.Read(own)
		a.Version.Index = a.Index
	}
	if err == nil {
		a, err = catalog.Redact(r.rights, r.now, own, a)
	}
	return a, applied, err
}

// unversioned is for the readers that have asked for no version.
func unversioned(a catalog.Answer, applied uint64, err error) (catalog.Answer, uint64, error) {
	a.Version = catalog.ListVersion{}
	return a, applied, err
}
