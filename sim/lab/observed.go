package lab

import (
	"encoding/binary"
	"io"

	"concord/replica"
)

// observed notes what a machine applies. Commands come with their ID in front.
type observed struct {
	replica.StateMachine
	p        *process
	snapshot io.WriterTo // that is not released yet
	isOpen   bool
	inBatch  bool // an EndBatch is still to come, or the machine has failed
}

func (o *observed) Apply(index uint64, command []byte) []byte {
	a := o.begin(index, command)
	result := o.StateMachine.Apply(index, command[8:])
	o.end(a, result)
	return result
}

func (o *observed) BulkSize(replica.StateMachine) int {
	if bulk, ok := o.StateMachine.(replica.Bulk); ok {
		return bulk.BulkSize(bulk)
	}
	return 0
}

func (o *observed) ApplyBulk(first uint64, commands [][]byte) ([][]byte, error) {
	begun := make([]application, len(commands))
	for i, command := range commands {
		begun[i], commands[i] = o.begin(first+uint64(i), command), command[8:]
	}
	results, err := o.StateMachine.(replica.Bulk).ApplyBulk(first, commands)
	if err != nil || len(results) != len(begun) {
		o.inBatch = true
		return results, err
	}
	for i, a := range begun {
		o.end(a, results[i])
	}
	return results, nil
}

// begin copies a command before the machine may change it.
func (o *observed) begin(index uint64, command []byte) application {
	_, o.inBatch = o.StateMachine.(replica.Batching)
	return application{server: o.p.env.Self, index: index, command: string(command[8:]),
		id: commandID{binary.BigEndian.Uint32(command), binary.BigEndian.Uint32(command[4:])}}
}

func (o *observed) end(a application, result []byte) {
	a.result = string(result)
	o.p.applied, o.p.commands = append(o.p.applied, a), int(a.index)
	if h, ok := o.p.env.Host.(*host); ok { // commands take time, so a server may interrupt a batch
		h.clock.Change(h.w.time.Now(), h.clock.Rate(), h.diskDelay/4)
	}
}

func (o *observed) Snapshot() io.WriterTo {
	if o.snapshot = o.StateMachine.Snapshot(); o.snapshot == nil {
		return nil
	}
	return countedSnapshot{o, uint64(o.p.commands), o.snapshot}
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
	o        *observed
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

func (s countedSnapshot) ReleaseView() { s.o.release() }

func (o *observed) release() {
	snapshot := o.snapshot
	o.snapshot = nil
	release(snapshot)
}

// Close ends the machine's life as the end of its process would, so it first releases what may hold a lock.
func (o *observed) Close() error {
	o.release()
	c, closes := o.StateMachine.(io.Closer)
	if !closes || !o.isOpen {
		return nil
	}
	o.isOpen = false
	return c.Close()
}

// forServer returns the machine with the optional methods that the user's has.
func (o *observed) forServer() replica.StateMachine {
	switch m := o.StateMachine.(type) {
	case replica.Durable:
		o.isOpen = false
		return observedDurable{observedBatching{o, m}, m}
	case replica.Batching:
		return observedBatching{o, m}
	}
	return o
}

type observedBatching struct {
	*observed
	batching replica.Batching
}

func (o observedBatching) EndBatch(last uint64) error {
	err := o.batching.EndBatch(last)
	o.inBatch = err != nil
	return err
}

// observedDurable gives a machine a real folder in place of the one on the virtual disk.
type observedDurable struct {
	observedBatching
	durable replica.Durable
}

func (o observedDurable) Open(string) (uint64, error) {
	last, err := o.durable.Open(o.p.disk.outside.dir())
	o.isOpen, o.p.commands = err == nil, int(last)
	return last, err
}

func (o observedDurable) Sync() error {
	err := o.durable.Sync()
	if err == nil {
		o.p.disk.outside.sync()
	}
	return err
}
