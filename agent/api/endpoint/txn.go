package endpoint

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

// txnOp is an operation as clients send it. As in Consul, an empty one is ignored.
type txnOp struct {
	KV *struct {
		Verb    catalog.TxnVerb
		Key     string
		Value   []byte
		Flags   uint64
		Index   uint64
		Session string
		TTL     catalog.TTL // the key expires after this time, unless it is written again
		place
	}
	Node *struct {
		Verb catalog.TxnVerb
		Node struct {
			catalog.Node
			Partition onlyDefault
		}
	}
	Service *struct {
		Verb    catalog.TxnVerb
		Node    string
		Service struct {
			catalog.NodeService
			place
			// ContentHash and Datacenter are ignored. They are in a service that a client has read from its agent.
			ContentHash, Datacenter string
		}
	}
	Check *struct {
		Verb  catalog.TxnVerb
		Check struct {
			catalog.HealthCheck
			place
		}
	}
}

// place is a field of Consul Enterprise for the place of a record. Clients may name the only place that there is.
type place struct{ Namespace, Partition onlyDefault }

type onlyDefault struct{}

// UnmarshalJSON refuses any other name.
func (onlyDefault) UnmarshalJSON(p []byte) error {
	switch string(p) {
	case `""`, `"default"`, "null":
		return nil
	}
	return fmt.Errorf("%s: Namespaces and partitions are a Consul Enterprise feature", p)
}

// runTxn runs a transaction. If it only reads, it is a read with the consistency in the request. Any other is one
// command.
func runTxn(q *request) (any, error) {
	ops, err := q.txnOps()
	if err != nil {
		return nil, err
	}
	q.Trail.noteBody(ops)
	return q.txn(ops)
}

func (q *request) txn(ops []catalog.TxnOp) (any, error) {
	for i := range ops {
		if !ops[i].ReadOnly() {
			return q.txnWrite(ops)
		}
	}
	return q.txnRead(ops)
}

func (q *request) txnOps() ([]catalog.TxnOp, error) {
	body, err := q.Body.ReadAll(q.api.cfg.MaxTxn, "txn_max_req_len")
	if err == nil {
		err = q.checkJSON(body)
	}
	if err != nil {
		return nil, err
	}
	var in []*txnOp
	if err := unmarshalStrictly(body, &in); err != nil {
		return nil, BadRequest("Failed to parse body: %v", err)
	}
	if len(in) > catalog.MaxTxnOps {
		return nil, call.NewError(http.StatusRequestEntityTooLarge,
			fmt.Sprintf("Transaction contains too many operations (%d > %d)", len(in), catalog.MaxTxnOps))
	}
	ops := make([]catalog.TxnOp, 0, len(in))
	if slices.Contains(in, nil) {
		return nil, BadRequest("Failed to parse body: an operation is null")
	}
	for i := range in {
		if op := in[i].op(q.call.Datacenter()); op != nil {
			if op.Verb == catalog.TxnSet || op.Verb == catalog.TxnCAS {
				node := cmp.Or(op.Node, &catalog.Node{Node: op.ServiceNode}).Node
				if err := q.checkInstance(node, op.Service); err != nil {
					return nil, err
				}
			}
			if kv := op.KV; kv != nil && int64(len(kv.Value)) > q.api.cfg.MaxValue {
				return nil, call.NewError(http.StatusRequestEntityTooLarge,
					fmt.Sprintf("Value for key %q is too large (%d > %d bytes)", kv.Key, len(kv.Value),
						q.api.cfg.MaxValue))
			}
			ops = append(ops, *op)
		}
	}
	return ops, nil
}

// op is the operation in the catalog's type, nil if it is empty. If several fields are set, the first counts, as in
// Consul.
func (in *txnOp) op(datacenter string) *catalog.TxnOp {
	switch {
	case in.KV != nil:
		kv := in.KV
		return &catalog.TxnOp{Verb: kv.Verb, KV: &catalog.DirEntry{Key: kv.Key, Value: kv.Value, Flags: kv.Flags,
			Session: kv.Session, TTL: kv.TTL,
			RaftIndex: catalog.RaftIndex{ModifyIndex: kv.Index}}}
	case in.Node != nil:
		n := in.Node.Node.Node
		if n.Datacenter == "" {
			n.Datacenter = datacenter
		}
		return &catalog.TxnOp{Verb: in.Node.Verb, Node: &n}
	case in.Service != nil:
		s := in.Service.Service.NodeService
		return &catalog.TxnOp{Verb: in.Service.Verb, ServiceNode: in.Service.Node, Service: &s}
	case in.Check != nil:
		return &catalog.TxnOp{Verb: in.Check.Verb, Check: &in.Check.Check.HealthCheck}
	}
	return nil
}

func (q *request) txnWrite(ops []catalog.TxnOp) (any, error) {
	if failed := catalog.CheckTxn(ops); len(failed) > 0 {
		return q.txnResponse(&catalog.TxnAnswer{Errors: failed}), nil
	}
	resp, err := q.write(&catalog.TxnWrite{Ops: ops})
	if err != nil {
		return nil, err
	}
	return q.txnResponse(resp.Txn), nil
}

// txnResponse is the body of the response. If an operation failed, the status is a conflict.
func (q *request) txnResponse(a *catalog.TxnAnswer) *catalog.TxnAnswer {
	if len(a.Errors) > 0 {
		q.result.Status = http.StatusConflict
	}
	out := *a // others may have the same response
	out.Results = slices.Clone(a.Results)
	for i := range out.Results {
		r := &out.Results[i]
		if s := r.Service; s != nil && len(s.Tags) == 0 {
			service := *s
			service.Tags, r.Service = nil, &service // here Consul's lists are null, unlike in the catalog
		}
		if c := r.Check; c != nil && len(c.ServiceTags) == 0 {
			check := *c
			check.ServiceTags, r.Check = nil, &check
		}
	}
	return &out
}

// txnReadAnswer is the response of a transaction that only reads. Fields that Consul never sets are empty.
type txnReadAnswer struct {
	*catalog.TxnAnswer
	Index                 uint64
	LastContact           time.Duration
	KnownLeader           bool
	ConsistencyLevel      string
	Backend               int
	NotModified           bool
	ResultsFilteredByACLs bool
}

func (q *request) txnRead(ops []catalog.TxnOp) (any, error) {
	refused := func(a *catalog.TxnAnswer) (any, error) {
		q.call.NoteFreshness(&wire.Response{}) // nothing was read
		return &txnReadAnswer{TxnAnswer: q.txnResponse(a)}, nil
	}
	if failed := catalog.CheckTxn(ops); len(failed) > 0 {
		return refused(&catalog.TxnAnswer{Errors: failed})
	}
	resp := q.call.SendRead(&wire.Request{Read: &wire.Read{Query: &catalog.TxnQuery{Ops: ops},
		Consistency: q.call.Consistency}})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	result := resp.Answer.Value.(*catalog.TxnAnswer)
	if resp.Answer.Index == 0 {
		return refused(result)
	}
	q.call.NoteFreshness(resp)
	return &txnReadAnswer{TxnAnswer: q.txnResponse(result), Index: resp.Answer.Index, LastContact: resp.LastContact,
		KnownLeader: resp.KnownLeader, ResultsFilteredByACLs: resp.Answer.Filtered}, nil
}
