package rpc

import (
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
)

func init() {
	serves(map[string]method{
		"KVS.Apply":    with(writeKey),
		"KVS.Get":      with(readKey),
		"KVS.List":     with(listEntriesOfKeys),
		"KVS.ListKeys": with(listKeys),

		"Session.Apply":        with(writeSession),
		"Session.Get":          ofSession("GET /v1/session/info/{session}"),
		"Session.Renew":        ofSession("PUT /v1/session/renew/{session}"),
		"Session.List":         lists("GET /v1/session/list", "Sessions"),
		"Session.NodeSessions": lists("GET /v1/session/node/{node}", "Sessions"),

		"Txn.Apply": with(func(c *call, t *transaction) (any, error) { return t.run(c, true) }),
		"Txn.Read":  with(func(c *call, t *transaction) (any, error) { return t.run(c, false) }),
	})
}

var keyOps = map[string]catalog.KVOp{"set": catalog.KVSet, "cas": catalog.KVCAS, "delete": catalog.KVDelete,
	"delete-cas": catalog.KVDeleteCAS, "delete-tree": catalog.KVDeleteTree, "lock": catalog.KVLock,
	"unlock": catalog.KVUnlock}

func writeKey(c *call, w *struct {
	Op     string
	DirEnt catalog.DirEntry
}) (any, error) {
	e := &w.DirEnt
	cmd := &catalog.KVWrite{Op: keyOps[w.Op], Key: e.Key, Value: e.Value, Flags: e.Flags, Index: e.ModifyIndex,
		Session: e.Session}
	if cmd.Op == 0 {
		return nil, fmt.Errorf("Invalid KVS operation '%.64s'", w.Op)
	}
	result, err := c.Write(cmd)
	if err != nil {
		return nil, err
	}
	return result.OK, nil
}

type keyArgs struct{ Key string }

func readKey(c *call, k *keyArgs) (any, error) {
	v, err := c.Read(&catalog.KVGetQuery{Key: k.Key})
	var entries []*catalog.DirEntry
	if e, _ := v.(*catalog.DirEntry); e != nil {
		entries = append(entries, e)
	}
	return c.indexed("Entries", entries, err)
}

func listEntriesOfKeys(c *call, k *keyArgs) (any, error) {
	v, err := c.Read(&catalog.KVListQuery{Prefix: k.Key})
	return c.indexed("Entries", v, err)
}

func listKeys(c *call, k *struct {
	Prefix    string
	Seperator string // as Consul spells it
}) (any, error) {
	v, err := c.Read(&catalog.KVKeysQuery{Prefix: k.Prefix, Separator: k.Seperator})
	if keys, _ := v.([]string); len(keys) == 0 {
		v = nil // only then agents answer that nothing is there
	}
	return c.indexed("Keys", v, err)
}

func writeSession(c *call, w *struct {
	Op      string
	Session catalog.Session
}) (any, error) {
	s := &w.Session
	switch w.Op {
	case "destroy":
		_, err := c.Endpoint("PUT /v1/session/destroy/{session}", s.ID, nil, nil)
		return "", err
	case "create":
	default:
		return nil, fmt.Errorf("Invalid session operation %.64q", w.Op)
	}
	if s.ID = uuid.NewString(); s.Behavior == "" {
		s.Behavior = catalog.BehaviorRelease
	}
	if err := s.CheckTTL(c.config().SessionTTLMin); err != nil {
		return nil, err
	}
	_, err := c.Write(&catalog.CreateSession{Session: *s})
	return s.ID, err
}

// ofSession is a method about one session.
func ofSession(route string) method {
	return with(func(c *call, s *struct{ SessionID string }) (any, error) {
		v, err := c.Endpoint(route, s.SessionID, nil, nil)
		return c.found("Sessions", v, err)
	})
}

// transaction has operations, each with one field.
type transaction struct{ Ops []txnOp }

type txnOp struct {
	KV *struct {
		Verb   catalog.TxnVerb
		DirEnt catalog.DirEntry
	}
	Node *struct {
		Verb catalog.TxnVerb
		Node catalog.Node
	}
	Service *struct {
		Verb    catalog.TxnVerb
		Node    string
		Service catalog.NodeService
	}
	Check *struct {
		Verb  catalog.TxnVerb
		Check catalog.HealthCheck
	}
}

func (in *txnOp) op(datacenter string) (catalog.TxnOp, error) {
	switch {
	case in.KV != nil:
		return catalog.TxnOp{Verb: in.KV.Verb, KV: &in.KV.DirEnt}, nil
	case in.Node != nil:
		if in.Node.Node.Datacenter == "" {
			in.Node.Node.Datacenter = datacenter
		}
		return catalog.TxnOp{Verb: in.Node.Verb, Node: &in.Node.Node}, nil
	case in.Service != nil:
		return catalog.TxnOp{Verb: in.Service.Verb, ServiceNode: in.Service.Node, Service: &in.Service.Service}, nil
	case in.Check != nil:
		return catalog.TxnOp{Verb: in.Check.Verb, Check: &in.Check.Check}, nil
	}
	return catalog.TxnOp{}, catalog.ErrTxnKind
}

var errTxnWrites = errors.New("Txn.Read only reads: writes need Txn.Apply")

// writingVerbs must not be in a read, because agents repeat reads after an error.
var writingVerbs = []catalog.TxnVerb{catalog.TxnSet, catalog.TxnCAS, catalog.TxnDelete, catalog.TxnDeleteCAS,
	catalog.TxnDeleteTree, catalog.TxnLock, catalog.TxnUnlock}

func (t *transaction) run(c *call, writes bool) (any, error) {
	ops := make([]catalog.TxnOp, len(t.Ops))
	for i := range t.Ops {
		var err error
		if ops[i], err = t.Ops[i].op(c.Datacenter()); err != nil {
			return nil, err
		}
		if !writes && slices.Contains(writingVerbs, ops[i].Verb) {
			return nil, errTxnWrites
		}
		if op := &ops[i]; op.Verb == catalog.TxnSet || op.Verb == catalog.TxnCAS {
			node := op.ServiceNode
			if op.Node != nil {
				node = op.Node.Node
			}
			if err := c.checkNames(node, op.Service); err != nil {
				return nil, err
			}
		}
	}
	v, err := c.Txn(ops)
	if answer, logged := v.(*catalog.TxnAnswer); logged && !writes { // reads of the catalog go through the leader's log
		return codec.Record{answer, codec.Field{Name: "KnownLeader", Value: true}}, nil
	}
	return v, err
}
