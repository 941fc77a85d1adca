package catalog

import (
	"cmp"
	"slices"

	"concord/acl"
)

// Permissions of transactions. A client gets the error of each operation that it may not do. What it may not read is
// missing in the results.

func (*TxnWrite) home() Home { return HomeHere }

// permit says nothing, because a transaction refuses its operations one by one.
func (*TxnWrite) permit(*applier, *Rights) error { return nil }

func (q *TxnQuery) redact(s *redactor, value any) any {
	a := &applier{reader: reader{view: emptyState{}}, by: s.Rights} // the query may have writes, which it has refused
	if denied := failing(q.Ops, a.permitOp); len(denied) > 0 {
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

// permitOp tells why a client may not do an operation. One that only reads is always permitted.
func (a *applier) permitOp(op *TxnOp) error {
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
		return a.permitService(by, op.ServiceNode, s)
	}
	if s, _ := a.service(fold(op.Check.Node), fold(op.Check.ServiceID)); s == nil && op.Check.ServiceID != "" {
		return nil // such a check is refused
	}
	return a.permitCheck(by, op.Check.Node, op.Check)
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

func (op *TxnOp) deletesCheck() bool {
	return op.Check != nil && (op.Verb == TxnDelete || op.Verb == TxnDeleteCAS)
}

// DeletesCheck tells whether a command is a transaction that deletes a check.
func DeletesCheck(c Command) bool {
	txn, ok := c.(*TxnWrite)
	return ok && slices.ContainsFunc(txn.Ops, func(op TxnOp) bool { return op.deletesCheck() })
}

// permitDeletedChecks is the result of a transaction that deletes a check without the permission of the check's stored
// owner; nil: it may. The leader asks before the log, because servers of earlier releases apply it without asking.
func (a *applier) permitDeletedChecks(c Command) *Result {
	if !DeletesCheck(c) {
		return nil
	}
	denied := failing(c.(*TxnWrite).Ops, func(op *TxnOp) error {
		if !op.deletesCheck() || a.permitNode(a.by, op.Check.Node, "") == nil {
			return nil
		}
		// The check may be created before the transaction is applied, so its absence permits nothing.
		if err := a.by.NeedAny(acl.Service, acl.Write); err != nil {
			return err
		}
		old, _ := a.check(fold(op.Check.Node), fold(cmp.Or(op.Check.CheckID, op.Check.Name)))
		if old != nil && (old.ServiceID == "" || !a.by.Allows(acl.Service, acl.Write, old.ServiceName)) {
			return errDenied // its owner may be a secret
		}
		return nil
	})
	if len(denied) == 0 {
		return nil
	}
	return &Result{Txn: &TxnAnswer{Errors: denied, Denied: true}}
}
