package httpapi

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
func (s *Server) blocksSome(kind, prefix string) bool {
	path := subjectPaths[kind] + prefix
	return s.switchedOff(path) || kind == "entry" && s.switchedOff(intentionsPath) ||
		slices.ContainsFunc(s.cfg.Blocked, func(blocked string) bool { return strings.HasPrefix(blocked, path) })
}

// blocksSubject tells whether the endpoint of a subject is blocked. One without a name and an ID may be any of its kind.
func (s *Server) blocksSubject(kind, name, id string) bool {
	switch path, known := subjectPaths[kind]; {
	case !known:
		return false
	case name == "" && id == "":
		return s.blocksSome(kind, "")
	case kind == "entry" && strings.HasPrefix(name, "service-intentions/") && s.switchedOff(intentionsPath):
		return true
	case id != "" && kind != "auth-method":
		return s.switchedOff(path + id)
	default:
		return s.switchedOff(path + name)
	}
}

// blocksKeys tells whether a scope may contain a blocked key.
func (s *Server) blocksKeys(scope catalog.KeyScope) bool {
	if scope.Prefix {
		return s.blocksSome("key", scope.Key)
	}
	return s.blocksSubject("key", scope.Key, "")
}

// refuseBlockedUndo returns an error unless an undo is known to leave blocked subjects alone. Only the servers know what
// an index has changed, so it asks them for a dry run.
func (q *request) refuseBlockedUndo(index uint64) error {
	if !q.s.blocksSome("entry", "") && !q.s.blocksSome("policy", "") && !q.s.blocksSome("role", "") {
		return nil
	}
	key, trail := q.key, q.trail
	q.key, q.trail = nil, nil // both are about the client's own command
	plan, err := q.sendUndo(undo{Index: index, DryRun: true})
	var first *catalog.Result
	if q.key = key; err != nil { // a repeated request conflicts with its own first attempt
		first, _ = q.firstResult()
	}
	switch q.trail = trail; {
	case first != nil:
		return nil
	case err == nil && q.s.blocksSubject(plan.Kind, plan.Name, plan.ID):
		return errSwitchedOff
	}
	return err
}

// withoutBlockedValues returns records without the values of blocked subjects. Readers share records, so it copies them.
func (s *Server) withoutBlockedValues(records []*catalog.HistoryRecord) []*catalog.HistoryRecord {
	if len(s.cfg.Blocked) == 0 {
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
		if s.blocksSubject(r.Kind, r.Name, r.ID) {
			hide(&r.OldValue, &r.NewValue)
		}
		r.Keys = slices.Clone(r.Keys)
		for j := range r.Keys {
			if k := &r.Keys[j]; s.blocksSubject("key", k.Name, "") {
				hide(&k.OldValue, &k.NewValue)
			}
		}
		records[i] = &r
	}
	return records
}
