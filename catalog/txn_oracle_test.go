package catalog

import (
	"fmt"
	"maps"
	"strings"
)

// txn carries out operations on a copy, and keeps it if none fails. It returns only the places of errors.
func (o *oracle) txn(i uint64, ops []TxnOp) *TxnAnswer {
	c := &oracle{maps.Clone(o.nodes), maps.Clone(o.services), maps.Clone(o.checks), maps.Clone(o.kv),
		maps.Clone(o.coords), maps.Clone(o.sessions), maps.Clone(o.delays),
		maps.Clone(o.ttls), maps.Clone(o.ended), maps.Clone(o.virtual), maps.Clone(o.queries), o.autopilot, o.authority, nil,
		o.acls}
	answer := &TxnAnswer{}
	for n := range ops {
		if !knownVerb(&ops[n]) {
			answer.Errors = append(answer.Errors, TxnError{OpIndex: n})
		}
	}
	if len(answer.Errors) > 0 {
		return answer
	}
	for n := range ops {
		results, ok := c.txnOp(i, &ops[n])
		if !ok {
			answer.Errors = append(answer.Errors, TxnError{OpIndex: n})
		}
		answer.Results = append(answer.Results, results...)
	}
	if len(answer.Errors) > 0 {
		answer.Results = nil
		return answer
	}
	*o = *c
	return answer
}

func (o *oracle) txnOp(i uint64, op *TxnOp) (results []TxnResult, ok bool) {
	defer o.endSessions(i)
	switch {
	case op.KV != nil:
		return o.txnKV(i, op)
	case op.Node != nil:
		name := lower(op.Node.Node)
		old := o.nodes[name]
		put := func() bool {
			_, refused := o.register(i, &Register{ID: op.Node.ID, Node: op.Node.Node, Address: op.Node.Address, NodeMeta: op.Node.Meta})
			return !refused
		}
		found := o.run(&NodeServicesQuery{Node: op.Node.Node}).(*NodeServices)
		if op.Verb == TxnGet && op.Node.ID != "" {
			found = nil
			for _, n := range o.nodes {
				if n.ID == op.Node.ID {
					found = &NodeServices{Node: &n}
				}
			}
		}
		ok = change(op.Verb, found != nil, old.ModifyIndex, op.Node.ModifyIndex, put, func() { o.dropNode(name) })
		if n := o.nodes[name]; ok && op.Verb == TxnGet {
			results = []TxnResult{{Node: found.Node}}
		} else if ok && !deletes(op.Verb) {
			results = []TxnResult{{Node: &n}}
		}
	case op.Service != nil:
		s := *op.Service
		if s.ID == "" && op.Verb != TxnGet {
			s.ID = s.Service
		}
		k := [2]string{lower(op.ServiceNode), lower(s.ID)}
		old, exists := o.services[k]
		put := func() bool {
			if _, there := o.nodes[k[0]]; there {
				o.putService(i, k[0], s)
				return true
			}
			return false
		}
		ok = change(op.Verb, exists, old.ModifyIndex, s.ModifyIndex, put, func() { o.dropService(k[0], k[1]) })
		if now := o.services[k]; ok && !deletes(op.Verb) {
			results = []TxnResult{{Service: &now}}
		}
	default:
		c := *op.Check
		k := [2]string{lower(c.Node), lower(c.CheckID)}
		old, exists := o.checks[k]
		put := func() bool {
			_, node := o.nodes[k[0]]
			_, service := o.services[[2]string{k[0], lower(c.ServiceID)}]
			if !node || c.ServiceID != "" && !service {
				return false
			}
			if c.Status == "" {
				c.Status = HealthCritical
			}
			o.putCheck(i, k[0], c)
			return true
		}
		ok = change(op.Verb, exists, old.ModifyIndex, c.ModifyIndex, put, func() { delete(o.checks, k) })
		if now := o.checks[k]; ok && !deletes(op.Verb) {
			results = []TxnResult{{Check: &now}}
		}
	}
	return results, ok
}

func knownVerb(op *TxnOp) bool {
	if op.KV != nil {
		return op.Verb != "odd"
	}
	switch op.Verb {
	case TxnGet, TxnSet, TxnCAS, TxnDelete, TxnDeleteCAS:
		return true
	}
	return false
}

func deletes(v TxnVerb) bool { return v == TxnDelete || v == TxnDeleteCAS || v == TxnDeleteTree }

// change carries out a verb on a record of nodes, services and checks.
func change(v TxnVerb, exists bool, current, expected uint64, put func() bool, drop func()) bool {
	switch v {
	case TxnGet:
		return exists
	case TxnSet:
		return put()
	case TxnCAS:
		return current == expected && put()
	case TxnDelete:
		drop()
		return true
	case TxnDeleteCAS:
		if current == 0 || current != expected {
			return false
		}
		drop()
		return true
	}
	return false
}

func (o *oracle) txnKV(i uint64, op *TxnOp) (results []TxnResult, ok bool) {
	name := op.KV.Key
	e, exists := o.kv[name]
	switch op.Verb {
	case TxnGet:
		if exists {
			results = []TxnResult{{KV: &e}}
		}
		return results, exists
	case TxnGetTree:
		for _, e := range o.run(&KVListQuery{Prefix: name}).([]*DirEntry) {
			results = append(results, TxnResult{KV: e})
		}
		return results, true
	case TxnCheckNotExists:
		return nil, !exists
	case TxnCheckIndex:
		ok = exists && e.ModifyIndex == op.KV.ModifyIndex
	case TxnCheckSession:
		ok = exists && e.Session == op.KV.Session
	case TxnGetOrEmpty:
		if !exists {
			e.Key, e.Flags = name, op.KV.Flags
		}
		return []TxnResult{{KV: &e}}, true
	default:
		ok, _ = o.write(i, &KVWrite{Op: txnKVOps[op.Verb], Key: name, Value: op.KV.Value, Flags: op.KV.Flags,
			Index: op.KV.ModifyIndex, Session: op.KV.Session})
	}
	if e = o.kv[name]; ok && !deletes(op.Verb) {
		e.Value = nil
		results = []TxnResult{{KV: &e}}
	}
	return results, ok
}

// sameTxn checks an answer against that of the oracle.
func showTxn(results []TxnResult) string {
	var b strings.Builder
	for _, r := range results {
		switch {
		case r.KV != nil:
			fmt.Fprintf(&b, "%#v\n", *r.KV)
		case r.Node != nil:
			fmt.Fprintf(&b, "%#v\n", *r.Node)
		case r.Service != nil:
			b.WriteString(showService(r.Service))
		default:
			fmt.Fprintf(&b, "%#v\n", *r.Check)
		}
	}
	return b.String()
}
