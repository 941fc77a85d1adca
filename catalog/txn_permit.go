package catalog

import (
	"cmp"
	"errors"
	"slices"

	"concord/catalog/acl"
)

// Permissions of transactions. A client gets the error of each operation that it may not do. What it may not read is
// missing in the results.

func (*TxnWrite) home() Home { return HomeHere }

// permit says nothing, because a transaction refuses its operations one by one.
func (*TxnWrite) permit(*applier, *Rights) error { return nil }

func (q *TxnQuery) redact(s *redactor, value any) any {
	a := &applier{reader: reader{view: emptyState{}}, by: s.Rights} // the query may have writes, which it has refused
	if denied := a.permitOps(q.Ops); len(denied) > 0 {
		s.unread = true
		return &TxnAnswer{Errors: denied}
	}
	answer := *value.(*TxnAnswer)
	answer.Results = visible(answer.Results, s.result)
	return &answer
}

// result tells whether the client may see a result.
func (s *redactor) result(r TxnResult) bool {
	switch {
	case r.KV != nil:
		return s.read(acl.Key, r.KV.Key)
	case r.Node != nil:
		return s.read(acl.Node, r.Node.Node)
	case r.Service != nil:
		return s.read(acl.Service, r.Service.Service)
	}
	return s.readInstance(r.Check.Node, r.Check.ServiceName)
}

// permitOps returns the errors of the operations that a client may not do. The state before the transaction is enough
// to decide that: a record that an operation finds is either stored, or written by an operation that was permitted.
func (a *applier) permitOps(ops []TxnOp) []TxnError {
	return failing(ops, func(op *TxnOp) error { return a.permitOp(op, ops) })
}

// permitOp tells why a client may not do one of the operations. An operation that only reads is always permitted.
func (a *applier) permitOp(op *TxnOp, ops []TxnOp) error {
	by := a.by
	switch {
	case by == nil:
		return nil
	case op.KV != nil:
		return op.permitKey(by)
	case op.ReadOnly():
		return nil
	case op.Node != nil:
		return a.permitNode(by, op.Node.Node, op.Node.ID)
	case op.Service != nil:
		s, _ := normalized(&Register{Node: op.ServiceNode, Service: op.Service})
		if err := a.permitService(by, op.ServiceNode, s); err != nil || op.Verb != TxnSet && op.Verb != TxnCAS {
			return err
		}
		return a.permitGateway(by, s)
	}
	_, checks := normalized(&Register{Node: op.Check.Node, Check: op.Check})
	err := a.permitOwner(by, op.Check.Node, checks[0])
	if _, unknown := errors.AsType[*unknownService](err); unknown {
		err = a.permitWithoutInstance(op, ops)
	}
	if err != nil {
		return err
	}
	return a.permitStoredCheck(by, op.Check.Node, checks[0].CheckID)
}

// permitWithoutInstance is permitOwner for the operation on a check whose ServiceID names no stored instance.
func (a *applier) permitWithoutInstance(op *TxnOp, ops []TxnOp) error {
	node := op.Check.Node
	isNode := func(o *TxnOp) bool { return o.Node != nil && sameName(o.Node.Node, node) }
	isInstance := func(o *TxnOp) bool {
		return o.Service != nil && sameName(o.ServiceNode, node) &&
			sameName(cmp.Or(o.Service.ID, o.Service.Service), op.Check.ServiceID)
	}
	sets := func(is func(*TxnOp) bool) bool {
		return slices.ContainsFunc(ops, func(o TxnOp) bool { return (o.Verb == TxnSet || o.Verb == TxnCAS) && is(&o) })
	}
	switch {
	case op.Verb == TxnDelete || op.Verb == TxnDeleteCAS:
		// A deletion stores no owner. A client that could own no check is refused even while there is none, as in
		// stored entries.
		if a.by.Allows(acl.Node, acl.Write, node) {
			return nil
		}
		return a.by.NeedAny(acl.Service, acl.Write)
	case sets(isInstance):
		return nil // that operation needs the permission for the service
	case a.node(fold(node)) == nil && !sets(isNode):
		return errors.New(missingNode)
	}
	return errors.New(missingService)
}

func (op *TxnOp) permitKey(by *Rights) error {
	switch op.Verb {
	case TxnGet, TxnGetTree, TxnGetOrEmpty:
		return nil
	case TxnCheckIndex, TxnCheckSession:
		return by.Need(acl.Key, acl.Read, op.KV.Key)
	case TxnDeleteTree:
		return (&KVWrite{Op: KVDeleteTree, Key: op.KV.Key}).permit(nil, by)
	}
	return by.Need(acl.Key, acl.Write, op.KV.Key)
}
