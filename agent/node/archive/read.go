package archive

import (
	"archive/tar"
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// Read reads an archive in little memory, checks all of it, and calls each with its records in turn. The checksums come
// last, so a reader must not act for good before Read returns. A record is valid until each returns.
func Read(r io.Reader, each func(Record) error) (Meta, error) {
	in := bufio.NewReader(r)
	gz, err := gzip.NewReader(in)
	if err != nil {
		return Meta{}, fmt.Errorf("failed to decompress snapshot: %w", err)
	}
	gz.Multistream(false)
	m, err := readParts(tar.NewReader(gz), each)
	if err != nil {
		return Meta{}, fmt.Errorf("failed to read snapshot file: %w", err)
	}
	if n, err := io.Copy(io.Discard, io.LimitReader(gz, maxTail+1)); err != nil || n > maxTail {
		return Meta{}, errors.Join(fmt.Errorf("%w: trailing data after the files", ErrCorrupt), err)
	}
	if _, err := in.ReadByte(); err != io.EOF {
		return Meta{}, errors.Join(fmt.Errorf("%w: trailing data after the archive", ErrCorrupt), err)
	}
	return m, nil
}

// noEOF is an error which does not look like an orderly end.
func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

func readParts(t *tar.Reader, each func(Record) error) (m Meta, err error) {
	text, err := readSmall(t, metaName)
	if err != nil {
		return m, fmt.Errorf("failed to read snapshot metadata: %w", err)
	}
	m, own, err := decodeMeta(text)
	if err != nil {
		return m, err
	}
	size, err := next(t, stateName)
	if err != nil {
		return m, fmt.Errorf("failed to read or write snapshot data: %w", err)
	}
	if size != m.Size {
		return m, fmt.Errorf("%w: the state has %d bytes, not %d", ErrCorrupt, size, m.Size)
	}
	if size > MaxSize {
		return m, ErrTooLarge
	}
	hash := sha256.New()
	state, stop := readAhead(io.TeeReader(t, hash))
	defer stop() // also if each panics
	if own {
		err = readOwn(state, m.Index, each)
	} else {
		err = readState(state, each)
	}
	if stop(); err != nil {
		return m, fmt.Errorf("failed to read or write snapshot data: %w", err)
	}
	list, err := readSmall(t, sumsName)
	if err != nil {
		return m, fmt.Errorf("failed to read snapshot checksums: %w", err)
	}
	if err := checkSums(string(list), sha256.Sum256(text), [sha256.Size]byte(hash.Sum(nil))); err != nil {
		return m, err
	}
	if h, err := t.Next(); err == nil {
		return m, fmt.Errorf("unexpected file %q in snapshot", h.Name)
	} else if err != io.EOF {
		return m, err
	}
	return m, nil
}

// aheadBytes is how much of a state is decompressed ahead.
const aheadBytes = 1 << 20

// readAhead reads r in a goroutine, so that decompression has a core of its own. After stop, r is not read any more.
func readAhead(r io.Reader) (ahead *bufio.Reader, stop func()) {
	from, to := io.Pipe()
	var copying sync.WaitGroup
	copying.Go(func() {
		w := bufio.NewWriterSize(to, aheadBytes)
		_, err := w.ReadFrom(r)
		to.CloseWithError(cmp.Or(w.Flush(), err))
	})
	return bufio.NewReaderSize(from, aheadBytes), func() {
		from.Close()
		copying.Wait()
	}
}

// next goes on to the part of that name and returns its size.
func next(t *tar.Reader, name string) (int64, error) {
	h, err := t.Next()
	if err != nil {
		return 0, noEOF(err)
	}
	if h.Name != name || h.Typeflag != tar.TypeReg {
		return 0, fmt.Errorf("unexpected file %q in snapshot", h.Name)
	}
	return h.Size, nil
}

func readSmall(t *tar.Reader, name string) ([]byte, error) {
	size, err := next(t, name)
	if err != nil {
		return nil, err
	}
	if size > maxMeta {
		return nil, fmt.Errorf("%w: %s has %d bytes", ErrCorrupt, name, size)
	}
	p := make([]byte, size)
	_, err = io.ReadFull(t, p)
	return p, noEOF(err)
}

// decodeMeta also tells whether the state has the form of earlier releases of Concord.
func decodeMeta(text []byte) (m Meta, own bool, err error) {
	in := struct {
		Version json.RawMessage
		*Meta
	}{Meta: &m}
	if err := json.Unmarshal(text, &in); err != nil {
		return m, false, fmt.Errorf("failed to decode snapshot metadata: %w", err)
	}
	m.Version = Version
	switch string(in.Version) {
	case ownVersion:
		return m, true, nil
	case fmt.Sprint(Version):
		return m, false, nil
	}
	return m, false, fmt.Errorf("%w: it has version %s, and version %d is readable", ErrForeign, in.Version, Version)
}

// readState reads a state in Consul's form: a header, and records without lengths.
func readState(r io.Reader, each func(Record) error) error {
	in := window{r: r, buffer: make([]byte, 64<<10), end: 1} // the byte stands for the kind that a header does not have
	if _, err := in.next(); err != nil {
		return noEOF(err)
	}
	for {
		record, err := in.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = each(record)
		}
		if err != nil {
			return err
		}
	}
}

// window is the part of a state that is in memory. It grows until it holds a whole record.
type window struct {
	r          io.Reader
	buffer     []byte
	begin, end int // what is not used yet
	ended      bool
}

// next returns the next record; io.EOF: there is none.
func (w *window) next() (Record, error) {
	for {
		record, rest, ok := cut(w.buffer[w.begin:w.end])
		switch {
		case ok:
			w.begin = w.end - len(rest)
			return record, nil
		case w.ended && w.begin == w.end:
			return record, io.EOF
		case w.ended:
			return record, fmt.Errorf("%w: its last record is not complete", ErrCorrupt)
		case w.end-w.begin > maxRecord:
			return record, fmt.Errorf("%w: a record is malformed, or has more than %d bytes", ErrCorrupt, maxRecord)
		}
		if err := w.fill(); err != nil {
			return record, err
		}
	}
}

// fill reads until the buffer is full, so that a long record is not looked at too often.
func (w *window) fill() error {
	if w.begin == 0 && w.end == len(w.buffer) {
		w.buffer = append(w.buffer, make([]byte, len(w.buffer))...)
	}
	w.begin, w.end = 0, copy(w.buffer, w.buffer[w.begin:w.end])
	for w.end < len(w.buffer) && !w.ended {
		n, err := w.r.Read(w.buffer[w.end:])
		w.end += n
		if err != nil && err != io.EOF {
			return err
		}
		w.ended = err == io.EOF
	}
	return nil
}
