// Package linearizability records the requests and responses of a cluster's clients. It decides whether a single copy
// of the data could have given those responses (Herlihy and Wing, "Linearizability", TOPLAS 1990).
//
// Three checks, called tiers, take the same history. [Witness] replays the history in the order of the Raft indexes in
// the responses. It is complete and fast, but it trusts those indexes. [Gated] lets the checker Porcupine search for an
// order of the operations that agrees with the indexes. [BlackBox] ignores the indexes, and searches key by key and
// then across keys.
//
// An operation with an unknown outcome may have taken effect at any time after it began, or never. A search that could
// not be finished is a failure, and its error wraps [ErrUndecided].
//
// # Checking a store of your own
//
// Let several clients use a few keys while you inject faults. Each written value must be unique. A client reads one
// shared clock before and after each call, and adds an [Op] to the [History]. The operation's outcome is [Failed] only
// if the store certainly did nothing: a timeout is [Unknown]. At the end give [History.Ops] to [BlackBox], which needs
// no indexes, and the verdict to a [Report]. If the verdict is undecided, use fewer clients, or move on to a new prefix
// of keys now and then.
package linearizability

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"
)

// Kind is what an operation does to the ordered map of keys that a history is about.
type Kind uint8

const (
	Get Kind = iota + 1
	List
	Put
	CAS // puts Value if the key's value is Expect; an empty Expect means that the key must not exist
	Delete
	DeleteTree
	Txn // a CAS that, if it takes effect, puts Value at the keys in Also, too
)

var kindNames = map[Kind]string{Get: "get", List: "list", Put: "put", CAS: "cas", Delete: "delete", DeleteTree: "delete-tree", Txn: "txn"}

// String returns the operation's name.
func (k Kind) String() string { return kindNames[k] }

// Reads reports whether operations of the kind change nothing.
func (k Kind) Reads() bool { return k == Get || k == List }

// Outcome is how an operation ended for its client.
type Outcome uint8

const (
	// Done means that the client got a response.
	Done Outcome = iota + 1
	// Failed means that the operation certainly had no effect.
	Failed
	// Unknown means that the operation may or may not have had an effect, and may still have one.
	Unknown
)

var outcomeNames = map[Outcome]string{Done: "done", Failed: "failed", Unknown: "unknown"}

// String returns the outcome's name.
func (o Outcome) String() string { return outcomeNames[o] }

// Op is one operation of one client. Every written value is unique in its history.
type Op struct {
	Client  int
	Kind    Kind
	Key     string // the key or, for List and DeleteTree, the prefix
	Value   string
	Expect  string
	Also    []string // the further keys that a Txn writes
	Call    time.Duration
	Return  time.Duration
	Outcome Outcome

	// The next four fields are the response to an operation that is Done.
	Swapped bool              // whether a CAS or Txn took effect
	Got     map[string]string // the keys and values that a Get or List found
	Index   uint64            // a write's index in the log, or the applied index that a read saw; 0 if unknown
	Node    string            // the server that responded

	// The next two fields are for a read over Consul's HTTP API, whose responses do not have the applied index.
	Modified   map[string]uint64 // the ModifyIndex of each key in Got
	QueryIndex uint64            // X-Consul-Index, the index of the result's last change; 0 if unknown

	// Action and Source are for an operation on an Object.
	Action Action
	Source string // where a file records the operation, such as "line 7"

	number int // in its history, from 1 on
}

func (op *Op) onPrefix() bool { return op.Kind == List || op.Kind == DeleteTree }
func (op *Op) compares() bool { return op.Kind == CAS || op.Kind == Txn }
func (op *Op) refused() bool  { return op.compares() && op.Outcome == Done && !op.Swapped }

// puts tells whether the operation may have written its value.
func (op *Op) puts() bool { return op.Kind == Put || op.compares() && !op.refused() }

// keys are those that the operation names, or its prefix.
func (op *Op) keys() []string {
	if !op.compares() {
		return []string{op.Key}
	}
	return append([]string{op.Key}, op.Also...)
}

// forever is the return time of an operation with an unknown outcome.
const forever = time.Duration(math.MaxInt64 / 2)

// History collects operations. It is safe for concurrent use.
type History struct {
	mu  sync.Mutex
	ops []Op
}

// Add records an operation that ended, or whose client gave up. The checks refuse a CAS or Txn without an Outcome, and
// treat any other operation without an Outcome as Done.
func (h *History) Add(op Op) {
	if op.Outcome == Unknown {
		op.Return = forever
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	op.number = len(h.ops) + 1
	h.ops = append(h.ops, op)
}

// Ops returns the operations that a check must explain, in the order in which they began. It leaves out failed
// operations, and reads without a response.
func (h *History) Ops() []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return counting(h.ops)
}

// counting does the work of [History.Ops], also for operations that no History has collected.
func counting(ops []Op) []Op {
	var kept []int
	for i := range ops {
		if op := &ops[i]; op.Outcome != Failed && (op.Outcome != Unknown || !op.Kind.Reads()) {
			kept = append(kept, i)
		}
	}
	slices.SortFunc(kept, func(a, b int) int { return cmp.Or(cmp.Compare(ops[a].Call, ops[b].Call), a-b) })
	out := slices.Grow([]Op(nil), len(kept))
	for n, i := range kept {
		if out = append(out, ops[i]); ops[i].Outcome == Unknown {
			out[n].Return = forever
		}
	}
	return out
}

// Len is the number of all operations recorded.
func (h *History) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// All returns every operation recorded.
func (h *History) All() []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ops)
}

// validate refuses the operations whose answers the model would not judge.
func validate(ops []Op) error {
	for i := range ops {
		switch op := &ops[i]; {
		case op.compares() && op.Outcome.String() == "":
			return fmt.Errorf("%s has no outcome: set its Outcome to Done, Failed or Unknown", op.describe())
		case op.Return < op.Call && op.Outcome != Unknown && op.Outcome != Failed:
			return fmt.Errorf("%s returns before its call: set Call and Return from one clock", op.describe())
		}
	}
	return nil
}
