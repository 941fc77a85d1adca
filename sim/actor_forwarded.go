package sim

import (
	"encoding/binary"
	"fmt"
	"regexp"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	lin "concord/linearizability"
)

// forwardedWriter writes records of the primary datacenter: an intention, another configuration entry and a policy. It
// asks agents of any datacenter, and a secondary has to send the write on. Each record is a register in the history of
// the primary. Half of the writes have an idempotency key, and are repeated until one has an outcome.
type forwardedWriter struct {
	loop
	id, count int
	hasPolicy bool
}

const (
	// firstForwarded is the number of the first such client, above those of all others.
	firstForwarded  = 1000
	forwardedName   = "forwarded"
	forwardedPolicy = "10000000-0000-4000-8000-000000000041"
)

// keysRepeatedFor is how long a client repeats a write with a key. The servers may apply a repetition again if it reaches
// them after KeyRetention, and an agent that was paused responds that late.
const keysRepeatedFor = machine.KeyRetention / 2

// forwardedValue finds the value in a record.
var forwardedValue = regexp.MustCompile(`forwarded=(\d+\.\d+)`)

func forwardedWriters(w *World) (all []actor) {
	if w != w.worlds[0] {
		return nil
	}
	for i := range len(w.worlds) {
		x := &forwardedWriter{id: firstForwarded + i}
		x.loop = w.newLoop("forwarded", fmt.Sprint("forwarded-", i), 10*ms, 400*ms, x.next)
		all = append(all, x)
	}
	return all
}

func (x *forwardedWriter) next() {
	kinds := []string{"service-intentions", "service-defaults", "policy"}
	kind := kinds[x.rng.IntN(len(kinds))]
	x.count++
	op := lin.Op{Client: x.id, Call: x.w.Now(), Kind: lin.Put, Key: "primary/" + kind, Value: fmt.Sprintf("%d.%d", x.id, x.count)}
	switch {
	case kind == "policy" && !x.w.Options.ACLs:
		x.later()
	case kind == "policy" && !x.hasPolicy:
		create := &catalog.WritePolicy{Create: true, Policy: forwardedPolicyWith("")}
		x.w.askAny(x.rng, commandBy(managementSecret, create), func(resp *wire.Response) {
			x.hasPolicy = resp.Code == wire.OK // or it was there already
			x.later()
		})
	case x.rng.Chance(1, 3):
		x.read(kind, op)
	default:
		req := commandBy(managementSecret, forwardedCommand(kind, "forwarded="+op.Value))
		if x.rng.Chance(1, 2) {
			req.Write.Key = &wire.Key{}
			binary.BigEndian.PutUint64(req.Write.ID[:], uint64(x.id)<<32|uint64(x.count))
		}
		op.Outcome = lin.Failed
		x.write(req, op, 5)
	}
}

func forwardedPolicyWith(text string) catalog.Policy {
	return catalog.Policy{ID: forwardedPolicy, Name: forwardedName, Description: text, Compiled: acl.NewRules()}
}

func forwardedCommand(kind, text string) catalog.Command {
	if kind == "policy" {
		return &catalog.WritePolicy{Policy: forwardedPolicyWith(text)}
	}
	more := ""
	if kind == "service-intentions" {
		more = `,"Sources":[{"Name":"web","Action":"allow"}]`
	}
	cmd := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: kind, Name: forwardedName,
		Text: fmt.Sprintf(`{"Kind":%q,"Name":%q,"Meta":{"value":%q}%s}`, kind, forwardedName, text, more)}}
	if err := catalog.Prepare(cmd); err != nil {
		panic(err)
	}
	return cmd
}

// write sends a write to any agent. With a key it does so again, also when it has the outcome, which must stay the
// same.
func (x *forwardedWriter) write(req *wire.Request, op lin.Op, tries int) {
	from, attempt := x.w.worlds[x.rng.IntN(len(x.w.worlds))], *req
	if from != x.w && x.rng.Chance(1, 3) {
		attempt.Datacenter = x.w.Datacenter
	}
	from.askAny(x.rng, &attempt, func(resp *wire.Response) {
		switch {
		case resp.Code == wire.OK && op.Outcome == lin.Done:
			x.w.cover("a result was replayed")
			if resp.Result.Index != op.Index {
				x.w.fail("exactly once", "%s had the index %d, and then %d", op.Value, op.Index, resp.Result.Index)
			}
			tries = 0
		case resp.Code == wire.OK && resp.Result.Err != "":
			x.w.fail("workload", "%v was refused: %s", &op, resp.Result.Err)
		case resp.Code == wire.OK:
			op.Outcome, op.Index, op.Swapped = lin.Done, resp.Result.Index, true
		case resp.Code == wire.Unknown && op.Outcome != lin.Done:
			op.Outcome = lin.Unknown
		}
		if req.Write.Key != nil && tries > 0 && !x.over && x.w.Now()-op.Call < keysRepeatedFor {
			x.w.After(x.rng.Duration(ms, 300*ms), "forwarded", -1, func() { x.write(req, op, tries-1) })
			return
		}
		x.record(op)
	})
}

func (x *forwardedWriter) read(kind string, op lin.Op) {
	var q catalog.Query = &catalog.ConfigEntriesQuery{Kind: kind, Name: forwardedName, One: true}
	if kind == "policy" {
		q = &catalog.PoliciesQuery{ID: forwardedPolicy}
	}
	req := &wire.Request{Token: catalog.Fingerprint(managementSecret), Read: &wire.Read{Query: q}}
	x.w.askAny(x.rng, req, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			x.later()
			return
		}
		op.Kind, op.Value, op.Outcome, op.Index, op.Got = lin.Get, "", lin.Done, resp.Applied, map[string]string{}
		if v, ok := valueIn(resp.Answer.Value); ok {
			op.Got[op.Key] = v
		}
		x.record(op)
	})
}

func (x *forwardedWriter) record(op lin.Op) {
	op.Return = x.w.Now()
	x.w.history.Add(op)
	x.later()
}

// valueIn returns the value of a forwardedWriter in a command or in the result of a query.
func valueIn(v any) (string, bool) {
	text := ""
	switch v := v.(type) {
	case *catalog.WriteConfigEntry:
		text = v.Entry.Text
	case *catalog.WritePolicy:
		text = v.Policy.Description
	case []*catalog.ConfigEntry:
		for _, e := range v {
			text += e.Text
		}
	case []*catalog.Policy:
		for _, p := range v {
			text += p.Description
		}
	}
	if found := forwardedValue.FindStringSubmatch(text); found != nil {
		return found[1], true
	}
	return "", false
}

// uniqueValue matches the values of clients with a history. Each is written by one operation.
var uniqueValue = regexp.MustCompile(`^\d+\.\d+$`)

// checkOnce sees each committed command. Values do not depend on the product's IDs, and IDs cover all other writes.
func (c *checkers) checkOnce(cmd catalog.Command, data []byte, index uint64) {
	r, _ := cmd.(*catalog.Register)
	synced := r != nil && r.Node != "ext" // an agent registers its own services again and again
	if v, ok := writtenValue(cmd); ok && !synced && uniqueValue.MatchString(v) {
		c.verify("exactly once", c.once.Committed(v, index))
	}
	if stamp, ok := wire.StampOf(data); ok {
		c.verify("exactly once", c.once.Committed(fmt.Sprintf("%x", stamp.ID), index))
	}
}
