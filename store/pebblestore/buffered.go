package pebblestore

import (
	"bufio"
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// bufferBytes fits into the processor's cache. It is less than the last MiB of a file, which Pebble's SyncTo leaves out.
const bufferBytes = 256 << 10

// bufferedFile is a new file that is written from beginning to end in large pieces. Pebble would write each large value
// with two calls that end within pages, which costs the kernel more than the copy costs here.
type bufferedFile struct {
	vfs.File
	buffer *bufio.Writer
}

func newBufferedFile(f vfs.File) *bufferedFile {
	return &bufferedFile{File: f, buffer: bufio.NewWriterSize(f, bufferBytes)}
}

func (f *bufferedFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

func (f *bufferedFile) Sync() error     { return errors.Join(f.buffer.Flush(), f.File.Sync()) }
func (f *bufferedFile) SyncData() error { return errors.Join(f.buffer.Flush(), f.File.SyncData()) }
func (f *bufferedFile) Close() error    { return errors.Join(f.buffer.Flush(), f.File.Close()) }
