package recorded

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	lin "concord/linearizability"
)

// etcdReader collects the operations of all clients of one of etcd's robustness tests. Revisions count over all keys,
// so the whole store is one object.
type etcdReader struct {
	Recording
	ops []lin.Op
	hints
	age     etcdAge
	times   clientTimes
	granted map[int64]bool          // leases
	sure    map[int64]time.Duration // when a grant was acknowledged
	revoked map[int64]time.Duration // when a client first asked to revoke it
}

func newEtcdReader() *etcdReader {
	return &etcdReader{granted: map[int64]bool{}, sure: map[int64]time.Duration{}, revoked: map[int64]time.Duration{}}
}

// uncalled is the call of an operation that looks into the past. finish gives it a time.
const uncalled = -1

// untimed is the return of a watch's response that has no time. finish puts it at the end.
const untimed = -1

// partOfEtcdFolder refuses the file of one client among several, which lacks the writes of the others.
func partOfEtcdFolder(path string) error {
	path, _ = filepath.Abs(path)
	client := filepath.Dir(path)
	if name := filepath.Base(path); name != "operations.json" && name != "watch.json" ||
		!strings.HasPrefix(filepath.Base(client), "client-") {
		return nil
	}
	return fmt.Errorf("%s has one client only: check the folder %s, which has all", path, filepath.Dir(client))
}

func readEtcdFolder(ctx context.Context, dir string) (*Recording, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	e := newEtcdReader()
	for _, entry := range entries {
		client, err := strconv.Atoi(strings.TrimPrefix(entry.Name(), "client-"))
		if err != nil || !strings.HasPrefix(entry.Name(), "client-") {
			e.remark("Only the files of clients are read, not the logs of servers or others", entry.Name())
			continue
		}
		files, err := os.ReadDir(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			file, name := f.Name(), filepath.Join(entry.Name(), f.Name())
			if file != "operations.json" && file != "watch.json" {
				e.remark("Only operations.json and watch.json of a client are read", name)
				continue
			}
			err := readFile(ctx, filepath.Join(dir, name), func(in *input) error {
				if file == "watch.json" {
					return e.readWatches(name+", ", client, in)
				}
				return e.readOperations(name+", ", in)
			})
			if err != nil {
				return nil, err
			}
		}
	}
	if len(e.ops) == 0 {
		return nil, fmt.Errorf("%s has neither Jepsen's history.edn nor etcd's client-N/operations.json: "+
			"name a file, or the folder of one run", dir)
	}
	return e.finish()
}

func (e *etcdReader) readOperations(file string, in *input) error {
	return records(in, func(rec record) error {
		o := &etcdOperation{}
		if err := rec.decode(o); err != nil {
			return err
		}
		if err := o.validate(rec); err != nil {
			return err
		}
		notes := etcdNotes{&e.Recording, file + source(rec.line)}
		notes.names(rec)
		notes.operation(o)
		o.Metadata = nil
		e.operation(o, notes.source)
		return nil
	})
}

// answer is the response if it is whole, and nil if the outcome is unknown.
func (o *etcdOperation) answer() *etcdResponse {
	r := o.Output
	if r.Error != "" || r.Persisted || r.PartialResponse || r.ClientError != "" && o.Input.Type != "compact" {
		return nil
	}
	return r
}

// persisted tells whether a request without a response is known to have been applied before it returned.
func (o *etcdOperation) persisted() bool {
	return o.Output.Persisted && o.Output.Error == "" && o.Input.Type == "txn" && o.Return != nil &&
		*o.Return >= *o.Call && *o.Return <= maxTime
}

func (o *etcdOperation) validate(rec record) error {
	in := &o.Input
	given, known := map[string]bool{"range": in.Range != nil, "txn": in.Txn != nil, "leaseGrant": in.LeaseGrant != nil,
		"leaseRevoke": in.LeaseRevoke != nil, "compact": in.Compact != nil, "defragment": true}[in.Type]
	switch {
	case !known:
		return rec.wrong("Input.Type", "%q cannot be judged", brief(in.Type))
	case !given:
		return rec.wrong("Input", "lacks the request of its type %s", in.Type)
	case o.Output == nil:
		return rec.wrong("Output", "is missing")
	case o.Call == nil || *o.Call < 0 || *o.Call > maxTime:
		return rec.wrong("Call", "must be the nanoseconds since the test began")
	}
	if in.Type == "txn" {
		for _, s := range slices.Concat(in.Txn.OperationsOnSuccess, in.Txn.OperationsOnFailure) {
			if s.Type != etcdGet && s.Type != etcdPut && s.Type != etcdDelete || s.Range.Revision != 0 {
				return rec.wrong("Input.Txn", "its operation %q cannot be judged", brief(s.Type))
			}
		}
	}
	switch r := o.answer(); {
	case r == nil:
	case o.Return == nil || *o.Return < *o.Call || *o.Return > maxTime:
		return rec.wrong("Return", "must be the nanoseconds since the test began, and not before the call")
	case in.Type == "range" && r.Range == nil || in.Type == "txn" && r.Txn == nil:
		return rec.wrong("Output", "has neither an error nor the response to a %s", in.Type)
	case (in.Type == "range" || in.Type == "txn") && r.Revision < 1:
		return rec.wrong("Output.Revision", "must be positive")
	}
	return nil
}

func (e *etcdReader) operation(o *etcdOperation, source string) {
	in, r := &o.Input, o.answer()
	a := &etcdAction{name: in.Type, hints: &e.hints}
	op := lin.Op{Client: o.ClientID, Kind: lin.Put, Call: time.Duration(*o.Call), Outcome: lin.Unknown, Action: a,
		Node: o.Output.Member, Source: source}
	e.age.byEtcd = e.age.byEtcd || in.Defragment != nil
	switch {
	case r != nil:
		op.Outcome, op.Return, a.revision = lin.Done, time.Duration(*o.Return), max(0, r.Revision)
	case o.persisted():
		op.Outcome, op.Return, a.revision = lin.Done, time.Duration(*o.Return), max(0, o.Output.PersistedRevision)
		a.floats = true
	case o.Output.Error == "":
		e.remark("Responses that are not whole count as unknown outcomes", source)
	}
	switch in.Type {
	case "range":
		op.Kind = lin.Get
		e.ranged(op, in.Range, r)
	case "txn":
		if !o.writes() {
			op.Kind = lin.Get
		}
		e.transaction(a, o)
	case "leaseGrant":
		e.granted[in.LeaseGrant.LeaseID], a.floats = true, true
		if r != nil {
			e.sure[in.LeaseGrant.LeaseID] = op.Return
		}
		a.do, a.text = func(s *store) bool { return s.grant(in.LeaseGrant.LeaseID) }, called(a.name, in.LeaseGrant.LeaseID)
	case "leaseRevoke":
		if at, ok := e.revoked[in.LeaseRevoke.LeaseID]; !ok || op.Call < at {
			e.revoked[in.LeaseRevoke.LeaseID] = op.Call
		}
		a.floats = true
		a.do, a.text = func(s *store) bool { return s.revoke(in.LeaseRevoke.LeaseID) }, called(a.name, in.LeaseRevoke.LeaseID)
	case "compact":
		a.do = func(s *store) bool { return s.compact(in.Compact.Revision, o.Output.ClientError) }
		a.text = func() string {
			return strings.TrimSpace(called(a.name, in.Compact.Revision)() + " " + o.Output.ClientError)
		}
		a.revision = 0
	case "defragment":
		e.remark("Defragmentations change no data and are not judged", source)
		return
	}
	op.Index = uint64(a.revision)
	e.times.add(&op)
	e.ops = append(e.ops, op)
}

func (e *etcdReader) transaction(a *etcdAction, o *etcdOperation) {
	t, r := o.Input.Txn, o.answer()
	a.do, a.text = func(s *store) bool { return s.transact(t, r) }, o.describeTxn
	for _, s := range slices.Concat(t.OperationsOnSuccess, t.OperationsOnFailure) {
		if s.Type == etcdPut && s.Put.LeaseID != 0 {
			a.leases = append(a.leases, s.Put.LeaseID)
		}
	}
	for i := 0; r != nil && i < len(r.Txn.Results); i++ {
		for _, kv := range r.Txn.Results[i].KVs {
			e.age.see(&kv)
		}
	}
}

func called(name string, argument int64) func() string {
	return func() string { return fmt.Sprintf("%s(%d)", name, argument) }
}

// writes tells whether a transaction made a revision, or may have made one.
func (o *etcdOperation) writes() bool {
	t, r := o.Input.Txn, o.answer()
	steps := t.OperationsOnSuccess
	if r == nil {
		steps = slices.Concat(steps, t.OperationsOnFailure)
	} else if r.Txn.Failure {
		steps = t.OperationsOnFailure
	}
	for i, s := range steps {
		if s.Type == etcdPut || s.Type == etcdDelete && (r == nil || i < len(r.Txn.Results) && r.Txn.Results[i].Deleted > 0) {
			return true
		}
	}
	return false
}

func (o *etcdOperation) describeTxn() string {
	text, r := brief(o.Input.Txn.String()), o.answer()
	if r == nil {
		return text
	}
	text += refusal(r.Txn.Failure)
	for _, result := range r.Txn.Results {
		if len(result.KVs) > 0 {
			text += " " + result.String()
		}
	}
	return text
}

// ranged fills in the action of a range. One that asks for an old revision is two operations: its header shows the
// present revision, and its keys show the old one.
func (e *etcdReader) ranged(op lin.Op, asked *etcdRange, r *etcdResponse) {
	a := op.Action.(*etcdAction)
	if r == nil {
		a.text = asked.String
		return
	}
	for _, kv := range r.Range.KVs {
		if e.age.see(&kv); !asked.KeysOnly {
			e.show(kv.ModRevision, kv.Key, kv.Value.String())
		}
	}
	a.do = func(s *store) bool { return s.shows(asked, r.Range) }
	a.text = func() string { return fmt.Sprintf("%s = %s", asked, r.Range) }
	if asked.Revision <= 0 || asked.Revision == r.Revision {
		return
	}
	old := *a
	old.name, old.revision = "keys of an old range", asked.Revision
	a.do = func(s *store) bool { return s.compacted <= asked.Revision && asked.Revision <= s.revision }
	a.floats = true
	a.text = func() string { return fmt.Sprintf("%s of revision %d, answered", asked, asked.Revision) }
	op.Action, op.Index, op.Call = &old, uint64(old.revision), uncalled
	e.ops = append(e.ops, op)
}

func (e *etcdReader) readWatches(file string, client int, in *input) error {
	return records(in, func(rec record) error {
		w := &etcdWatch{}
		if err := rec.decode(w); err != nil {
			return err
		}
		notes := etcdNotes{&e.Recording, file + source(rec.line)}
		notes.names(rec)
		notes.watch(w)
		return e.watch(w, rec, lin.Op{Client: client, Source: notes.source})
	})
}

// watch makes an operation of what a watch got at each revision. Its events must be just the changes since
// the one before.
func (e *etcdReader) watch(w *etcdWatch, rec record, op lin.Op) (err error) {
	op.Kind, op.Outcome, op.Call = lin.Get, lin.Done, uncalled
	if !w.fillIsCreate() {
		e.remark("Watches from before February 2024 do not tell whether an event created its key", op.Source)
	}
	var told int64
	got := func(revision int64, events []etcdEvent) {
		known, before := max(told, w.Request.Revision-1), told
		if told == 0 && w.Request.Revision <= 0 { // it began at some time before its first answer
			known = revision - int64(min(1, len(events)))
		}
		for _, event := range events {
			if event.PrevValue != nil {
				e.age.see(event.PrevValue)
			}
			e.show(revision, event.Key, map[string]string{etcdPut: event.Value.String()}[event.Type])
		}
		op.Index, told = uint64(revision), max(told, revision)
		op.Action = &etcdAction{name: "watch", revision: revision,
			do:   func(s *store) bool { return revision >= before && s.notifies(&w.Request, known, events) },
			text: func() string { return describeEvents(&w.Request, known, events) }}
		e.ops = append(e.ops, op)
	}
	for _, r := range w.Responses {
		if op.Return, err = nanoseconds(r.Time); err != nil {
			return rec.wrong("Responses.Time", "must be the nanoseconds since the test began")
		} else if r.Time == 0 && (len(r.Events) > 0 || r.IsProgressNotify) {
			op.Return = untimed
			e.remark("Responses of watches without a Time may have come at any time", op.Source)
		}
		for events := r.Events; len(events) > 0; {
			revision, n := events[0].Revision, 1
			if revision < 1 {
				return rec.wrong("Responses.Events.Revision", "must be positive")
			}
			for n < len(events) && events[n].Revision == revision {
				n++
			}
			got(revision, events[:n])
			events = events[n:]
		}
		if r.IsProgressNotify && (r.Revision > 0 || told > 0) {
			got(max(1, r.Revision), nil) // without a revision it goes back to the empty etcd
		} else if len(r.Events) == 0 {
			e.remark("Responses of watches without events or progress, such as errors, are not judged", op.Source)
		}
	}
	return nil
}

func describeEvents(filter *etcdFilter, known int64, events []etcdEvent) string {
	parts := []string{}
	for _, e := range events {
		if e.Type == etcdDelete {
			parts = append(parts, e.Key+" deleted")
		} else {
			parts = append(parts, fmt.Sprintf("%s=%s", e.Key, e.Value))
		}
	}
	return fmt.Sprintf("watch(%s) after revision %d = [%s]", filter.Key, known, brief(strings.Join(parts, " ")))
}

// unknownBefore counts the writes without an outcome that began before a time.
func (e *etcdReader) unknownBefore(t time.Duration) (n int64) {
	for _, op := range e.ops {
		if op.Outcome == lin.Unknown && op.Kind == lin.Put && op.Call <= t {
			n++
		}
	}
	return n
}

// settle decides what depends on the files of all clients.
func (e *etcdReader) settle() {
	var last time.Duration
	for _, op := range e.ops {
		last = max(last, op.Call, op.Return)
	}
	for i := range e.ops {
		op := &e.ops[i]
		if op.Return == untimed {
			op.Return = last
		}
		a := op.Action.(*etcdAction)
		doubtful := false
		for _, lease := range a.leases {
			until, revoked := e.revoked[lease]
			since, sure := e.sure[lease]
			gone := !e.granted[lease] || revoked && until <= op.Return
			a.floats, doubtful = a.floats || gone, doubtful || gone || !sure || since >= op.Call
		}
		if doubtful && op.Outcome == lin.Done {
			e.remark("An acknowledged put whose lease may be missing can count as skipped, as in etcd's own model", op.Source)
		}
		if a.floats && op.Index != 0 {
			op.Kind = lin.Get // the response does not tell whether it made its revision
		}
	}
}

// finish gives the operations with a revision their turns.
func (e *etcdReader) finish() (*Recording, error) {
	e.settle()
	e.times.report(&e.Recording)
	slices.SortStableFunc(e.ops, func(a, b lin.Op) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Return, b.Return))
	})
	var written time.Duration // when the last write so far began
	floating := int64(0)      // operations so far that may have made a revision without a turn
	for _, op := range e.ops {
		if a := op.Action.(*etcdAction); op.Index != 0 && !a.floats {
			if len(e.newest) == 0 && a.revision > 2+floating+e.unknownBefore(op.Return) {
				return nil, fmt.Errorf("%s has the oldest revision, %d: a history must begin with an empty etcd",
					op.Source, a.revision)
			}
			newest := a.revision
			if op.Kind == lin.Put {
				newest, written = newest-1, op.Call
			}
			e.newest = append(e.newest, newest)
			a.turn = len(e.newest)
		} else if op.Outcome == lin.Done && a.name == "txn" {
			floating++
		}
		if op.Call == uncalled {
			op.Call = min(written, op.Return)
		}
		e.add("etcd", &store{revision: 1, compacted: -1, counted: e.age.hasVersions()}, op)
	}
	e.newest = append(e.newest, math.MaxInt64)
	e.Format = "a robustness test of etcd"
	e.Notes = append(e.Notes,
		"etcd begins empty, and no lease expires. An index is a revision, and so is a number after @.")
	return &e.Recording, nil
}
