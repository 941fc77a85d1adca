package endpoint

import (
	"slices"
	"strings"

	"concord/catalog"
)

// The history reads and writes the subjects of other endpoints. It must not be a way around Config.Blocked.

// subjectPaths are the paths below which the subjects of records have their own endpoints, by kind.
var subjectPaths = map[string]string{"key": "/v1/kv/", "entry": "/v1/config/", "policy": "/v1/acl/policy/",
	"role": "/v1/acl/role/", "token": "/v1/acl/token/", "auth-method": "/v1/acl/auth-method/",
	"binding-rule": "/v1/acl/binding-rule/"}

// intentionsPath is a second endpoint of the config entries that hold intentions.
const intentionsPath = "/v1/connect/intentions/exact"

// blocksSome tells whether the endpoint of any subject is blocked whose name begins with a prefix.
func (a *API) blocksSome(kind, prefix string) bool {
	path := subjectPaths[kind] + prefix
	return a.Blocks(path) || kind == "entry" && a.Blocks(intentionsPath) ||
		slices.ContainsFunc(a.cfg.Blocked, func(blocked string) bool { return strings.HasPrefix(blocked, path) })
}

// blocksSubject tells whether the endpoint of a subject is blocked. One without a name and an ID may be any of its
// kind.
func (a *API) blocksSubject(kind, name, id string) bool {
	switch path, known := subjectPaths[kind]; {
	case !known:
		return false
	case name == "" && id == "":
		return a.blocksSome(kind, "")
	case kind == "entry" && strings.HasPrefix(name, "service-intentions/") && a.Blocks(intentionsPath):
		return true
	case id != "" && kind != "auth-method":
		return a.Blocks(path + id)
	default:
		return a.Blocks(path + name)
	}
}

// blocksKeys tells whether a scope may contain a blocked key.
func (a *API) blocksKeys(scope catalog.KeyScope) bool {
	if scope.Prefix {
		return a.blocksSome("key", scope.Key)
	}
	return a.blocksSubject("key", scope.Key, "")
}

// refuseBlockedUndo returns an error unless an undo is known to leave blocked subjects alone. Only the servers know
// what an index has changed, so it asks them for a dry run.
func (q *request) refuseBlockedUndo(index uint64) error {
	if !q.api.blocksSome("entry", "") && !q.api.blocksSome("policy", "") && !q.api.blocksSome("role", "") {
		return nil
	}
	// The idempotency key and the audit record are about the client's own command.
	defer q.call.Observe(q.call.Observe(nil))
	restoreKey := q.call.IgnoreKey()
	plan, err := q.sendUndo(undo{Index: index, DryRun: true})
	var first *catalog.Result
	if restoreKey(); err != nil { // a repeated request conflicts with its own first attempt
		first, _ = q.call.FirstResult()
	}
	switch {
	case first != nil:
		return nil
	case err == nil && q.api.blocksSubject(plan.Kind, plan.Name, plan.ID):
		return ErrBlocked
	}
	return err
}

// withoutBlockedValues returns records without the values of blocked subjects. Readers share records, so it copies
// them.
func (a *API) withoutBlockedValues(records []*catalog.HistoryRecord) []*catalog.HistoryRecord {
	if len(a.cfg.Blocked) == 0 {
		return records
	}
	hide := func(before *catalog.OldValue, after *catalog.NewValue) {
		if before.Old != nil {
			*before = catalog.OldValue{Omitted: "secret"}
		}
		if after.New != nil {
			*after = catalog.NewValue{NewOmitted: "secret"}
		}
	}
	records = slices.Clone(records)
	for i, shared := range records {
		r := *shared
		if a.blocksSubject(r.Kind, r.Name, r.ID) {
			hide(&r.OldValue, &r.NewValue)
		}
		r.Keys = slices.Clone(r.Keys)
		for j := range r.Keys {
			if k := &r.Keys[j]; a.blocksSubject("key", k.Name, "") {
				hide(&k.OldValue, &k.NewValue)
			}
		}
		records[i] = &r
	}
	return records
}
