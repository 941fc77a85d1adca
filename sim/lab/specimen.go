package lab

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing/iotest"

	"concord/replica"
	"concord/sim/memdisk"
)

// specimen is a machine outside any server. The lab calls it as a server would, with a batch for each command.
type specimen struct {
	machine  replica.StateMachine
	commands int
	folder   realFolder
	isOpen   bool
}

// open returns a new machine, which the caller closes.
func (m *ownMachine) open() *specimen {
	s := &specimen{machine: m.create(), isOpen: true}
	if err := s.openFiles(); err != nil {
		s.close()
		panic(violated("stopped", "in a new machine, %v", err))
	}
	return s
}

func (s *specimen) openFiles() error {
	d, durable := s.machine.(replica.Durable)
	if !durable {
		return nil
	}
	last, err := d.Open(s.folder.dir())
	if s.isOpen = err == nil; err != nil {
		return fmt.Errorf("Open failed: %w", err)
	}
	if last != uint64(s.commands) {
		return fmt.Errorf("Open returned %d after %d commands", last, s.commands)
	}
	return nil
}

func (s *specimen) close() {
	if s != nil {
		s.closeMachine()
		s.folder.remove()
	}
}

func (s *specimen) closeMachine() {
	if c, ok := s.machine.(io.Closer); ok && s.isOpen {
		s.isOpen = false
		_ = c.Close() // what it has failed to save shows at the next Open
	}
}

func (s *specimen) apply(command []byte) []byte {
	s.commands++
	result := s.machine.Apply(uint64(s.commands), command)
	if b, ok := s.machine.(replica.Batching); ok {
		if err := b.EndBatch(uint64(s.commands)); err != nil {
			panic(violated("stopped", "in a single machine, EndBatch failed at command %d: %v", s.commands, err))
		}
	}
	return result
}

// restart lets a new machine continue from the files of a durable one.
func (s *specimen) restart(next replica.StateMachine) error {
	if err := s.machine.(replica.Durable).Sync(); err != nil {
		return fmt.Errorf("Sync failed: %w", err)
	}
	s.closeMachine()
	s.machine = next
	return s.openFiles()
}

// copyTo restores another machine from a snapshot of this one. meanwhile runs between Snapshot and WriteTo.
func (s *specimen) copyTo(to *specimen, meanwhile func()) error {
	to.commands = s.commands
	saved, err := s.save(meanwhile)
	if err != nil {
		return err
	}
	// A reader may return fewer bytes than were asked for.
	if err := to.machine.Restore(iotest.HalfReader(saved)); err != nil {
		return fmt.Errorf("Restore failed: %w", err)
	}
	if d, ok := to.machine.(replica.Durable); ok {
		if err := d.EndBatch(uint64(to.commands)); err != nil {
			return fmt.Errorf("EndBatch failed after Restore: %w", err)
		}
	}
	return nil
}

// interruptRestore lets a durable machine lose power in the middle of a Restore from another one. A new machine must
// open the files of that moment. The server then repeats the Restore.
func (s *specimen) interruptRestore(from *specimen, next replica.StateMachine) error {
	saved, err := from.save(func() {})
	if err != nil {
		return err
	}
	cut := &powerCut{folder: &s.folder}
	// Whatever Restore makes of the error, the files return to the moment of the cut.
	_ = s.machine.Restore(io.MultiReader(io.LimitReader(saved, int64(saved.Len()/2)), cut))
	if !cut.happened {
		return nil
	}
	s.closeMachine()
	s.folder.loseUnsynced()
	s.machine = next
	_, err = next.(replica.Durable).Open(s.folder.dir())
	if s.isOpen = err == nil; err != nil {
		return fmt.Errorf("Open failed: %w", err)
	}
	return nil
}

// powerCut is a reader that keeps a machine's files as they are at its first Read.
type powerCut struct {
	folder   *realFolder
	happened bool
}

func (c *powerCut) Read([]byte) (int, error) {
	if !c.happened {
		c.happened = true
		c.folder.sync()
	}
	return 0, memdisk.ErrPowerCut
}

func (s *specimen) save(meanwhile func()) (*bytes.Buffer, error) {
	snapshot := s.machine.Snapshot()
	if snapshot == nil {
		return nil, errors.New("Snapshot returned nil")
	}
	defer release(snapshot)
	meanwhile()
	var saved bytes.Buffer
	if _, err := snapshot.WriteTo(&saved); err != nil {
		return nil, fmt.Errorf("WriteTo failed: %w", err)
	}
	return &saved, nil
}

func release(snapshot io.WriterTo) {
	if r, ok := snapshot.(replica.View); ok {
		r.ReleaseView()
	}
}
