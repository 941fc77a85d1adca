package multipaxos

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"concord/protocol"
	"concord/store/files"
)

// journal is a file with a line for each message that has changed the acceptor. Env.Save would write the whole log each
// time, and would block the node meanwhile.
type journal struct {
	size      int64
	syncing   bool
	unwritten []byte
	held      []envelope // until all that came before them is on disk
}

type envelope struct {
	to protocol.Addr
	message
}

func (n *node) journalFile() string { return filepath.Join(n.env.Dir, "journal") }

// replay restores the acceptor. It writes the file anew, because its end may be torn or not yet synced.
func (n *node) replay() error {
	data, err := files.Read(n.env.Files, n.journalFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	data = data[:bytes.LastIndexByte(data, '\n')+1]
	for line := range bytes.Lines(data) {
		var m message
		if err := json.Unmarshal(line, &m); err != nil {
			return fmt.Errorf("%s is damaged: %w", n.journalFile(), err)
		}
		n.accept(m)
	}
	n.seen, n.journal.size = n.promised, int64(len(data))
	return files.Replace(n.env.Files, n.journalFile(), bytes.NewReader(data))
}

func (n *node) append(m message) {
	line, _ := json.Marshal(m) // a message always has an encoding
	n.journal.unwritten = append(append(n.journal.unwritten, line...), '\n')
}

func (n *node) sendAfterSync(to protocol.Addr, m message) {
	n.journal.held = append(n.journal.held, envelope{to, m})
}

// sync writes all that waits as one group, and then sends the messages that depend on it.
func (n *node) sync() {
	j := &n.journal
	if j.syncing {
		return
	}
	data, at, held := j.unwritten, j.size, j.held
	if j.unwritten, j.held = nil, nil; len(data) == 0 {
		n.release(held)
		return
	}
	j.syncing, j.size = true, at+int64(len(data))
	var err error
	n.env.Background(func() { err = writeAt(n.env.Files, n.journalFile(), data, at) }, func() {
		if j.syncing = false; err != nil {
			n.env.Stop(err)
			return
		}
		n.release(held)
	})
}

func writeAt(disk files.FS, name string, data []byte, at int64) error {
	f, err := disk.OpenReadWrite(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, at)
	return errors.Join(err, f.Sync(), f.Close())
}

func (n *node) release(held []envelope) {
	for _, e := range held {
		if e.to == n.env.Self {
			n.handle(e.to, e.message)
		} else {
			n.env.SendJSON(e.to, e.message)
		}
	}
}
