// Package catalog is the replicated state machine: nodes, services, health checks, coordinates, the KV store, sessions,
// prepared queries, ACLs, config entries, the mesh CA, peerings and the autopilot configuration. Records have the names
// and the JSON of Consul's HTTP API (https://developer.hashicorp.com/consul/api-docs).
//
// Commands change an ordered key-value state, and queries read it. Nothing else has an influence, neither time nor
// chance nor the order of maps. So the same commands lead to the same bytes on every server. DESIGN.md says how it is
// made.
package catalog

import (
	"fmt"
	"slices"
	"time"

	"concord/catalog/level"
	"concord/internal/field"
)

// View is the ordered key-value state that queries read. store.Reader has these methods.
type View interface {
	Get(key []byte) (value []byte, ok bool, err error)
	Scan(lo, hi []byte, fn func(key, value []byte) bool) error
	Last(lo, hi []byte) (key, value []byte, ok bool, err error)
}

// Txn is the state that commands change. It reads its own writes, and copies their keys and values. store.Batch has
// these methods.
type Txn interface {
	View
	writer
}

type writer interface {
	Set(key, value []byte) error
	Delete(key []byte) error
	DeleteRange(lo, hi []byte) error
}

// applier applies one command. After an error its writes do nothing.
type applier struct {
	reader
	txn   Txn
	index uint64
	// format is the format level of the data. Servers of that release may apply the same command, and must store the
	// same bytes. So a correction of what a command stores waits for the level of its release.
	format uint8
	// created is the index at which a restored record was created; 0: commands create records now.
	created uint64
	// nextTTL is that of the key that is being written.
	nextTTL TTL
	// unwatched is a state that nobody reads yet. Then topics do not matter.
	unwatched bool
	topics    []Topic
	// live has the topics touched so far, except those of live keys; false if they were retired afterwards.
	live map[Topic]bool
	// elements are the nodes, instances and checks touched so far.
	elements []touchedElement

	// bare is a node that the command made, as part of a key. It has no check yet, and no service but the command's. So
	// nothing needs to look for them.
	bare string
	// sessionsByCheck is indexSessions, while a node is deleted or gets many checks; nil at other times. Without it each
	// check would read all sessions of the node.
	sessionsByCheck map[string][][]byte
	// servicesTouched has, while a node gets many checks, the nodes whose services a check has touched; nil at other
	// times. Without it each check would read all services of the node.
	servicesTouched map[string]bool
	// followed is the instance whose checks are getting its new name or tags; nil at other times.
	followed *NodeService
	// firstFree has, while many services get virtual addresses, where the last search after an address has ended; nil at
	// other times. Without it each search would read all taken addresses.
	firstFree map[uint32]uint32

	maxGraves, graveBatch uint64

	known *CommandCache // nil: rights are looked up each time
	by    *Rights       // of the client; nil: the servers themselves do it
	time  time.Time     // when the leader took a client's command in

	datacenter string // of the server that took it in
	beforeLog  bool   // the command is only tried, so no other server has to decide in the same way

	recorder

	writer   field.Coder
	buffer   []byte // of the last value that was set
	replaced []byte // see replacedEntry
}

// Apply applies the command at an index of the log, which must be greater than that of any earlier command. It returns
// the outcome and the topics that were touched. Wake their watchers once txn is committed. A command that
// changes nothing touches nothing. An error means that the state is corrupt, or cannot be read or written; txn must
// then be abandoned.
//
// known may keep the rights of clients between the commands of one state; nil keeps none.
func Apply(txn Txn, index uint64, cmd Command, known *CommandCache) (Result, []Topic, error) {
	return ApplyFrom(txn, index, Origin{}, cmd, known)
}

// ApplyFrom is Apply for a command with an origin, which the history records.
func ApplyFrom(txn Txn, index uint64, origin Origin, cmd Command, known *CommandCache) (Result, []Topic, error) {
	return ApplyAt(level.Newest, txn, index, origin, cmd, known)
}

// ApplyAt is ApplyFrom for data of a format level. It stores what the release of that level stores.
func ApplyAt(format uint8, txn Txn, index uint64, origin Origin, cmd Command, known *CommandCache) (Result, []Topic, error) {
	a := known.applier()
	defer a.recycle()
	a.format, a.view, a.txn, a.index, a.known, a.origin = format, txn, txn, index, known, origin
	a.maxGraves, a.graveBatch = maxGraves, graveBatch
	if known != nil {
		a.elements = known.elements[:0]
		defer func() { known.elements = a.elements }()
	}
	return a.apply(cmd)
}

// applier returns an empty applier, with the memory of the last one if there is a cache.
func (k *CommandCache) applier() *applier {
	if k == nil {
		return new(applier)
	}
	return &k.spare
}

// Bounds of the memory that the next command reuses.
const (
	reusedItems = 64
	reusedBytes = 1 << 20
)

// recycle empties the applier. It keeps nothing of the command but memory.
func (a *applier) recycle() {
	live, topics, changes, buffer, replaced := a.live, a.topics, a.changes, a.buffer, a.replaced
	if *a = (applier{}); max(len(topics), len(changes)) <= reusedItems && max(cap(buffer), cap(replaced)) <= reusedBytes {
		clear(live)
		clear(topics)
		clear(changes)
		a.live, a.topics, a.changes, a.buffer, a.replaced = live, topics[:0], changes[:0], buffer, replaced[:0]
	}
}

func (a *applier) apply(cmd Command) (Result, []Topic, error) {
	if err := cmd.validate(); err != nil {
		return Result{Err: err.Error(), Index: a.index}, nil, nil
	}
	a.openHistory()
	a.cause = causeOf(cmd)
	result := cmd.apply(a)
	a.closeHistory()
	result.TooLarge = a.wasTooLarge()
	if result.Index = a.index; a.origin.Limited && a.spending.budgets[queueKeys].dropped {
		result.Tree = &TreeDeletion{}
	}
	if result.Txn != nil && slices.ContainsFunc(a.changes, func(c recordedChange) bool { return c.leavesGap() }) {
		result.Tree = &TreeDeletion{} // one of its trees was too large by itself
	}
	if a.err != nil {
		return Result{}, nil, fmt.Errorf("catalog: apply %T at index %d: %w", cmd, a.index, a.err)
	}
	return result, append([]Topic(nil), a.topics...), nil
}

func (a *applier) set(key, value []byte) {
	if a.err == nil {
		a.fail(a.txn.Set(key, value))
	}
}

func (a *applier) setRecord(key []byte, r record) {
	a.buffer = encodeWith(&a.writer, a.buffer, r)
	a.set(key, a.buffer)
}

func (a *applier) delete(key []byte) {
	if a.err == nil {
		a.fail(a.txn.Delete(key))
	}
}

func (a *applier) deleteRange(lo, hi []byte) {
	if a.err == nil {
		a.fail(a.txn.DeleteRange(lo, hi))
	}
}
