// Package protocol is the interface between a distributed protocol and the machine that runs it. A [Node] that uses
// nothing but its [Env] runs unchanged in three places:
//
//   - on sockets and a disk, with package concord/protocol/runner;
//   - under seeded faults, with Test of package concord/sim/lab;
//   - through every order of events, with Explore of the same package.
//
// A node has three inputs: a message, its timer, and a client's request. The [Host] passes it one input at a time, so
// the node needs no locks. Its effects are messages, the timer, writes to its disk, and responses.
//
// A node must be deterministic. It starts no goroutine, takes the time from Env.Now and random numbers from Env.Rand,
// and does not let the order of a map decide what it sends.
//
// The network may lose, delay, reorder and duplicate messages, but does not change them. That also holds for the
// messages that a node sends to itself. A node may crash at any moment. It then starts again with only what it has saved.
//
// The folder examples has Paxos, Multi-Paxos, PigPaxos, EPaxos, ABD, primary-backup, chain replication, CRAQ, Rapid and
// Plumtree. Package concord/replica is a Node, too.
package protocol

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"time"

	"concord/prng"
	"concord/store/files"
	"concord/transport"
)

// Addr names a node.
type Addr = transport.Addr

// Protocol starts a node, for the first time or after a crash.
type Protocol func(*Env) (Node, error)

// Node is one machine's part in a protocol. It may also be a [Flusher], a [PeerWatcher], an [Interrupter], a [Leader],
// a [Specialist] or an io.Closer.
type Node interface {
	// OnMessage takes a message, which then belongs to the node.
	OnMessage(from Addr, message []byte)
	// OnTimer is called once when the time of the last SetTimer has come.
	OnTimer()
	// OnRequest takes a client's request. The node responds now, at a later input, or never.
	OnRequest(*Call)
}

// Flusher is a Node that batches. The host calls Flush after the start, and after each batch of inputs.
type Flusher interface{ Flush() }

// PeerWatcher is a Node that uses the transport's hints about broken connections.
type PeerWatcher interface{ OnPeerEvent(transport.Event) }

// Interrupter is a Node whose background work can end early. A host that waits for that work when the node stops calls
// Interrupt first. No input follows Interrupt, but the background work may run concurrently with it.
type Interrupter interface{ Interrupt() }

// Leader is a Node of a protocol that has leaders. A study, which measures protocols in a simulation (see package
// concord/cmd/sim/labstudy), sends its requests to the leader, and aims faults at the leader.
type Leader interface {
	// Leads returns the highest term, ballot or view that the node knows, and whether it considers itself the leader.
	Leads() (term uint64, leads bool)
}

// Specialist is a Node of a protocol whose nodes have different roles, such as the head and the tail of a chain. A
// study sends each request to a random node whose role accepts that kind of request, and names the role that limits the
// throughput.
type Specialist interface{ Role() Role }

// Role is what a node does for clients now. A node that takes neither reads nor writes gets no requests from a study.
type Role struct {
	Name          string
	Reads, Writes bool
}

// Timeouts are the timeouts of a protocol with elections. A study gives a protocol the same timeouts as it gives Raft.
type Timeouts struct {
	// A node campaigns after a random time without a leader, from Election to Election+Spread.
	Election, Spread time.Duration
	// Heartbeat is the time between two heartbeats.
	Heartbeat time.Duration
}

// Never is the argument of SetTimer for a timer that does not fire.
const Never = time.Duration(math.MaxInt64)

// Host carries out the effects of a node. The runner and the lab implement it.
type Host interface {
	// Now is the time since an arbitrary origin. Each node has its own clock. The clock never goes back, except at a
	// restart. Clocks drift, so a lease needs a margin.
	Now() time.Duration
	// SetTimer makes the host call OnTimer when at least the given time has passed. It replaces the previous timer, so
	// SetTimer(Never) cancels the timer.
	SetTimer(after time.Duration)
	// SendOn is like [Env.Send], but uses the given lane. A message does not wait behind the messages of other lanes.
	SendOn(lane transport.Lane, to Addr, message []byte)
	// Background runs work concurrently with the node, so work must not touch the node's state. When work has returned,
	// the host calls done as an input of the node, so done may touch the state.
	Background(work, done func())
	// Stop stops the node with an error. The node's later effects are dropped.
	Stop(error)
}

// Env is all that a node may use of the world.
type Env struct {
	Host
	// Self is this node's address. Peers are the addresses of all nodes, including Self, in the same order at each node.
	// The runner and the lab sort them. A study lists them by the numbers of its hosts, which its regions and events
	// follow. Nodes may share Peers, so change only a copy.
	Self  Addr
	Peers []Addr
	Rand  *prng.Rand
	Log   *slog.Logger
	// Files and Dir are the file system and the node's directory, for a node that needs more than Save. Dir exists
	// already.
	Files files.FS
	Dir   string
}

// Send sends a message to a node, which may be this node itself. The message must not be changed afterwards.
func (e *Env) Send(to Addr, message []byte) { e.SendOn(transport.Ordinary, to, message) }

// SendJSON sends a value as JSON, which the lab's traces can show. Only exported fields are sent.
func (e *Env) SendJSON(to Addr, v any) {
	p, err := json.Marshal(v)
	if err != nil {
		e.Stop(fmt.Errorf("protocol: cannot send a %T: %w", v, err))
		return
	}
	e.Send(to, p)
}

// Save replaces the node's durable state with a value, as JSON. It returns when the value is on the disk, so later
// messages may rely on its durability. If the disk fails, the node stops.
func (e *Env) Save(v any) {
	p, err := json.Marshal(v)
	if err == nil && string(p) == "{}" {
		err = errors.New("it has no exported field")
	}
	if err == nil {
		err = files.Replace(e.Files, e.stateFile(), bytes.NewReader(p))
	}
	if err != nil {
		e.Stop(fmt.Errorf("protocol: cannot save a %T: %w", v, err))
	}
}

// Load reads the last saved value into v. At the first start it leaves v as it is.
func (e *Env) Load(v any) error {
	p, err := files.Read(e.Files, e.stateFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = errors.Join(json.Unmarshal(p, v), files.SyncDir(e.Files, e.Dir)) // a killed process may not have synced
	}
	if err != nil {
		return fmt.Errorf("protocol: cannot load %s: %w", e.stateFile(), err)
	}
	return nil
}

func (e *Env) stateFile() string { return filepath.Join(e.Dir, "state.json") }
