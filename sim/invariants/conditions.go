package invariants

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"concord/catalog"
)

// Condition: a check-and-set succeeds only if its record has the index that it expects, and then it is not refused as
// stale.
type Condition struct {
	Kind string // of the write
	// Expected is the field of the command. Current is the record's ModifyIndex, or 0 if there is no record.
	Expected *uint64
	Current  uint64

	missing ifMissing
	op      int // in a transaction
}

// ifMissing says what becomes of a condition on a record that does not exist.
type ifMissing uint8

const (
	holdsForZero ifMissing = iota
	holdsAlways
	holdsNever
)

// Holds reports whether the write may succeed.
func (c Condition) Holds() bool {
	if c.Current == 0 && c.missing != holdsForZero {
		return c.missing == holdsAlways
	}
	return c.Current == *c.Expected
}

// Applied checks the result of the command.
func (c Condition) Applied(r *catalog.Result) error {
	stale := !r.OK && r.Err == ""
	if r.Txn != nil {
		stale = slices.ContainsFunc(r.Txn.Errors, func(e catalog.TxnError) bool {
			return e.OpIndex == c.op && strings.HasSuffix(e.What, "index is stale")
		})
	}
	if r.OK && !c.Holds() || stale && c.Holds() {
		return fmt.Errorf("%s at index %d expects the index %d and finds %d, but its result is %v", c.Kind, r.Index,
			*c.Expected, c.Current, r.OK)
	}
	return nil
}

// Reader returns the result of a query in one state.
type Reader func(catalog.Query) any

// Conditions lists those of a command that is applied to this state.
func (read Reader) Conditions(cmd catalog.Command) []Condition {
	on := func(conditional bool, q catalog.Query, expected *uint64, missing ifMissing) []Condition {
		if !conditional {
			return nil
		}
		return []Condition{{Kind: reflect.TypeOf(cmd).Elem().Name(), Expected: expected, Current: modifyIndex(read(q)),
			missing: missing}}
	}
	switch c := cmd.(type) {
	case *catalog.WriteWithTTL:
		return read.Conditions(&c.Write)
	case *catalog.TxnWrite:
		return read.ofTransaction(c.Ops)
	case *catalog.KVWrite:
		q := &catalog.KVGetQuery{Key: c.Key}
		return append(on(c.Op == catalog.KVCAS, q, &c.Index, holdsForZero),
			on(c.Op == catalog.KVDeleteCAS, q, &c.Index, holdsAlways)...)
	case *catalog.WriteConfigEntry:
		q := &catalog.ConfigEntriesQuery{Kind: c.Entry.Kind, Name: c.Entry.Name, One: true}
		return on(c.CAS, q, &c.Entry.ModifyIndex, holdsForZero)
	case *catalog.DeleteConfigEntry:
		return on(c.CAS, &catalog.ConfigEntriesQuery{Kind: c.Kind, Name: c.Name, One: true}, &c.Index, holdsNever)
	case *catalog.SetAutopilot:
		return on(c.CAS, &catalog.AutopilotQuery{}, &c.Config.ModifyIndex, holdsForZero)
	case *catalog.WriteAuthority:
		return on(true, &catalog.AuthorityQuery{}, &c.Authority.ModifyIndex, holdsForZero)
	case *catalog.WritePeering:
		return on(true, &catalog.PeeringsQuery{Name: c.Peering.Name}, &c.Peering.ModifyIndex, holdsForZero)
	}
	return nil
}

// ofTransaction ends with the first operation that writes, because later ones see a state that no query can read.
func (read Reader) ofTransaction(ops []catalog.TxnOp) (all []Condition) {
	for i := range ops {
		op := &ops[i]
		if op.Verb == catalog.TxnCAS || op.Verb == catalog.TxnDeleteCAS || op.Verb == catalog.TxnCheckIndex {
			kind, expected, record := read.subject(op)
			c := Condition{Kind: fmt.Sprintf("%s of a %s", op.Verb, kind), Expected: expected, Current: modifyIndex(record),
				op: i}
			if op.Verb == catalog.TxnDeleteCAS && op.KV != nil {
				c.missing = holdsAlways
			} else if op.Verb != catalog.TxnCAS {
				c.missing = holdsNever
			}
			all = append(all, c)
		}
		if !op.ReadOnly() {
			break
		}
	}
	return all
}

// subject finds the record that an operation is about.
func (read Reader) subject(op *catalog.TxnOp) (kind string, expected *uint64, record any) {
	node := func(name string) *catalog.NodeServices {
		if n, _ := read(&catalog.NodeServicesQuery{Node: name}).(*catalog.NodeServices); n != nil {
			return n
		}
		return &catalog.NodeServices{}
	}
	switch {
	case op.KV != nil:
		return "key", &op.KV.ModifyIndex, read(&catalog.KVGetQuery{Key: op.KV.Key})
	case op.Node != nil:
		return "node", &op.Node.ModifyIndex, node(op.Node.Node).Node
	case op.Service != nil:
		return "service", &op.Service.ModifyIndex, node(op.ServiceNode).Services[op.Service.ID]
	}
	for _, c := range read(&catalog.NodeChecksQuery{Node: op.Check.Node}).([]*catalog.HealthCheck) {
		if c.CheckID == op.Check.CheckID {
			record = c
		}
	}
	return "check", &op.Check.ModifyIndex, record
}

// modifyIndex takes a pointer to any record, or a list of at most one.
func modifyIndex(record any) uint64 {
	v := reflect.ValueOf(record)
	if v.Kind() == reflect.Slice && v.Len() > 0 {
		v = v.Index(0)
	}
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return 0
	}
	return v.Elem().FieldByName("ModifyIndex").Uint()
}
