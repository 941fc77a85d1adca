package catalog

import (
	"bytes"
	"fmt"

	"concord/catalog/acl"
)

// txnRead carries out an operation that only reads. Any other one has an unknown verb.
func (r *reader) txnRead(op *TxnOp, keys *keyScanner) (results []TxnResult, refusal string) {
	switch {
	case op.KV != nil && op.Verb == TxnGetTree:
		return r.txnTree(op.KV.Key, keys)
	case op.KV != nil:
		results, refusal = r.txnKV(op)
		if len(results) > 0 && !keys.reads(acl.Key, op.KV.Key) {
			results = withoutValue(*results[0].KV) // redact drops it
		}
		return results, refusal
	case op.Verb != TxnGet:
		return nil, op.unknownVerb()
	case op.Node != nil:
		n := r.txnNode(op.Node)
		if n == nil {
			return nil, fmt.Sprintf("node %q doesn't exist", op.Node.Node)
		}
		return []TxnResult{{Node: n}}, ""
	case op.Service != nil:
		s, _ := r.service(fold(op.ServiceNode), fold(op.Service.ID))
		if s == nil {
			return nil, fmt.Sprintf("service %q on node %q doesn't exist", op.Service.ID, op.ServiceNode)
		}
		return []TxnResult{{Service: s}}, ""
	}
	c, _ := r.check(fold(op.Check.Node), fold(op.Check.CheckID))
	if c == nil {
		return nil, fmt.Sprintf("check %q on node %q doesn't exist", op.Check.CheckID, op.Check.Node)
	}
	return []TxnResult{{Check: c}}, ""
}

// txnNode finds a node by its ID or, if none is given, by its name.
func (r *reader) txnNode(n *Node) *Node {
	if n.ID != "" {
		return r.nodeByID(n.ID)
	}
	return r.node(fold(n.Node))
}

func (r *reader) txnKV(op *TxnOp) (results []TxnResult, refusal string) {
	name := op.KV.Key
	e, exists := r.entry(name)
	switch op.Verb {
	case TxnGet:
		if !exists {
			return nil, fmt.Sprintf("key %q doesn't exist", name)
		}
		return []TxnResult{{KV: &e}}, ""
	case TxnGetOrEmpty:
		if !exists {
			e = DirEntry{Key: name, Flags: op.KV.Flags} // Consul returns those of the request
		}
		return []TxnResult{{KV: &e}}, ""
	case TxnCheckIndex:
		if !exists {
			return nil, fmt.Sprintf("failed to check index, key %q doesn't exist", name)
		}
		if e.ModifyIndex != op.KV.ModifyIndex {
			return nil, fmt.Sprintf("failed index check for key %q, current modify index %d != %d", name, e.ModifyIndex, op.KV.ModifyIndex)
		}
		return withoutValue(e), ""
	case TxnCheckSession:
		if !exists {
			return nil, fmt.Sprintf("failed to check session, key %q doesn't exist", name)
		}
		if e.Session != op.KV.Session {
			return nil, fmt.Sprintf("failed session check for key %q, current session %q != %q", name, e.Session, op.KV.Session)
		}
		return withoutValue(e), ""
	case TxnCheckNotExists:
		if exists {
			return nil, fmt.Sprintf("key %q exists", name)
		}
		return nil, ""
	}
	return nil, op.unknownVerb()
}

func withoutValue(e DirEntry) []TxnResult {
	e.Value = nil
	return []TxnResult{{KV: &e}}
}

// txnTree reads all entries with a prefix, unless they are too large.
func (r *reader) txnTree(prefix string, keys *keyScanner) (results []TxnResult, refusal string) {
	size := 0
	keys.scan(r, prefix, "", func(name, record []byte) bool {
		e, err := decodeEntry(string(name), bytes.Clone(record))
		if err != nil {
			r.fail(fmt.Errorf("%w: KV entry %q", err, name))
			return false
		}
		results = append(results, TxnResult{KV: &e})
		size += results[len(results)-1].size()
		return size <= maxTxnRead
	})
	if size > maxTxnRead {
		return nil, readTooMuch
	}
	return results, ""
}
