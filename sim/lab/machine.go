package lab

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"concord/prng"
	"concord/protocol"
	"concord/raft"
	"concord/raft/rafttest"
	"concord/replica"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/spec"
)

// Client is what an operation gets. It is also the context for the operation's calls, and is done after System.Timeout.
type Client[M any] struct {
	context.Context
	// Replica is the server that the operation runs at, and Machine is that server's state machine.
	Replica *replica.Replica
	Machine M
	// Rand draws the operation's keys and values.
	Rand *prng.Rand
}

// Lead waits until this server leads, and runs one step of a duty of [replica.Replica.Lead]. A whole duty would wait
// for timers, which an operation cannot do.
func (c Client[M]) Lead(step func(ctx context.Context, term uint64) error) error {
	ctx, cancel := context.WithCancel(c)
	defer cancel()
	var result *error
	err := c.Replica.Lead(ctx, func(ctx context.Context, term uint64) {
		defer cancel()
		result = new(step(ctx, term))
	})
	return *cmp.Or(result, &err)
}

// Operations are what clients do, by name. Let each operation call the code that your program runs. An operation must
// start no goroutine, and depend only on its Client.
//
// The lab checks each command by itself, and then runs the operation again to check what it has returned. So an
// operation must have no other effects.
//
//   - An operation that reads once and has no command must return what it returns on a single machine, in a state that
//     is linearizable. That machine considers itself the leader, so return no term or address.
//   - In its second run, any other operation gets the same results for its commands as in the first run. It must return
//     the same value, although its machine now has every command that was acknowledged before each call.
//   - An error fails the test unless it wraps an error that the Replica has returned, or the operation also returns it
//     when it runs alone on a single machine, such as "not found". If only other clients can cause an error and you
//     expect it, such as the conflict of a compare-and-set after a read, return it as the value: return err, nil.
//
// The lab counts an operation as unchecked, and go test -v prints that count, in these cases:
//
//   - It returns an error of its own that does not fail the test. Such an error may also report a state that was
//     damaged before, so a check of the state belongs in System.Invariant.
//   - It returns no error although its last command has failed.
//   - It makes other calls the second time, for example because it puts the time into a command.
//
// Only the lab's Timeout ends a call. The deadline of another context is in real time, and is ignored.
type Operations[M any] map[string]func(Client[M]) (any, error)

// Machine returns the system of a replicated state machine. Its model is one machine from newMachine that gets each
// command once. Besides the other faults, servers join, are removed, lose their disks and hand over leadership.
//
// The lab checks that Apply is deterministic, that Snapshot and Restore keep all of the state, that each command is
// applied once, and that reads are linearizable. It sees the state only through results, reads and System.Invariant.
// Only Test can let hours pass between two commands, which shows a use of time.Now. When all faults have ended, all
// servers must catch up, and one of them must carry out each operation without an error of its own. The same is
// demanded while a minority of the servers is down.
//
// The lab makes many machines, and calls all their methods in one goroutine, so no method may wait for a snapshot's
// WriteTo. It closes each machine that is an io.Closer.
//
// A [replica.Durable] machine gets a real folder in TMPDIR, which is fastest on a file system in memory. A power cut
// may return the machine to its state at the last Sync. The lab also checks that a restart keeps all of the state, and
// that Open accepts the files of a Restore that was cut short. The lab cannot tell whether Sync really reaches the
// disk, and [Explore] refuses such a machine.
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
	tune   func(*replica.Options) // nil: the seed decides the bounds
}

// isDurable tells whether the user's machines have files.
func (m *ownMachine) isDurable() bool {
	s := specimen{machine: m.create()}
	_, durable := s.machine.(replica.Durable)
	s.isOpen = !durable
	s.close()
	return durable
}

// start makes the bounds of a server small, so that short runs have snapshots in many chunks, and reads of the log.
func (m *ownMachine) start(p *process, tuning *prng.Rand) (protocol.Node, error) {
	var o replica.Options
	o.SnapshotBytes = 128 << tuning.IntN(5)
	o.Raft.MaxAppendBytes, o.Raft.CacheBytes = 128<<tuning.IntN(6), 128<<tuning.IntN(8)
	if m.tune != nil {
		m.tune(&o)
	}
	if p.judge == nil {
		p.judge = rafttest.NewJudge("")
		p.judge.Violated = func(v *spec.Violation) {
			v.Node = string(p.env.Self)
			panic(violated("specification", "%v", v))
		}
	}
	o.Raft.Observe = p.observeRaft
	p.machine, p.commands = m.create(), 0
	p.observed = &observed{StateMachine: p.machine, p: p, isOpen: true}
	return replica.Protocol(p.observed.forServer(), o)(&p.env)
}

func (m *ownMachine) stop(p *process) {
	if p.observed != nil {
		_ = p.observed.Close() // what it has failed to save shows at the next Open
	}
}

func (m *ownMachine) kind(request string) string { return request }

func (m *ownMachine) kinds(*prng.Rand, int) []string { return slices.Clone(m.names) }

func (m *ownMachine) shape(message []byte) string { return m.detail(message).Type }

func (m *ownMachine) draw(r *prng.Rand, _ int) string { return m.names[r.IntN(len(m.names))] }

func (m *ownMachine) describe(message []byte) string { return replica.Describe(message) }

func (m *ownMachine) detail(message []byte) trace.Detail {
	if decoded, ok := replica.RaftMessage(message); ok {
		return rafttrace.Message(&decoded)
	}
	kind, text, _ := strings.Cut(replica.Describe(message), " ")
	return trace.Detail{Type: kind, Text: text}
}

// inspected is a server of package replica, with the names of the servers.
type inspected interface {
	Inspect() (*raft.Node, func(raft.ID) string)
}

func (m *ownMachine) status(p *process) *trace.Status {
	return new(rafttrace.Node(p.node.(inspected).Inspect()))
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
