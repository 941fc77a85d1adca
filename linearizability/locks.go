package linearizability

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// LockKind is what a client did to a lock.
type LockKind uint8

const (
	Acquire LockKind = iota
	Release
	EndSession // the session expired or was destroyed, which frees its locks
)

// LockOp is an operation on a lock. Its outcome is Done if it took effect, and Failed if the lock was in another state.
// With Unknown it may have taken effect at any time after Call.
type LockOp struct {
	Kind         LockKind
	Key, Session string
	Token        uint64 // the LockIndex that Acquire got
	Outcome      Outcome
	Call, Return time.Duration
}

// lock is the state of a lock.
type lock struct {
	holder  string
	token   uint64 // the greatest that a client got
	unsure  bool   // the holder has a greater one, which it did not learn
	delayed bool   // a session ended that held it, and others may have to wait
}

// step returns the states that an operation can lead to, none if it contradicts the state.
func (l lock) step(op *LockOp) []any {
	after, possible := l, true
	switch op.Kind {
	case Acquire:
		possible = l.holder == "" || l.holder == op.Session
		if op.Outcome == Done {
			possible = possible && l.grants(op)
		}
		after = lock{holder: op.Session, token: max(l.token, op.Token), unsure: op.Outcome == Unknown}
	case Release:
		possible = l.holder == op.Session
		after.holder = ""
	case EndSession:
		if l.holder == op.Session {
			after.holder, after.delayed = "", true
		}
	}
	switch {
	case op.Outcome == Unknown && possible:
		return []any{after, l}
	case op.Outcome == Done && possible:
		return []any{after}
	case op.Outcome == Done, possible && !(op.Kind == Acquire && l.delayed):
		return nil
	}
	return []any{l}
}

// grants tells whether an Acquire can have got its token: the holder's own again, or a new one.
func (l lock) grants(op *LockOp) bool {
	if l.holder == op.Session && !l.unsure {
		return op.Token == l.token
	}
	return op.Token > l.token
}

// Locks checks that the operations on locks are linearizable, with Porcupine. It searches for an order in which each
// lock has one holder at a time, and each holder has a greater token than all earlier holders.
func Locks(ops []LockOp, timeout time.Duration) error {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{lock{}} },
		Step: func(state, in, _ any) []any { return state.(lock).step(in.(*LockOp)) },
	}
	byKey := map[string][]porcupine.Operation{}
	var last time.Duration
	for i := range ops {
		last = max(last, ops[i].Call, ops[i].Return)
	}
	for i := range ops {
		op := &ops[i]
		if op.Outcome.String() == "" {
			return fmt.Errorf("operation %d on lock %s has no outcome: set its Outcome to Done, Failed or Unknown", i, op.Key)
		}
		end := op.Return
		if op.Outcome == Unknown {
			end = last + 1
		}
		byKey[op.Key] = append(byKey[op.Key],
			porcupine.Operation{ClientId: i, Input: op, Call: int64(op.Call), Return: int64(end)})
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		switch porcupine.CheckOperationsTimeout(model.ToModel(), byKey[key], timeout) {
		case porcupine.Illegal:
			return fmt.Errorf("the history of lock %s is not linearizable: %d operations", key, len(byKey[key]))
		case porcupine.Unknown:
			return fmt.Errorf("%w after %v: the history of lock %s is too hard, shorten it", ErrUndecided, timeout, key)
		}
	}
	return nil
}
