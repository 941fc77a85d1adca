package catalog

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/catalog/level"
	"concord/internal/field"
)

// Replay finds out what a client may still see of the result of a write that it repeats: *Replayed. Only the leader
// asks that, and itself alone. So a Replay is in no message.
type Replay struct {
	Client  *Client // nil: it needs no permission
	Time    time.Time
	Command Command // nil: the client asks only for the result
	Result  *Result
}

// Replayed is the answer to a Replay.
type Replayed struct {
	Result *Result
	// Permitted tells that the client's token could still make the write. Otherwise the result has only the outcome.
	Permitted bool
}

func (*Replay) Fields(*field.Coder)               {}
func (*Replay) topics() []Topic                   { return nil }
func (*Replay) effort() Effort                    { return Light }
func (*Replay) redact(s *redactor, value any) any { return s.demand(value, acl.ACL, acl.Write, "") }

func (q *Replay) run(r *reader) Answer {
	shown, by := *q.Result, viewer{}
	if q.Client != nil {
		by.rights = r.rights(*q.Client)
	}
	permitted := q.Client == nil || by.rights.Valid(q.Time) == nil && q.permitted(r, by.rights)
	if shown.Txn != nil {
		txn := *shown.Txn
		switch shown.Txn = &txn; {
		case !permitted:
			txn.Results = txn.Results[:0:0]
		case by.rights != nil:
			txn.Results = visible(txn.Results, (&redactor{Rights: by.rights}).result)
		}
		txn.Results = r.withoutPurged(txn.Results, shown.Index)
	}
	if shown.Record != nil && !permitted {
		shown.Record = &Answer{Index: shown.Record.Index, Value: blank(shown.Record.Value)}
	}
	return Answer{Value: &Replayed{&shown, permitted}}
}

func (q *Replay) permitted(r *reader, rights *Rights) bool {
	if _, bootstrap := q.Command.(*BootstrapACL); !bootstrap && isACLRecord(q.Result.Record) &&
		!rights.Allows(acl.ACL, acl.Write, "") {
		return false
	}
	if q.Command == nil {
		return true
	}
	a := &applier{reader: *r, format: level.Newest}
	refused := (&Guarded{Client: *q.Client, Time: q.Time, Command: q.Command}).refuse(a)
	r.fail(a.err)
	return refused == nil || !refused.IsDenial()
}

func isACLRecord(written *Answer) bool {
	if written == nil {
		return false
	}
	switch written.Value.(type) {
	case []*Token, []*Policy, []*Role, []*AuthMethod, []*BindingRule:
		return true
	}
	return false
}

// blank returns a Result.Record without its content. Agents rely on its type, and on the one element of a list of
// records.
func blank(record any) any {
	if done, ok := record.(*Reverted); ok {
		counts := *done
		counts.Keys, counts.Excluded = []RevertedKey{}, nil
		return &counts
	}
	if done, ok := record.(*Undone); ok {
		return &Undone{Kind: done.Kind, Op: done.Op, Error: done.Error}
	}
	t := reflect.TypeOf(record)
	switch {
	case t.Kind() != reflect.Slice: // it only counts
		return record
	case t.Elem().Kind() != reflect.Pointer:
		return reflect.MakeSlice(t, 0, 0).Interface()
	}
	return reflect.Append(reflect.Zero(t), reflect.New(t.Elem().Elem())).Interface()
}

// withoutPurged removes what may have been purged since from the results of a transaction at an index. A key loses only
// its value, and not even that if it still has it.
func (r *reader) withoutPurged(results []TxnResult, index uint64) []TxnResult {
	if len(results) == 0 {
		return results
	}
	purged := r.purgedSince(index)
	return slices.DeleteFunc(r.withoutPurgedValues(results, purged), func(t TxnResult) bool {
		return t.Node != nil && purged(kindNode, t.Node.Node) || t.Service != nil && purged(kindService, t.Service.Service) ||
			t.Check != nil && purged(kindCheck, t.Check.CheckID)
	})
}

func (r *reader) withoutPurgedValues(results []TxnResult, purged func(historyKind, string) bool) []TxnResult {
	results = slices.Clone(results)
	for i, t := range results {
		if t.KV == nil || len(t.KV.Value) == 0 || !purged(kindKey, t.KV.Key) {
			continue
		}
		if now, _ := r.entry(t.KV.Key); !bytes.Equal(now.Value, t.KV.Value) {
			results[i] = withoutValue(*t.KV)[0]
		}
	}
	return results
}

// purgedSince returns a function that tells whether the old values of a subject may have been purged after an index.
// The record of a purge does not say whether its name was a prefix, so it counts as one.
func (r *reader) purgedSince(index uint64) func(kind historyKind, name string) bool {
	h, config := r.history(), lookup(r, indexKey(Topic{Kind: TopicHistoryConfig}), decodeIndex)
	configured := config.index > index
	if h == nil || h.begin.Index > index || h.expired[queueOthers].Index > index {
		unknown := h != nil || configured // the records that would tell are gone
		return func(historyKind, string) bool { return unknown }
	}
	prefixes := map[string][]string{}
	if configured {
		prefixes[HistoryKinds[kindKey]] = slices.Clone(h.ExcludePrefixes)
		for _, g := range h.gaps {
			if g.excluded && g.until.Index > index {
				prefixes[HistoryKinds[kindKey]] = append(prefixes[HistoryKinds[kindKey]], g.prefix)
			}
		}
	}
	r.scanRows(queueOthers, index+1, lastIndex, func(row *historyRow) bool {
		if row.op == opPurge {
			kind, name, _ := strings.Cut(row.text(textName), " ")
			prefixes[kind] = append(prefixes[kind], name)
		}
		return true
	})
	return func(kind historyKind, name string) bool { return hasAnyPrefix(name, prefixes[HistoryKinds[kind]]) }
}
