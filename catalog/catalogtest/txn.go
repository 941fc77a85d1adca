package catalogtest

import (
	"cmp"

	"concord/catalog"
	"concord/catalog/internal/some"
)

var (
	readVerbs = []catalog.TxnVerb{catalog.TxnGet, catalog.TxnGetTree, catalog.TxnCheckIndex, catalog.TxnCheckSession,
		catalog.TxnCheckNotExists, "odd"}
	writeVerbs = []catalog.TxnVerb{catalog.TxnSet, catalog.TxnSet, catalog.TxnCAS, catalog.TxnDelete,
		catalog.TxnDeleteCAS, catalog.TxnDeleteTree, catalog.TxnLock, catalog.TxnUnlock}
)

// transaction draws operations. One that fails undoes all others, so half of the transactions have only the first verbs,
// which seldom do.
func (g *Generator) transaction(index uint64, verbs []catalog.TxnVerb) []catalog.TxnOp {
	verbs = pick(g, verbs, verbs[:len(verbs)/3])
	ops := make([]catalog.TxnOp, g.intn(7))
	for i := range ops {
		var expected *uint64
		ops[i], expected = g.operation()
		ops[i].Verb = pick(g, verbs...)
		if *expected = g.expected(*expected); g.oneIn(10) {
			*expected = index // an earlier operation may have written the record
		}
	}
	return ops
}

// operation draws the subject of an operation, and points to its ModifyIndex, which is the current one.
func (g *Generator) operation() (op catalog.TxnOp, index *uint64) {
	node := pick(g, some.Nodes...)
	there := record[catalog.NodeServices](g, &catalog.NodeServicesQuery{Node: node})
	switch g.intn(6) {
	case 0:
		op.Node = &catalog.Node{ID: pick(g, some.NodeIDs...), Node: node, Address: "10.0.0.3", Meta: pick(g, metas...)}
		op.Node.ModifyIndex = cmp.Or(there.Node, op.Node).ModifyIndex
		return op, &op.Node.ModifyIndex
	case 1:
		op.Service, op.ServiceNode = g.service(), node
		op.Service.ModifyIndex = cmp.Or(there.Services[op.Service.ID], op.Service).ModifyIndex
		return op, &op.Service.ModifyIndex
	case 2:
		op.Check = g.check()
		op.Check.Node = node
		for _, c := range list[catalog.HealthCheck](g, &catalog.NodeChecksQuery{Node: node}) {
			if c.CheckID == op.Check.CheckID {
				op.Check.ModifyIndex = c.ModifyIndex
			}
		}
		return op, &op.Check.ModifyIndex
	}
	op.KV = &catalog.DirEntry{Key: pick(g, some.Keys...), Value: []byte(pick(g, "x", "yy")), Session: g.sessionID()}
	op.KV.ModifyIndex = record[catalog.DirEntry](g, &catalog.KVGetQuery{Key: op.KV.Key}).ModifyIndex
	return op, &op.KV.ModifyIndex
}
