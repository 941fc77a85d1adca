package lab

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"concord/prng"
	"concord/protocol"
	"concord/raft"
	"concord/replica"
	"concord/sim/trace"
	"concord/sim/trace/describe"
)

// Client is what an operation gets. It is also the context for its calls, and ends with its timeout.
type Client[M any] struct {
	context.Context
	// Replica is the server that the operation runs at, and Machine is that server's state machine.
	Replica *replica.Replica
	Machine M
	// Rand draws the operation's keys and values.
	Rand *prng.Rand
}

// Operations are what clients do, by name. Let each call the code that your program runs. It must start no goroutine,
// and depend only on its Client.
//
// The lab checks each command by itself, and then runs the operation again to check what it has returned. So an
// operation must have no other effects.
//
//   - An operation that reads once and has no command must return what it returns on a single machine, in a state
//     that is linearizable. That machine takes itself for the leader.
//   - Any other operation gets the same results for its commands again, and must return the same although its machine
//     now has every command that was acknowledged before each call.
//   - An error fails the test unless it wraps one that the Replica has returned, or the operation also returns it when
//     it runs alone on a single machine, such as "not found". If only other clients can cause an error and you expect
//     it, such as the conflict of a compare-and-set after a read, return it as the value: return err, nil.
//
// The lab counts an operation as unchecked if it makes other calls the second time, as one does that puts the time
// into a command, or if it returns an error of its own after a call that failed or was neither a command nor a read.
type Operations[M any] map[string]func(Client[M]) (any, error)

// Machine returns the system of a replicated state machine. Its model is one machine from newMachine that gets each
// command once. Besides the other faults, servers join, are removed, lose their disks and hand over leadership.
//
// The lab checks that Apply is deterministic, that Snapshot and Restore keep all of the state, that each command is
// applied once, and that reads are linearizable. It sees the state only through results, reads and System.Invariant.
// Only Test can let hours pass between two commands, which shows a use of time.Now. When all faults have ended, all
// servers must catch up, and each operation must end before its timeout.
//
// The lab makes many machines. It closes each one that is an io.Closer.
func Machine[M replica.StateMachine](newMachine func() M, operations Operations[M]) *System {
	m := &ownMachine{names: slices.Sorted(maps.Keys(operations)),
		create: func() replica.StateMachine { return newMachine() },
		run: func(ctx context.Context, r request, server protocol.Caller, machine any) (any, error) {
			return operations[r.text](Client[M]{ctx, replica.Connect(server), machine.(M), prng.New(r.seed)})
		}}
	s := &System{subject: m}
	if newMachine == nil || len(operations) == 0 {
		s.err = errors.New("lab: Machine needs a function that returns a new machine, and at least one operation")
	}
	return s
}

type ownMachine struct {
	names  []string
	create func() replica.StateMachine
	run    func(ctx context.Context, r request, server protocol.Caller, machine any) (any, error)
}

// open returns a new state machine. All that the lab uses come from here, and go to close.
func (m *ownMachine) open() replica.StateMachine { return m.create() }

func (m *ownMachine) close(machine replica.StateMachine) {
	if c, ok := machine.(io.Closer); ok {
		_ = c.Close() // its state is no longer needed
	}
}

// start makes the bounds of a server small, so that short runs have snapshots in many chunks, and reads of the log.
func (m *ownMachine) start(p *process, tuning *prng.Rand) (protocol.Node, error) {
	var o replica.Options
	o.SnapshotBytes = 128 << tuning.IntN(5)
	o.Raft.MaxAppendBytes, o.Raft.CacheBytes = 128<<tuning.IntN(6), 128<<tuning.IntN(8)
	p.machine, p.commands = m.open(), 0
	return replica.Protocol(&observed{p.machine, p}, o)(&p.env)
}

func (m *ownMachine) stop(p *process) { m.close(p.machine) }

func (m *ownMachine) kind(request string) string { return request }

func (m *ownMachine) kinds(*prng.Rand, int) []string { return slices.Clone(m.names) }

func (m *ownMachine) shape(message []byte) string { return m.detail(message).Type }

func (m *ownMachine) draw(r *prng.Rand, _ int) string { return m.names[r.IntN(len(m.names))] }

func (m *ownMachine) describe(message []byte) string { return replica.Describe(message) }

func (m *ownMachine) detail(message []byte) trace.Detail {
	if decoded, ok := replica.RaftMessage(message); ok {
		return describe.RaftMessage(&decoded)
	}
	kind, text, _ := strings.Cut(replica.Describe(message), " ")
	return trace.Detail{Type: kind, Text: text}
}

func (m *ownMachine) status(p *process) *trace.Status {
	type inspected interface {
		Inspect() (*raft.Node, func(raft.ID) string)
	}
	return new(describe.RaftNode(p.node.(inspected).Inspect()))
}

// commandID is the number of a request, and which of its records the command has.
type commandID struct{ request, nth uint32 }

// application is a command that one machine has applied.
type application struct {
	server          protocol.Addr
	index           uint64
	id              commandID
	command, result string
}

// observed notes what a machine applies. Commands come with their ID in front.
type observed struct {
	replica.StateMachine
	p *process
}

func (o *observed) Apply(index uint64, command []byte) []byte {
	a := application{server: o.p.env.Self, index: index, command: string(command[8:]),
		id: commandID{binary.BigEndian.Uint32(command), binary.BigEndian.Uint32(command[4:])}}
	result := o.StateMachine.Apply(index, command[8:])
	a.result = string(result)
	o.p.applied, o.p.commands = append(o.p.applied, a), int(index)
	if h, ok := o.p.env.Host.(*host); ok { // commands take time, so a server may interrupt a batch
		h.clock.Change(h.w.time.Now(), h.clock.Rate(), h.diskDelay/4)
	}
	return result
}

func (o *observed) Snapshot() io.WriterTo {
	state := o.StateMachine.Snapshot()
	if state == nil {
		return nil
	}
	return countedSnapshot{uint64(o.p.commands), state}
}

func (o *observed) Restore(r io.Reader) error {
	var commands uint64
	if err := binary.Read(r, binary.BigEndian, &commands); err != nil {
		return err
	}
	o.p.commands = int(commands)
	return o.StateMachine.Restore(r)
}

// countedSnapshot has the number of commands in front of the state.
type countedSnapshot struct {
	commands uint64
	state    io.WriterTo
}

func (s countedSnapshot) WriteTo(w io.Writer) (int64, error) {
	head, err := w.Write(binary.BigEndian.AppendUint64(nil, s.commands))
	if err != nil {
		return int64(head), err
	}
	rest, err := s.state.WriteTo(w)
	return int64(head) + rest, err
}
