package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	lin "concord/linearizability"
)

// client does one operation after the other at random agents, and records the results. KV keys are k0, k1, and so on.
// Service instances are s0, s1, and so on, of the service "web", with their value in their metadata.
type client struct {
	idle
	w     *World // the one whose state it reads and changes
	at    *World // the one whose agents it asks
	id    int
	rng   *prng.Rand
	count int
	seen  map[string]lastRead // what it read last, for CAS
	over  bool
}

type lastRead struct {
	value string
	index uint64
}

// service is the prefix of the service's instances in a history.
const service = "web/"

var clients = workload{"clients", makeClients}

func makeClients(w *World) (all []actor) {
	for i := range w.Options.Clients {
		id := w.Options.firstClient + i
		all = append(all, &client{w: w, at: w.askedBy(i), id: id, rng: w.rng.Fork("client-" + strconv.Itoa(id)),
			seen: map[string]lastRead{}})
	}
	return all
}

func (c *client) start() { c.pause(c.rng.Fork("start"), c.next) }
func (c *client) stop()  { c.over = true }

func (c *client) pause(r *prng.Rand, f func()) {
	c.w.After(c.w.paced(r.Duration(time.Millisecond, c.w.Options.Think)), "client", -1, f)
}

// next begins an operation. Each has its own stream of randomness, so that leaving one out does not change the others.
func (c *client) next() {
	if c.over {
		return
	}
	c.count++
	label := strconv.Itoa(c.id) + "." + strconv.Itoa(c.count)
	r := c.rng.Fork(label)
	h := c.at.hosts[r.IntN(len(c.at.hosts))]
	if h.state != hostUp || !c.w.wanted(label) {
		c.pause(r, c.next)
		return
	}
	c.w.begun = append(c.w.begun, label)
	op, req := c.draw(r, h)
	if c.at != c.w {
		req.Datacenter = c.w.Datacenter
		c.w.cover("request for another datacenter")
	}
	stale := req.Read != nil && req.Read.Consistency == wire.Stale
	op.Client, op.Call, op.Node = c.id, c.w.Now(), h.name
	query := op.Kind.String() + " " + op.Key
	least := c.w.checks.index.Asked(query)
	c.w.tracer.operation(h, &op)
	h.request(req, func(resp *wire.Response) {
		op.Return = c.w.Now()
		if resp.Code == wire.OK && resp.Answer != nil && !stale && !c.w.rebuiltSince(op.Call) {
			c.w.checks.verify("query index", c.w.checks.index.Answered(query, resp.Answer.Index, least))
		}
		c.finish(&op, resp, stale)
		c.w.tracer.operation(h, &op)
		c.pause(r, c.next)
	})
}

// wanted tells whether Options.Operations has an operation.
func (w *simulation) wanted(label string) bool {
	if w.run.Operations == nil {
		return true
	}
	if w.operations == nil {
		w.operations = map[string]bool{}
		for _, o := range w.run.Operations {
			w.operations[o] = true
		}
	}
	return w.operations[label]
}

// draw chooses an operation for a host.
func (c *client) draw(r *prng.Rand, h *Host) (lin.Op, *wire.Request) {
	value := fmt.Sprintf("%d.%d", c.id, c.count)
	key := "k" + strconv.Itoa(r.IntN(c.w.Options.Keys))
	if c.w.run.Faults.Every["rebuild"] > 0 {
		clear(c.seen) // in another cluster the same ModifyIndex may belong to another value
	}
	instance := service + "s" + strconv.Itoa(r.IntN(3))
	switch r.IntN(14) {
	case 0:
		op, req := read(r, lin.Op{Kind: lin.Get, Key: key}, &catalog.KVGetQuery{Key: key})
		if known := c.seen[key].index; known > 0 { // wait for a change of the last read
			req.Read.MinIndex, req.Read.Wait = known, r.Duration(100*time.Millisecond, 2*time.Second)
		}
		return op, req
	case 1, 2:
		return read(r, lin.Op{Kind: lin.Get, Key: key}, &catalog.KVGetQuery{Key: key})
	case 3:
		return read(r, lin.Op{Kind: lin.List, Key: "k"}, &catalog.KVListQuery{Prefix: "k"})
	case 4, 5, 6:
		return write(lin.Op{Kind: lin.Put, Key: key, Value: value}, &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte(value)})
	case 7:
		s := c.seen[key]
		return write(lin.Op{Kind: lin.CAS, Key: key, Value: value, Expect: s.value},
			&catalog.KVWrite{Op: catalog.KVCAS, Key: key, Value: []byte(value), Index: s.index})
	case 8:
		if r.Chance(1, 4) {
			return write(lin.Op{Kind: lin.DeleteTree, Key: "k", Value: value}, deletion(catalog.KVDeleteTree, "k", value))
		}
		return write(lin.Op{Kind: lin.Delete, Key: key, Value: value}, deletion(catalog.KVDelete, key, value))
	case 9:
		return write(lin.Op{Kind: lin.Put, Key: instance, Value: value}, registration(instance, value))
	case 10:
		return write(lin.Op{Kind: lin.Delete, Key: instance, Value: value}, &catalog.Deregister{Node: "ext", ServiceID: instance, Datacenter: value})
	case 12:
		return c.txn(r, key, value)
	case 11:
		if c.at == c.w {
			h.changeService(r, value)
		}
		fallthrough // a read like the DNS server's: from any server, with a bound on its age
	default:
		op, req := read(r, lin.Op{Kind: lin.List, Key: service}, &catalog.HealthServiceQuery{Service: "web"})
		if r.Chance(1, 2) {
			req.Read.Consistency = wire.Stale
		}
		return op, req
	}
}

func write(op lin.Op, cmd catalog.Command) (lin.Op, *wire.Request) {
	return op, command(cmd)
}

func read(r *prng.Rand, op lin.Op, q catalog.Query) (lin.Op, *wire.Request) {
	level := wire.Default
	if r.Chance(1, 3) {
		level = wire.Consistent
	}
	return op, &wire.Request{Read: &wire.Read{Query: q, Consistency: level}}
}

// txn is a transaction: a check-and-set of one key, and sets of others.
func (c *client) txn(r *prng.Rand, key, value string) (lin.Op, *wire.Request) {
	s := c.seen[key]
	op := lin.Op{Kind: lin.Txn, Key: key, Value: value, Expect: s.value}
	set := func(verb catalog.TxnVerb, key string, index uint64) catalog.TxnOp {
		return catalog.TxnOp{Verb: verb, KV: &catalog.DirEntry{Key: key, Value: []byte(value), RaftIndex: catalog.RaftIndex{ModifyIndex: index}}}
	}
	cmd := &catalog.TxnWrite{Ops: []catalog.TxnOp{set(catalog.TxnCAS, key, s.index)}}
	for range 1 + r.IntN(2) {
		if other := "k" + strconv.Itoa(r.IntN(c.w.Options.Keys)); other != key && !slices.Contains(op.Also, other) {
			op.Also = append(op.Also, other)
			cmd.Ops = append(cmd.Ops, set(catalog.TxnSet, other, 0))
		}
	}
	return write(op, cmd)
}

// deletion is a delete with a unique value, so that the log can be searched for it. The state machine ignores the
// value.
func deletion(op catalog.KVOp, key, value string) *catalog.KVWrite {
	return &catalog.KVWrite{Op: op, Key: key, Value: []byte(value)}
}

func registration(id, value string) *catalog.Register {
	return &catalog.Register{Node: "ext", Address: "192.0.2.1", Service: &catalog.NodeService{ID: id, Service: "web", Meta: map[string]string{"value": value}}}
}

// writtenValue is the unique value that an entry of the workload carries.
func writtenValue(cmd catalog.Command) (string, bool) {
	switch cmd := cmd.(type) {
	case *catalog.KVWrite:
		return string(cmd.Value), true
	case *catalog.TxnWrite:
		if e := cmd.Ops[0].KV; e != nil {
			return string(e.Value), true
		}
	case *catalog.Register:
		if cmd.Service != nil && cmd.Service.Meta["value"] != "" {
			return cmd.Service.Meta["value"], true
		}
	case *catalog.Deregister:
		if cmd.Node == "ext" {
			return cmd.Datacenter, true
		}
	}
	return valueIn(cmd)
}

// finish records how an operation ended.
func (c *client) finish(op *lin.Op, resp *wire.Response, stale bool) {
	switch resp.Code {
	case wire.OK:
		op.Outcome = lin.Done
	case wire.Unknown:
		op.Outcome = lin.Unknown
	default:
		op.Outcome = lin.Failed
		if op.Kind.Reads() {
			op.Outcome = lin.Unknown
		}
	}
	if op.Outcome == lin.Done {
		if c.at != c.w {
			c.w.cover("answered by another datacenter")
		}
		c.done(op, resp)
	} else {
		c.w.stats.Unknown++
	}
	c.w.Note("op", uint64(c.id), uint64(op.Kind), uint64(op.Outcome), op.Index)
	if stale {
		if op.Outcome == lin.Done {
			c.w.stale = append(c.w.stale, *op)
		}
		return
	}
	c.w.history.Add(*op)
}

func (c *client) done(op *lin.Op, resp *wire.Response) {
	if resp.Result != nil {
		if resp.Result.Err != "" {
			c.w.fail("workload", "%v was refused: %s", op, resp.Result.Err)
		}
		op.Index, op.Swapped = resp.Result.Index, resp.Result.OK
		if t := resp.Result.Txn; t != nil {
			op.Swapped = len(t.Errors) == 0
		}
		c.w.stats.Writes++
		if !c.w.rebuiltSince(op.Call) {
			c.w.checks.acknowledged(c.w.past.entry(op.Index))
		}
		return
	}
	c.w.stats.Reads++
	op.Index, op.Got = resp.Applied, map[string]string{}
	switch v := resp.Answer.Value.(type) {
	case *catalog.DirEntry:
		c.seen[op.Key] = lastRead{}
		if v != nil {
			op.Got[v.Key] = string(v.Value)
			c.seen[op.Key] = lastRead{string(v.Value), v.ModifyIndex}
		}
	case []*catalog.DirEntry:
		for _, e := range v {
			op.Got[e.Key] = string(e.Value)
		}
	case []*catalog.CheckServiceNode:
		for _, i := range v {
			op.Got[i.Service.ID] = i.Service.Meta["value"]
		}
	}
}
