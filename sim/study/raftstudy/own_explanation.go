package raftstudy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"concord/internal/invariant"
	lin "concord/linearizability"
	"concord/linearizability/recorded"
)

// explain gives a history that is not linearizable to the checker of "sim check". It returns that checker's explanation, and the
// operations that contradict each other.
func (h *history) explain(name string) (text string, culprits []operation) {
	object := lin.Object{Name: name, Initial: recorded.Register(initialValue), History: &lin.History{}}
	byStart := map[time.Duration]operation{}
	for _, op := range h.operations {
		object.History.Add(h.checkable(op))
		byStart[time.Duration(op.start)] = op
	}
	found, ok := errors.AsType[*lin.Violation](object.Check(context.Background(), nil).Err)
	invariant.Check(ok, "the checker finds an order for a history of %s that has none", name)
	text = found.Error()
	for _, op := range found.Ops {
		culprits = append(culprits, byStart[op.Call])
	}
	if v := h.versions[culprits[len(culprits)-1].value]; v != nil && v.refused { // the checker leaves such a write out
		write := h.operations[v.write]
		text, culprits = fmt.Sprintf("%s Its write [%s] was refused.", text, write.source()), append(culprits, write)
	}
	return text, culprits
}

func (h *history) checkable(op operation) lin.Op {
	out := lin.Op{Client: int(op.client), Kind: lin.Put, Action: recorded.Write(op.value), Source: op.source(),
		Call: time.Duration(op.start), Return: time.Duration(op.end), Outcome: lin.Done}
	switch {
	case op.read:
		out.Kind, out.Action = lin.Get, recorded.Read(op.value)
	case h.versions[op.value].refused:
		out.Outcome = lin.Failed
	case op.end == 0:
		out.Outcome = lin.Unknown
	}
	return out
}

// source is how the drawing of the run names the operation.
func (op operation) source() string {
	return fmt.Sprintf("#%d at %s", op.request, nameOf(int(op.host)))
}
