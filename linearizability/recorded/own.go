package recorded

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"concord/internal/text/typo"
	lin "concord/linearizability"
)

// shape names the fields of an operation: those that it always needs, those of its answer, and optional ones.
type shape struct{ model, needs, answer, may string }

var shapes = map[string]shape{
	"get":     {"key", "key", "value", ""},
	"watch":   {"key", "key", "value", ""},
	"put":     {"key", "key value", "", ""},
	"cas":     {"key", "key expect value", "ok", ""},
	"delete":  {"key", "key", "", ""},
	"add":     {"counter", "key value", "", "sum"},
	"count":   {"counter", "key", "value", ""},
	"acquire": {"lock", "key session", "ok", "token"},
	"release": {"lock", "key session", "ok", ""},
	"renew":   {"lock", "session", "ok", ""},
	"end":     {"lock", "session", "", ""},
	"fault":   {"fault", "value", "", ""},
}

const (
	commonFields = "op client call return outcome node"
	null         = "null"
	maxValue     = 8 << 20 // bytes of an array or object, which takes 30 times as much while it is decoded
)

var outcomes = map[string]lin.Outcome{"done": lin.Done, "failed": lin.Failed, "unknown": lin.Unknown}

// entry is an operation in Concord's own format.
type entry struct {
	record
	op, key, session, node string
	value, expect          string
	number                 counter // the value, for a counter
	sum                    *counter
	client                 int
	ok                     bool
	token                  uint64
	call, ret              int64
	outcome                lin.Outcome
}

func readOwn(in *input) (*Recording, error) {
	r := &Recording{Format: "Concord's JSON"}
	var entries []*entry
	first := int64(math.MaxInt64)
	err := records(in, func(rec record) error {
		e, err := r.readEntry(rec)
		if err == nil {
			e.text, entries, first = nil, append(entries, e), min(first, e.call)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(entries, func(a, b *entry) int { return cmp.Compare(a.ret, b.ret) })
	o := ownReader{Recording: r, first: first, groups: groupLocks(entries),
		uses: map[string]*entry{}, answers: map[watcher]int{}}
	for i, e := range entries {
		if err := cmp.Or(o.read(e), context.Cause(in.ctx)); err != nil {
			return nil, err
		}
		entries[i] = nil
	}
	o.times.report(r)
	return r, nil
}

func (r *Recording) readEntry(rec record) (*entry, error) {
	rec.text = keepSurrogates(rec.text)
	fields, err := rec.fields()
	if err != nil {
		return nil, err
	}
	e, outcome := &entry{record: rec}, "done"
	places := map[string]any{"op": &e.op, "key": &e.key, "session": &e.session, "node": &e.node,
		"outcome": &outcome, "client": &e.client, "call": &e.call, "return": &e.ret, "token": &e.token,
		"sum": &e.sum, "ok": &e.ok, "value": nil, "expect": nil}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		raw := fields[name]
		into, known := places[name]
		switch {
		case !known:
			return nil, rec.wrong(name, "there is no such field%s", meant(name, commonFields+" "+ownFields))
		case len(raw) > maxValue && (raw[0] == '[' || raw[0] == '{'):
			return nil, rec.wrong(name, "has more than %d MiB: record a hash of it", maxValue>>20)
		case into == nil:
		case string(raw) == null:
			delete(fields, name)
		case json.Unmarshal([]byte(number(string(raw))), into) != nil:
			return nil, rec.wrong(name, "must be %s, not %s", typeOf(into), brief(string(raw)))
		}
	}
	e.value, e.expect = canonical(fields["value"]), canonical(fields["expect"])
	if e.outcome = outcomes[outcome]; e.outcome == 0 {
		return nil, rec.wrong("outcome", "must be done, failed or unknown, not %q", brief(outcome))
	}
	r.noteEntry(e, fields)
	return e, e.validate(fields)
}

// noteEntry notes what an entry may say, although the reader has no use for it.
func (r *Recording) noteEntry(e *entry, fields map[string]json.RawMessage) {
	if e.op == "fault" && fields["client"] != nil {
		r.dropped("client of a fault", source(e.line))
	}
	if e.op == "fault" && e.outcome != lin.Done {
		r.dropped("outcome of a fault", source(e.line))
	} else if e.outcome == lin.Unknown && fields["return"] != nil {
		r.remark(unknownReturn, source(e.line))
	}
	if repeatsName(fields["value"], false) || repeatsName(fields["expect"], false) {
		r.remark(repeatedName, source(e.line))
	}
}

const ownFields = "key session value expect ok token sum"

func meant(word, among string) string {
	if nearest := typo.Nearest(word, strings.Fields(among)); nearest != "" {
		return fmt.Sprintf(": did you mean %q?", nearest)
	}
	return "; there are " + strings.Join(strings.Fields(among), ", ")
}

func typeOf(into any) string {
	switch into.(type) {
	case *string:
		return "a string"
	case *bool:
		return "true or false"
	case *uint64:
		return "a positive whole number"
	}
	return "a whole number"
}

func (e *entry) validate(fields map[string]json.RawMessage) error {
	s, known := shapes[e.op]
	if fields["op"] == nil {
		return e.wrong("op", "is missing")
	} else if !known {
		ops := strings.Join(slices.Sorted(maps.Keys(shapes)), ", ") // all of them: the word nearest to "read" is "end"
		return e.wrong("op", "there is no operation %q; there are %s", brief(e.op), ops)
	}
	needs := "call " + s.needs
	if s.model != "fault" {
		needs += " client"
	}
	if e.outcome == lin.Done {
		needs += " return " + s.answer
	}
	for _, name := range strings.Fields(needs) {
		if fields[name] == nil {
			return e.wrong(name, "is missing, and a %s with the outcome %s needs it", e.op, e.outcome)
		}
	}
	allowed := strings.Fields(needs)
	if e.outcome == lin.Done {
		allowed = append(allowed, s.may)
	}
	for _, name := range strings.Fields(ownFields) {
		if fields[name] != nil && string(fields[name]) != null && !slices.Contains(allowed, name) {
			return e.wrong(name, "means nothing in a %s with the outcome %s", e.op, e.outcome)
		}
	}
	if fields["return"] == nil {
		e.ret = e.call
	}
	counts := s.model == "counter" && slices.Contains(allowed, "value")
	switch {
	case e.ret < e.call:
		return e.wrong("return", "%d is before the call at %d", e.ret, e.call)
	case counts && (e.value == null || json.Unmarshal([]byte(e.value), &e.number) != nil):
		return e.wrong("value", "must be a whole number of 64 bits, not %s", brief(e.value))
	case s.model == "lock" && e.session == "":
		return e.wrong("session", "is empty")
	case fields["token"] != nil && (e.token == 0 || !e.ok):
		return e.wrong("token", "must be positive, and only an acquire that got the lock has one")
	}
	return nil
}

type watcher struct {
	client int
	key    string
}

// ownReader gives entries to their objects, in the order in which they ended.
type ownReader struct {
	*Recording
	first   int64
	groups  map[string]string // the object of each session
	uses    map[string]*entry // the first use of each key
	answers map[watcher]int
	times   clientTimes
}

func (o *ownReader) read(e *entry) error {
	if _, err := nanoseconds(e.ret - o.first); err != nil {
		return e.wrong("return", "is more than 36 years after the first call: all times must be from one clock")
	}
	op := lin.Op{Client: e.client, Kind: lin.Put, Key: e.key, Node: e.node, Outcome: e.outcome, Source: source(e.line),
		Call: time.Duration(e.call - o.first), Return: time.Duration(e.ret - o.first)}
	model := shapes[e.op].model
	if model == "fault" {
		text := strings.Trim(e.value, `"`)
		o.Spans = append(o.Spans, lin.Span{Lane: cmp.Or(e.node, "faults"), Kind: text, Text: text,
			Start: op.Call, End: op.Return})
		return nil
	}
	if e.op != "renew" && e.op != "end" {
		use := cmp.Or(o.uses[e.key], e)
		if o.uses[e.key] = use; shapes[use.op].model != model {
			return e.wrong("op", "%s does not go with the %s of the same key in line %d", e.op, use.op, use.line)
		}
	}
	refused := e.outcome == lin.Done && shapes[e.op].answer == "ok" && !e.ok
	if refused || slices.Contains([]string{"get", "watch", "count", "renew"}, e.op) {
		op.Kind = lin.Get
	}
	op.Action = o.action(e, refused)
	o.times.add(&op)
	switch model {
	case "key":
		o.add("key "+e.key, register{value: null}, op)
	case "counter":
		o.add("counter "+e.key, counter(0), op)
	default:
		op.Key = ""
		o.add(o.groups[e.session], locks{}, op)
	}
	return nil
}

func (o *ownReader) action(e *entry, refused bool) lin.Action {
	l := locking{e.key, e.session, refused}
	switch e.op {
	case "get":
		return read{e.op, e.value}
	case "watch":
		w := watcher{e.client, e.key}
		a := notice{e.value, e.client, o.answers[w]}
		if e.outcome == lin.Done {
			o.answers[w]++
		}
		return a
	case "put", "delete":
		return write{e.op, e.value}
	case "cas":
		return swap{e.expect, e.value, refused}
	case "add":
		return count{name: e.op, adds: true, delta: e.number, shows: e.sum != nil, sum: *cmp.Or(e.sum, new(counter))}
	case "count":
		return count{name: e.op, shows: true, sum: e.number}
	case "acquire":
		return acquire{l, e.token, true}
	case "release":
		return release{l}
	case "renew":
		return renew{l}
	}
	return end{l}
}

// groupLocks names the object of each session. The end of a session frees all its locks at once, so the locks of one
// session are one object.
func groupLocks(entries []*entry) map[string]string {
	parent := map[string]string{}
	root := func(name string) string {
		top := name
		for parent[top] != "" {
			top = parent[top]
		}
		if top != name {
			parent[name] = top
		}
		return top
	}
	for _, e := range entries {
		if e.op == "acquire" || e.op == "release" {
			if a, b := root("session "+e.session), root("lock "+e.key); a != b {
				parent[max(a, b)] = min(a, b)
			}
		}
	}
	several := map[string]bool{}
	for name := range parent {
		if strings.HasPrefix(name, "lock ") {
			several[root(name)] = true
		}
	}
	groups := map[string]string{}
	for _, e := range entries {
		name := root("session " + e.session)
		if several[name] {
			name += " and the other locks of its sessions"
		}
		groups[e.session] = name
	}
	return groups
}
