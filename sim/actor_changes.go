package sim

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/sim/invariants"
)

// changeReader keeps a copy of a list, and asks only for changes. It asks another agent each time, so that the next
// answer may come from a server that has restarted, or that was behind.
type changeReader struct {
	idle
	w     *World
	rng   *prng.Rand
	query catalog.Query
	rule  invariants.Copies
	index uint64
	copy  map[string]string // elements as JSON, by their names

	noted     any // the list that noteState saw last
	notedText string
}

// nameEnd follows a key or a node in the name of an element.
const nameEnd = "\x00"

func changeReaders(w *World) (all []actor) {
	queries := []catalog.Query{&catalog.KVListQuery{Prefix: "k"}, &catalog.KVKeysQuery{}, &catalog.NodesQuery{},
		&catalog.HealthServiceQuery{Service: "local", PassingOnly: true}, &catalog.ServiceNodesQuery{Service: "local"},
		&catalog.StateChecksQuery{State: catalog.HealthPassing}}
	rng := w.rng.Fork("copiers")
	first := rng.IntN(len(queries))
	for id := range 2 {
		c := &changeReader{w: w, rng: rng.Fork(strconv.Itoa(id)), query: queries[(first+id)%len(queries)]}
		all, w.checks.readers = append(all, c), append(w.checks.readers, c)
	}
	return all
}

func (c *changeReader) start() { c.later(time.Second) }

func (c *changeReader) later(most time.Duration) {
	c.w.After(c.w.paced(c.rng.Duration(0, most)), "copier", -1, c.ask)
}

func (c *changeReader) ask() {
	levels := []wire.Consistency{wire.Default, wire.Stale, wire.Consistent}
	read := &wire.Read{Query: &catalog.SinceQuery{Query: c.query, Since: c.index},
		Consistency: levels[c.rng.IntN(len(levels))]}
	if c.rng.Chance(2, 3) {
		read.MinIndex, read.Wait = c.index, c.rng.Duration(100*ms, 5*time.Second)
	}
	c.w.askAny(c.rng, &wire.Request{Read: read}, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			c.learn(resp)
		}
		c.later(300 * ms)
	})
}

// learn does what the documentation tells clients to do.
func (c *changeReader) learn(resp *wire.Response) {
	changes := resp.Answer.Value.(*catalog.Changes)
	if changes.Since == 0 {
		c.copy = map[string]string{}
		c.w.cover("a reader of changes got the whole list")
	} else if len(changes.Removed) > 0 {
		c.w.cover("a reader of changes got a removal")
	}
	for _, r := range changes.Removed {
		if r.Prefix != "" {
			maps.DeleteFunc(c.copy, func(name, _ string) bool { return strings.HasPrefix(name, r.Prefix) })
		}
		delete(c.copy, r.Key+r.Node+nameEnd+r.ServiceID+r.CheckID)
	}
	maps.Copy(c.copy, elements(changes.Changed))
	c.index = resp.Applied
	c.w.checks.verify("copies", c.rule.Has(c.index, listText(c.copy)))
}

// elements are those of a list, as JSON, by their names.
func elements(list any) map[string]string {
	all, out := reflect.ValueOf(list), map[string]string{}
	for i := range all.Len() {
		name := ""
		switch e := all.Index(i).Interface().(type) {
		case string:
			name = e + nameEnd
		case *catalog.DirEntry:
			name = e.Key + nameEnd
		case *catalog.Node:
			name = e.Node + nameEnd
		case *catalog.ServiceNode:
			name = e.Node + nameEnd + e.ServiceID
		case *catalog.CheckServiceNode:
			name = e.Node.Node + nameEnd + e.Service.ID
		case *catalog.HealthCheck:
			name = e.Node + nameEnd + e.CheckID
		}
		text, err := json.Marshal(all.Index(i).Interface())
		if err != nil {
			panic(err)
		}
		out[name] = string(text)
	}
	return out
}

// noteState notes the list in the state of a server that has just applied something.
func (c *changeReader) noteState(h *Host) {
	if c.rule.Knows(h.disk.machine.Index()) {
		return
	}
	answer, index, err := h.disk.machine.Read(c.query)
	c.w.checks.verify("storage", err)
	if err != nil {
		return
	}
	c.w.checks.verify("same state", sameAsWhole(h.disk.machine, c.query, answer.Value))
	if !reflect.DeepEqual(answer.Value, c.noted) { // most entries change another list
		c.noted, c.notedText = answer.Value, listText(elements(answer.Value))
	}
	c.rule.Was(index, c.notedText)
}

// sameAsWhole compares a refreshed list of instances with one that is read whole.
func sameAsWhole(m *machine.Machine, q catalog.Query, list any) error {
	if _, refreshed := q.(*catalog.HealthServiceQuery); !refreshed {
		return nil
	}
	whole, _, err := m.Evaluate(q)
	if err != nil {
		return err
	}
	return invariants.SameAsStored(q, list, whole.Value)
}

func listText(elements map[string]string) string {
	return "[" + strings.Join(slices.Sorted(maps.Values(elements)), ",") + "]"
}

// missed compares the copy with the leader's state.
func (c *changeReader) missed() string {
	answer, err := c.w.readLeader(c.query)
	if err != nil {
		return err.Error()
	}
	if !maps.Equal(c.copy, elements(answer.Value)) {
		return fmt.Sprintf("a copy of %s is behind:%s", invariants.Brief(c.query),
			invariants.Difference("the copy", json.RawMessage(listText(c.copy)), "the leader's list", answer.Value))
	}
	return ""
}
