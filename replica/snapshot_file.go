package replica

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"sync/atomic"

	"concord/replica/internal/divergence"
	"concord/replica/receipts"
)

// A snapshot is a line with its format, a line with the ledger, the machine's bytes, and a CRC-32C of all. The folder,
// a follower and a backup share that format. A checkpoint lacks the machine's bytes, which a durable machine keeps
// itself.
const (
	snapshotFormat   = "concord replica snapshot 1\n"
	checkpointFormat = "concord replica checkpoint 1\n"
	checksumBytes    = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errCorruptSnapshot = errors.New("the snapshot is corrupt")

// contents is a snapshot or a checkpoint that is still to be written.
type contents struct {
	ledger
	sums        divergence.Sums
	checkpoint  bool
	state       io.WriterTo
	interrupted *atomic.Bool

	size     int64 // of the machine's bytes, once they are written
	released atomic.Bool
}

func (c *contents) WriteTo(w io.Writer) (int64, error) {
	format, state := snapshotFormat, c.state
	if c.checkpoint {
		format, state = checkpointFormat, new(bytes.Reader)
	} else if state == nil {
		return 0, errors.New("the state machine's Snapshot returned nil")
	}
	sum := crc32.New(castagnoli)
	out := &watchedWriter{w: bufio.NewWriterSize(io.MultiWriter(w, sum), 32<<10), interrupted: c.interrupted}
	line, _ := json.Marshal(header{ledger: c.ledger, Sums: c.sums.EncodeAt(c.Meta.Index)}) // it has only strings and numbers
	_, _ = fmt.Fprintf(out, "%s%s\n", format, line)
	headerBytes := out.n
	if _, err := state.WriteTo(out); err != nil {
		return out.n, err
	}
	if c.interrupted.Load() { // the machine may have ignored the error of a write
		return out.n, errInterrupted
	}
	if err := out.w.Flush(); err != nil { // it reports any earlier error, too
		return out.n, err
	}
	c.size = out.n - headerBytes
	n, err := w.Write(sum.Sum(nil))
	return out.n + int64(n), err
}

// release tells the machine that its snapshot is no longer used. It may be called again, but not concurrently.
func (c *contents) release() {
	if r, ok := c.state.(View); ok && !c.released.Load() {
		r.ReleaseView()
	}
	c.released.Store(true)
}

// watchedWriter counts bytes, and cuts a snapshot short when the server stops.
type watchedWriter struct {
	w           *bufio.Writer
	n           int64
	interrupted *atomic.Bool
}

func (w *watchedWriter) Write(p []byte) (int, error) {
	if w.interrupted.Load() {
		return 0, errInterrupted
	}
	n, err := w.w.Write(p)
	w.n += int64(n)
	return n, err
}

// header is what comes before the machine's bytes.
type header struct {
	ledger
	// Sums are the checksums of the last results that have led to this state. Files of concord.5 have none.
	Sums       []byte `json:",omitempty"`
	checkpoint bool
}

// readSnapshot reads the header, and returns a reader of the machine's bytes. Only the end of those shows whether the
// checksum is right.
func readSnapshot(from io.Reader) (header, *bufio.Reader, error) {
	r := bufio.NewReader(&checkedReader{r: bufio.NewReaderSize(from, 64<<10), sum: crc32.New(castagnoli)})
	h, err := readHeader(r)
	if err != nil {
		if _, damage := io.Copy(io.Discard, r); damage != nil { // that explains more than a malformed header
			err = damage
		}
	}
	return h, r, err
}

func readHeader(r *bufio.Reader) (h header, err error) {
	format, _ := r.ReadSlice('\n')
	if h.checkpoint = string(format) == checkpointFormat; !h.checkpoint && string(format) != snapshotFormat {
		return h, fmt.Errorf("the snapshot has the format %.40q: start the newer release that wrote it", format)
	}
	line, err := r.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &h)
	}
	w := &h.Receipts
	if err = errors.Join(err, w.Old.Verify(verifyReceipt), w.Young.Verify(verifyReceipt)); err != nil {
		return header{}, fmt.Errorf("%w: %w", errCorruptSnapshot, err)
	}
	w.Sealed = len(w.Young.Data)
	return h, nil
}

func verifyReceipt(receipt []byte) (id receipts.ID, retry bool, err error) {
	if len(receipt) < len(id) {
		return id, false, receipts.ErrCorrupt
	}
	return receiptID(receipt), false, nil
}

// checkedReader reads all of a stream but the checksum at its end, and ends with an error if that is wrong.
type checkedReader struct {
	r   *bufio.Reader
	sum hash.Hash32
	err error // with which the stream has ended
}

func (c *checkedReader) Read(p []byte) (int, error) {
	want := min(len(p)+checksumBytes, c.r.Size())
	if c.err != nil {
		want = min(want, c.r.Buffered())
	}
	ahead, err := c.r.Peek(want)
	if err != nil {
		c.err = err
	}
	if n := copy(p, ahead[:max(0, len(ahead)-checksumBytes)]); n > 0 || len(p) == 0 {
		c.sum.Write(p[:n])
		return c.r.Discard(n)
	}
	if c.err == io.EOF && !bytes.Equal(ahead, c.sum.Sum(nil)) {
		return 0, fmt.Errorf("%w: wrong checksum", errCorruptSnapshot)
	}
	return 0, c.err
}
