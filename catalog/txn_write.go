package catalog

import (
	"fmt"
	"slices"
	"time"
)

// apply carries out a transaction on an overlay. The overlay is written to the state only if nothing failed.
func (c *TxnWrite) apply(a *applier) Result {
	over := &overlay{base: a.txn}
	t := applier{reader: reader{view: over}, txn: over, index: a.index, maxGraves: a.maxGraves, graveBatch: a.graveBatch,
		format: a.format, by: a.by, recorder: a.recorder}
	t.changes = slices.Clip(t.changes) // a failed transaction leaves none in the memory that is reused
	answer := answerTxn(c.Ops, func(op *TxnOp) ([]TxnResult, string) {
		results, refusal := t.txnOp(op)
		if t.format >= SinceShownTTLs { // the state keeps results for retries
			results = t.resultsWithTTLs(op, results)
		}
		return results, refusal
	})
	a.fail(t.err)
	if a.err == nil && len(answer.Errors) == 0 {
		a.fail(over.commit())
		a.topics, a.elements, a.recorder = t.topics, t.elements, t.recorder
		if a.known != nil {
			a.known.alive = nil // some may have been buried
		}
	}
	if a.by != nil {
		answer.Results = visible(answer.Results, (&redactor{Rights: a.by}).result)
	}
	return Result{OK: len(answer.Errors) == 0, Txn: answer}
}

func (a *applier) txnOp(op *TxnOp) (results []TxnResult, refusal string) {
	switch {
	case op.ReadOnly():
		// Hidden keys count towards maxTxnRead here, because an old entry must keep its outcome.
		return a.txnRead(op, new(keyScanner))
	case op.KV != nil:
		return a.txnKVWrite(op)
	case op.Node != nil:
		return a.txnNodeWrite(op)
	case op.Service != nil:
		return a.txnServiceWrite(op)
	}
	return a.txnCheckWrite(op)
}

// txnKVOps are the operations of a KVWrite by their verbs.
var txnKVOps = map[TxnVerb]KVOp{TxnSet: KVSet, TxnCAS: KVCAS, TxnDelete: KVDelete, TxnDeleteCAS: KVDeleteCAS,
	TxnDeleteTree: KVDeleteTree, TxnLock: KVLock, TxnUnlock: KVUnlock}

// staleKV are the errors of operations on keys whose condition did not hold.
var staleKV = map[TxnVerb]string{
	TxnCAS:       "failed to set key %q, index is stale",
	TxnDeleteCAS: "failed to delete key %q, index is stale",
	TxnLock:      "failed to lock key %q, lock is already held",
	TxnUnlock:    "failed to unlock key %q, lock isn't held, or is held by another session",
}

func (a *applier) txnKVWrite(op *TxnOp) (results []TxnResult, refusal string) {
	e := op.KV
	c := &KVWrite{Op: txnKVOps[op.Verb], Key: e.Key, Value: e.Value, Flags: e.Flags, Index: e.ModifyIndex, Session: e.Session}
	if err := c.validate(); err != nil {
		return nil, err.Error()
	}
	var ok bool
	if e.TTL != 0 {
		ok = (&WriteWithTTL{*c, time.Duration(e.TTL)}).apply(a).OK
	} else {
		ok, refusal = a.kvWrite(c)
	}
	if refusal != "" {
		return nil, refusal
	}
	if !ok && op.Verb == TxnLock && a.lockDelayed(e.Key) {
		return nil, fmt.Sprintf("failed to lock key %q due to lock delay", e.Key)
	}
	if !ok {
		return nil, fmt.Sprintf(staleKV[op.Verb], e.Key)
	}
	switch op.Verb {
	case TxnDelete, TxnDeleteCAS, TxnDeleteTree:
		return nil, ""
	}
	now, _ := a.entry(e.Key)
	return withoutValue(now), ""
}

// recordWrite is how a transaction changes a node, a service or a check.
type recordWrite struct {
	what     string // as errors call it
	current  uint64 // its ModifyIndex; 0: there is none
	expected uint64 // for the verbs with a condition
	put      func() (written TxnResult, refusal string)
	remove   Deregister
}

// write does what the verb says, if its condition holds.
func (a *applier) write(op *TxnOp, w recordWrite) (results []TxnResult, refusal string) {
	switch op.Verb {
	case TxnSet, TxnCAS:
		if op.Verb == TxnCAS && w.current != w.expected {
			return nil, fmt.Sprintf("failed to set %s, index is stale", w.what)
		}
		written, refusal := w.put()
		if refusal != "" {
			return nil, refusal
		}
		return []TxnResult{written}, ""
	case TxnDelete, TxnDeleteCAS:
		if op.Verb == TxnDeleteCAS && (w.current == 0 || w.current != w.expected) {
			return nil, fmt.Sprintf("failed to delete %s, index is stale", w.what)
		}
		a.deregister(&w.remove)
		return nil, ""
	}
	return nil, op.unknownVerb()
}

func (a *applier) txnNodeWrite(op *TxnOp) (results []TxnResult, refusal string) {
	n := op.Node
	w := recordWrite{what: fmt.Sprintf("node %q", n.Node), expected: n.ModifyIndex, remove: Deregister{Node: n.Node}}
	if old := a.node(fold(n.Node)); old != nil {
		w.current = old.ModifyIndex
	}
	w.put = func() (TxnResult, string) {
		plan, refusal := a.planNode(&Register{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
			TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Locality: n.Locality})
		if refusal != "" {
			return TxnResult{}, refusal
		}
		a.writeNode(&plan)
		return TxnResult{Node: a.node(fold(n.Node))}, ""
	}
	return a.write(op, w)
}

// Refusals of a service without its node, and of a check without its node or service.
const (
	missingNode    = "Missing node registration"
	missingService = "Missing service registration"
)

func (a *applier) txnServiceWrite(op *TxnOp) (results []TxnResult, refusal string) {
	node, part := op.ServiceNode, fold(op.ServiceNode)
	s, _ := normalized(&Register{Node: node, Service: op.Service})
	w := recordWrite{what: fmt.Sprintf("service %q on node %q", s.ID, node), expected: s.ModifyIndex,
		remove: Deregister{Node: node, ServiceID: s.ID}}
	if old, _ := a.service(part, fold(s.ID)); old != nil {
		w.current = old.ModifyIndex
	}
	w.put = func() (TxnResult, string) {
		n := a.node(part)
		if n == nil {
			return TxnResult{}, missingNode
		}
		a.putService(n, s)
		now, _ := a.service(part, fold(s.ID))
		return TxnResult{Service: now}, ""
	}
	return a.write(op, w)
}

func (a *applier) txnCheckWrite(op *TxnOp) (results []TxnResult, refusal string) {
	node, part := op.Check.Node, fold(op.Check.Node)
	_, checks := normalized(&Register{Node: node, Check: op.Check})
	c := checks[0]
	w := recordWrite{what: fmt.Sprintf("check %q on node %q", c.CheckID, node), expected: c.ModifyIndex,
		remove: Deregister{Node: node, CheckID: c.CheckID}}
	if old, _ := a.check(part, fold(c.CheckID)); old != nil {
		w.current = old.ModifyIndex
	}
	w.put = func() (TxnResult, string) {
		switch {
		case a.node(part) == nil:
			return TxnResult{}, missingNode
		case a.missingService(part, nil, c) != "":
			return TxnResult{}, missingService
		}
		a.putCheck(node, c, nil)
		now, _ := a.check(part, fold(c.CheckID))
		return TxnResult{Check: now}, ""
	}
	return a.write(op, w)
}
