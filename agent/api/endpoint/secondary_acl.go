package endpoint

import (
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

// A secondary that does not replicate tokens caches the global tokens that are in use. Without a valid replication
// token, it caches their policies and roles too. Such records serve to authorize, so clients read the primary's.

// IncompleteHeader says why a stale list of tokens lacks some.
const IncompleteHeader = "X-Concord-Incomplete"

func (q *request) allowsStale() bool { return q.call.Consistency == wire.Stale || q.call.MaxStale > 0 }

// aclReplication is nil in a primary datacenter. A stale read that finds no leader assumes that tokens are cached.
func (q *request) aclReplication() (*wire.Replication, error) {
	var timeout time.Duration
	if q.allowsStale() {
		timeout = statusWait
	}
	status, err := q.replication(timeout)
	switch primary := q.knownPrimary(); {
	case err != nil && !q.allowsStale():
		return nil, q.lookupError(err)
	case err != nil && primary != "":
		return &wire.Replication{Source: primary}, nil
	}
	return status.Replication, nil
}

func (q *request) queryIn(datacenter string, query catalog.Query) *wire.Response {
	defer q.enter(datacenter)()
	return q.call.Query(query)
}

// readGrants reads policies or roles. A secondary that keeps those of a lost primary has the only ones.
func (q *request) readGrants(query catalog.Query) (any, error) {
	r, err := q.aclReplication()
	if err != nil {
		return nil, err
	}
	if r == nil || !r.Denied || r.Lost != "" {
		return q.call.Read(query)
	}
	resp := q.queryIn(r.Source, query)
	if resp.Code == wire.Denied { // a local token counts only here
		q.call.Meta.NoteFiltered(true)
		return q.call.Read(query)
	}
	list, err := q.call.ValueOf(resp)
	return list, failedIn(r.Source, err)
}

// readTokens lists tokens, or finds one by its accessor.
func (q *request) readTokens(query *catalog.TokensQuery) ([]*catalog.Token, error) {
	r, err := q.aclReplication()
	if err != nil {
		return nil, err
	}
	if r == nil || r.Tokens && !r.Denied {
		v, err := q.call.Read(query)
		list, _ := v.([]*catalog.Token)
		// While replication fails, only the primary can tell that a token does not exist.
		if err != nil || len(list) > 0 || query.Accessor == "" || r == nil || r.Failed <= r.Succeeded {
			return list, err
		}
		q.call.StopBlocking()
	}
	after := q.call.MinIndex
	q.call.StopBlocking()
	list, seen, err := q.readTokensOfBoth(r, query)
	if err == nil && q.call.Meta.Index <= after {
		if err = q.call.AwaitChange(query, seen); err == nil {
			list, _, err = q.readTokensOfBoth(r, query)
		}
	}
	if err != nil {
		return nil, q.lookupError(err)
	}
	return list, nil
}

// readTokensOfBoth joins the primary's global tokens with the tokens that only this datacenter has. seen has the index
// of each datacenter that has responded. The index of the whole is their sum, which grows with each change.
func (q *request) readTokensOfBoth(r *wire.Replication, query *catalog.TokensQuery) (
	list []*catalog.Token, seen map[string]uint64, _ error) {
	resp := q.call.Query(query)
	if err := call.ErrorOf(resp); err != nil {
		return nil, nil, err
	}
	q.call.NoteRead(resp)
	here, one := resp.Answer.Value.([]*catalog.Token), query.Accessor != ""
	seen = map[string]uint64{q.call.Datacenter(): q.call.Meta.Index}
	if one && len(here) == 1 && here[0].Local {
		return here, seen, nil
	}
	var there []*catalog.Token
	resp = q.queryIn(r.Source, query)
	failure := failedIn(r.Source, call.ErrorOf(resp))
	switch {
	case failure == nil:
		there, seen[r.Source] = resp.Answer.Value.([]*catalog.Token), max(1, resp.Answer.Index)
		q.call.NoteFreshness(resp)
		q.call.Meta.SetIndex(q.call.Meta.Index + seen[r.Source])
	case resp.Code == wire.Denied: // a local token counts only here
		q.call.Meta.NoteFiltered(!one)
	case !q.allowsStale() && !one:
		return nil, nil, serverError("only a stale read lists the local tokens without the global ones: " + failure.Error())
	case !q.allowsStale():
		return nil, nil, failure
	case !one:
		q.addHeader(IncompleteHeader, "global tokens are missing: "+failure.Error())
	}
	cached, err := q.cachedTokens(r, query.Accessor)
	if err != nil {
		return nil, nil, err
	}
	if list = joinTokens(here, there, cached); one && len(list) == 0 {
		return list, seen, failure
	}
	return list, seen, nil
}

// cachedTokens returns the accessors of the global tokens that expire here, as each cached record does. The others are
// left from replication or a restore. What a lost primary has issued exists only here, so it does not count as cached.
func (q *request) cachedTokens(r *wire.Replication, accessor string) (map[string]bool, error) {
	cached := map[string]bool{}
	if r.Lost != "" {
		return cached, nil
	}
	resp := q.call.Query(&catalog.TokensQuery{Accessor: accessor, Expiring: true})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	for _, t := range resp.Answer.Value.([]*catalog.Token) {
		cached[t.AccessorID] = !t.Local
	}
	return cached, nil
}

// joinTokens prefers the primary's record of a global token, but each datacenter has its own LastUsedTime, and may have
// given permissions to its anonymous token.
func joinTokens(here, there []*catalog.Token, cached map[string]bool) []*catalog.Token {
	all := map[string]*catalog.Token{}
	for _, t := range there {
		if global := *t; !t.Local { // other requests share the answer
			global.LastUsedTime, all[t.AccessorID] = time.Time{}, &global
		}
	}
	for _, t := range here {
		original := all[t.AccessorID]
		own := original == nil || t.Local || t.AccessorID == catalog.AnonymousID && !t.Empty()
		if own && !cached[t.AccessorID] {
			all[t.AccessorID] = t
		} else if original != nil {
			original.LastUsedTime = t.LastUsedTime
		}
	}
	list := slices.AppendSeq([]*catalog.Token{}, maps.Values(all))
	slices.SortFunc(list, func(a, b *catalog.Token) int { return strings.Compare(a.AccessorID, b.AccessorID) })
	return list
}

// tokenToChange reads a token in the datacenter in which it is written; nil: there is none.
func (q *request) tokenToChange(accessor string) (*catalog.Token, error) {
	query := &catalog.TokensQuery{Accessor: accessor}
	t, err := recordToChange[catalog.Token](q, query)
	if err != nil || t != nil && t.Local {
		return t, err
	}
	status, err := q.replication(0)
	if err != nil || status.Replication == nil {
		return t, err
	}
	primary := status.Replication.Source
	if t, err = recordIn[catalog.Token](q, primary, &wire.Read{Query: query}); t != nil && t.Local {
		return nil, nil
	}
	return t, failedIn(primary, err)
}
