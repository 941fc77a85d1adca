package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/internal/field"
)

// MaxTxnOps is the most operations in a transaction.
const MaxTxnOps = 128

// maxTxnRead bounds the records in the answer of a transaction, in bytes. The answer has to fit a message, and every
// server makes it.
const maxTxnRead = 8 << 20

var readTooMuch = fmt.Sprintf("the transaction reads more than %d bytes: read less at once", maxTxnRead)

// Errors of Validate for transactions.
var (
	ErrTxnOps  = fmt.Errorf("Transaction contains too many operations: the limit is %d", MaxTxnOps)
	ErrTxnKind = errors.New("an operation of a transaction must be about exactly one of KV, Node, Service and Check")
)

// TxnVerb names an operation of a transaction, in the words of the API. An unknown verb is an error of its operation.
type TxnVerb string

// TxnGet reads. A transaction that has only verbs that read, all of them on KV, is served as a read.
const (
	TxnGet            TxnVerb = "get"
	TxnGetOrEmpty     TxnVerb = "get-or-empty" // an entry without index stands for a key that does not exist
	TxnGetTree        TxnVerb = "get-tree"
	TxnCheckIndex     TxnVerb = "check-index"
	TxnCheckSession   TxnVerb = "check-session"
	TxnCheckNotExists TxnVerb = "check-not-exists"
	TxnSet            TxnVerb = "set"
	TxnCAS            TxnVerb = "cas"
	TxnDelete         TxnVerb = "delete"
	TxnDeleteCAS      TxnVerb = "delete-cas"
	TxnDeleteTree     TxnVerb = "delete-tree"
	TxnLock           TxnVerb = "lock"
	TxnUnlock         TxnVerb = "unlock"
)

// TxnOp is an operation of a transaction, on the one of KV, Node, Service and Check that is set. If the verb compares
// indexes, its ModifyIndex is the expected one.
type TxnOp struct {
	Verb        TxnVerb
	KV          *DirEntry // get-tree, delete-tree: Key is the prefix
	Node        *Node
	Service     *NodeService
	ServiceNode string // the name of the node that Service is on
	Check       *HealthCheck
}

func (op *TxnOp) Fields(c *field.Coder) {
	c.String((*string)(&op.Verb))
	field.Optional(c, &op.KV)
	field.Optional(c, &op.Node)
	field.Optional(c, &op.Service)
	c.String(&op.ServiceNode)
	field.Optional(c, &op.Check)
}

// TxnWrite carries out operations in their order. If any fails, none has an effect (PUT /v1/txn). All changes have the
// index of the one command.
type TxnWrite struct{ Ops []TxnOp }

func (w *TxnWrite) Fields(c *field.Coder) { field.List(c, &w.Ops, field.Value) }

// TxnQuery does the same with operations that only read: *TxnAnswer. It cannot be watched.
type TxnQuery struct {
	Ops []TxnOp

	viewer
}

func (q *TxnQuery) Fields(c *field.Coder) { field.List(c, &q.Ops, field.Value) }

func (c *TxnWrite) validate() error { return validateTxn(c.Ops) }

func (c *TxnWrite) prepare() error {
	for i := range c.Ops {
		c.Ops[i].Service.complete()
		c.Ops[i].Check.complete()
	}
	return nil
}

func (*TxnQuery) topics() []Topic { return nil }
func (*TxnQuery) effort() Effort  { return Heavy }

func (q *TxnQuery) run(r *reader) Answer {
	if err := validateTxn(q.Ops); err != nil {
		r.fail(err)
		return Answer{}
	}
	keys := keyScanner{viewer: q.viewer}
	a := r.answer(q, answerTxn(q.Ops, func(op *TxnOp) ([]TxnResult, string) {
		results, refusal := r.txnRead(op, &keys)
		return r.resultsWithTTLs(op, results), refusal
	}))
	a.Filtered = keys.hidden && len(a.Value.(*TxnAnswer).Errors) == 0
	return a
}

// AsSeenBy implements Personal.
func (q TxnQuery) AsSeenBy(rights *Rights) Query {
	q.viewer = viewerOfTree(rights, "")
	return &q
}

// TxnResult is the record that an operation wrote or read; exactly one field is set. Only verbs that read return the
// value of a KV entry.
type TxnResult struct {
	KV      *DirEntry    `json:",omitempty"`
	Node    *Node        `json:",omitempty"`
	Service *NodeService `json:",omitempty"`
	Check   *HealthCheck `json:",omitempty"`
}

func (r *TxnResult) Fields(c *field.Coder) {
	field.Optional(c, &r.KV)
	field.Optional(c, &r.Node)
	field.Optional(c, &r.Service)
	field.Optional(c, &r.Check)
}

// TxnError is why an operation failed.
type TxnError struct {
	OpIndex int // from 0
	What    string
}

func (e *TxnError) Fields(c *field.Coder) {
	c.Int(&e.OpIndex)
	c.String(&e.What)
}

// TxnAnswer has the results of a transaction. If any operation failed, it has the errors of all failed ones instead. A
// deletion has no result, and get-tree has one for each key.
type TxnAnswer struct {
	Results []TxnResult
	Errors  []TxnError
	// Denied tells that a write was not tried, because the Errors are about permissions.
	Denied bool `json:"-"`
}

func (a *TxnAnswer) Fields(c *field.Coder) {
	field.List(c, &a.Results, field.Value)
	field.List(c, &a.Errors, field.Value)
	c.Rare()
	c.Bool(&a.Denied)
}

// size is the approximate length of the record; 0 if there is none, because reading it back failed.
func (r *TxnResult) size() int {
	switch {
	case r.KV != nil:
		return kvHeadSize + len(r.KV.Key) + len(r.KV.Value)
	case r.Node != nil:
		return len(encode(r.Node))
	case r.Service != nil:
		return len(encode(r.Service))
	case r.Check != nil:
		return len(encode(r.Check))
	}
	return 0
}

// ReadOnly tells whether an operation changes nothing, so that a TxnQuery can have it. As in Consul, an unknown verb on
// KV counts as well.
func (op *TxnOp) ReadOnly() bool {
	if op.KV == nil {
		return op.Verb == TxnGet
	}
	switch op.Verb {
	case TxnSet, TxnCAS, TxnDelete, TxnDeleteCAS, TxnDeleteTree, TxnLock, TxnUnlock:
		return false
	}
	return true
}

func validateTxn(ops []TxnOp) error {
	if len(ops) > MaxTxnOps {
		return ErrTxnOps
	}
	for i := range ops {
		kinds := 0
		for _, is := range []bool{ops[i].KV != nil, ops[i].Node != nil, ops[i].Service != nil, ops[i].Check != nil} {
			if is {
				kinds++
			}
		}
		if kinds != 1 {
			return ErrTxnKind
		}
	}
	return nil
}

var (
	kvVerbs = []TxnVerb{TxnGet, TxnGetOrEmpty, TxnGetTree, TxnCheckIndex, TxnCheckSession, TxnCheckNotExists, TxnSet, TxnCAS, TxnDelete,
		TxnDeleteCAS, TxnDeleteTree, TxnLock, TxnUnlock}
	recordVerbs = []TxnVerb{TxnGet, TxnSet, TxnCAS, TxnDelete, TxnDeleteCAS}
)

// verbs are those of the operation's kind.
func (op *TxnOp) verbs() (kind string, known []TxnVerb) {
	switch {
	case op.KV != nil:
		return "KV", kvVerbs
	case op.Node != nil:
		return "node", recordVerbs
	case op.Service != nil:
		return "service", recordVerbs
	}
	return "check", recordVerbs
}

func (op *TxnOp) unknownVerb() (refusal string) {
	kind, _ := op.verbs()
	return fmt.Sprintf("unknown %s operation: %s", kind, op.Verb)
}

// CheckTxn returns the errors of the operations that must not be proposed. While there are any, none is carried out.
func CheckTxn(ops []TxnOp) []TxnError {
	return failing(ops, func(op *TxnOp) error {
		if err := op.check(); err != nil || op.Service == nil || op.Verb == TxnGet {
			return err
		}
		return op.Service.Refusal(op.ServiceNode)
	})
}

func failing(ops []TxnOp, check func(*TxnOp) error) (failed []TxnError) {
	for i := range ops {
		if err := check(&ops[i]); err != nil {
			failed = append(failed, TxnError{i, err.Error()})
		}
	}
	return failed
}

// check tells why an operation fails whatever the state. Servers must agree on that, as for Command.validate.
func (op *TxnOp) check() error {
	if _, known := op.verbs(); !slices.Contains(known, op.Verb) {
		return errors.New(op.unknownVerb())
	}
	switch {
	case op.KV != nil:
		if op.KV.Key == "" && op.Verb != TxnDeleteTree {
			return ErrNoKey
		}
		if len(op.KV.Key) > MaxKeySize {
			return ErrKeySize
		}
		if op.KV.TTL != 0 {
			return (&WriteWithTTL{KVWrite{Op: txnKVOps[op.Verb], Key: op.KV.Key}, time.Duration(op.KV.TTL)}).validate()
		}
	case op.Verb == TxnGet:
	case op.Node != nil:
		if op.Node.Node == "" {
			return ErrNoNode
		}
		return validateNodeID(op.Node.ID)
	case op.Service != nil:
		return validateService(op.Service)
	case op.Check != nil:
		if op.Check.CheckID == "" && op.Check.Name == "" {
			return ErrNoCheckID
		}
	}
	return nil
}

// answerTxn carries out operations one by one. After a failed one it still tries the others, so that all errors come at
// once, as in Consul. If do refuses an operation, it must change nothing.
func answerTxn(ops []TxnOp, do func(*TxnOp) (results []TxnResult, refusal string)) *TxnAnswer {
	answer := &TxnAnswer{Results: []TxnResult{}, Errors: failing(ops, (*TxnOp).check)}
	if len(answer.Errors) == 0 {
		size, full := 0, false
		for i := range ops {
			if full && ops[i].Verb == TxnGetTree { // the transaction has failed, so another scan would be in vain
				answer.Errors = append(answer.Errors, TxnError{i, readTooMuch})
				continue
			}
			results, refusal := do(&ops[i])
			for _, r := range results {
				size += r.size()
			}
			if refusal == "" && size > maxTxnRead {
				refusal = readTooMuch
			}
			if full = full || refusal == readTooMuch; refusal != "" {
				answer.Errors = append(answer.Errors, TxnError{i, refusal})
				continue
			}
			answer.Results = append(answer.Results, results...)
		}
	}
	if len(answer.Errors) > 0 {
		answer.Results = nil
	}
	return answer
}
