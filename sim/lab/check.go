package lab

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	lin "concord/linearizability"
)

// searchLimit bounds the search for one run.
const searchLimit = 30 * time.Second

// checked is a history as the checker gets it.
type checked struct {
	object   lin.Object
	findings []lin.Finding // of its keys
	finding  lin.Finding   // the last of those
	hint     string        // for a violation
	blamed   *record       // the operation of a violation that needed no search
}

func newChecked(initial lin.State, records []record, action func(*record) lin.Action) *checked {
	c := &checked{object: lin.Object{Name: "the nodes", Initial: initial, History: &lin.History{}}}
	var busyUntil []time.Duration // of the lanes in the report
	for _, r := range slices.SortedStableFunc(slices.Values(records), byCall) {
		lane := slices.IndexFunc(busyUntil, func(t time.Duration) bool { return t < r.call })
		if lane < 0 {
			lane, busyUntil = len(busyUntil), append(busyUntil, 0)
		}
		busyUntil[lane] = r.ret
		op := lin.Op{Client: lane + 1, Kind: lin.Put, Call: r.call, Return: r.ret, Outcome: r.outcome,
			Node: string(nameOf(r.node)), Action: action(&r)}
		if r.read {
			op.Kind = lin.Get
		}
		c.object.History.Add(op)
	}
	return c
}

// conflict returns the calls of the operations that show a violation, the one that does not fit last.
func (c *checked) conflict() (calls []time.Duration) {
	if c.blamed != nil {
		return []time.Duration{c.blamed.call}
	}
	if found, ok := errors.AsType[*lin.Violation](c.finding.Err); ok {
		for _, op := range found.Ops {
			calls = append(calls, op.Call)
		}
	}
	return calls
}

func byCall(a, b record) int { return cmp.Compare(a.call, b.call) }

// judge checks a history. thorough spends more time on what only shows by chance.
func judge(s subject, h *history, thorough bool) (*checked, *Violation) {
	c, v := s.check(h, thorough)
	ctx, cancel := context.WithTimeout(context.Background(), searchLimit)
	defer cancel()
	c.search(ctx)
	found, isViolation := errors.AsType[*lin.Violation](c.finding.Err)
	switch {
	case v != nil || c.finding.Err == nil:
	case isViolation:
		v = violated("linearizability", "%s%s", found.Text, c.hint)
	default:
		v = violated("undecided", "%v: make fewer Requests", c.finding.Err)
	}
	return c, v
}
