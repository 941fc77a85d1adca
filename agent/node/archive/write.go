package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"concord/catalog"
)

// stateWriter writes a state in Consul's form: a header, and then for each record its kind and its value.
type stateWriter struct {
	w    *bufio.Writer
	t    translator
	size int64
}

func newStateWriter(w io.Writer, index uint64) *stateWriter {
	s := &stateWriter{w: bufio.NewWriterSize(w, 64<<10), t: translator{index: index}}
	s.t.each = func(r Record) error {
		s.write([]byte{r.Type})
		s.write(r.Value)
		return nil
	}
	s.write(appendValue(nil, reflect.ValueOf(header{index})))
	return s
}

// write leaves errors to the writer, which keeps them until close.
func (s *stateWriter) write(p []byte) {
	n, _ := s.w.Write(p)
	s.size += int64(n)
}

// rows adds rows of the catalog, which are encoded with catalog.AppendRecord.
func (s *stateWriter) rows(p []byte) error {
	for len(p) > 0 {
		k, v, rest, ok := catalog.CutRecord(p)
		if !ok {
			return catalog.ErrCorrupt
		}
		if err := s.t.row(k, v); err != nil {
			return err
		}
		p = rest
	}
	_, err := s.w.Write(nil)
	return err
}

// close returns the size of the whole.
func (s *stateWriter) close() (int64, error) {
	err := s.t.end()
	return s.size, errors.Join(err, s.w.Flush())
}

// compression takes a third of the time of the default, for files that are a tenth larger at most.
const compression = 3

// Write writes an archive of a state, whose size must be that of the description.
func Write(w io.Writer, m Meta, state io.Reader) error {
	gz, err := gzip.NewWriterLevel(w, compression)
	if err != nil {
		return err
	}
	t := tar.NewWriter(gz)
	modified := time.Now()
	add := func(name string, size int64, from io.Reader) (sum [sha256.Size]byte, err error) {
		h := &tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: modified}
		if err := t.WriteHeader(h); err != nil {
			return sum, fmt.Errorf("failed to write %s of the snapshot: %w", name, err)
		}
		hash := sha256.New()
		if _, err := io.Copy(io.MultiWriter(t, hash), from); err != nil {
			return sum, fmt.Errorf("failed to write %s of the snapshot: %w", name, err)
		}
		return [sha256.Size]byte(hash.Sum(nil)), nil
	}
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	metaSum, err := add(metaName, int64(len(text)), bytes.NewReader(text))
	if err != nil {
		return err
	}
	stateSum, err := add(stateName, m.Size, state)
	if err != nil {
		return err
	}
	list := sum(metaSum, metaName) + sum(stateSum, stateName)
	if _, err := add(sumsName, int64(len(list)), strings.NewReader(list)); err != nil {
		return err
	}
	if err := t.Close(); err != nil {
		return fmt.Errorf("failed to write snapshot: %w", err)
	}
	if err := gz.Close(); err != nil {
		return fmt.Errorf("failed to compress snapshot: %w", err)
	}
	return nil
}
