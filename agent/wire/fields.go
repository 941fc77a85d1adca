package wire

import (
	"sync"

	"concord/catalog"
	"concord/internal/field"
	"concord/internal/msgpack/codec"
)

// coder writes and reads records by the description of their fields. It is used again and again, so that a message
// allocates nothing besides itself. Commands and queries have a place in it for the same reason.
type coder struct {
	fields  field.Coder
	command catalog.AnyCommand
	query   catalog.AnyQuery
}

var coders = sync.Pool{New: func() any { return new(coder) }}

func newCoder() *coder { return coders.Get().(*coder) }

// release gives the coder back, without any part of the message.
func (c *coder) release() {
	c.fields.Forget()
	c.command.Command, c.query.Query = nil, nil
	coders.Put(c)
}

func (c *coder) append(p []byte, v field.Record) []byte { return codec.AppendRecord(&c.fields, p, v) }

func (c *coder) read(r *reader, v field.Record) { r.Record(&c.fields, v) }

func appendRecord[R field.Record](p []byte, v R) []byte {
	w := newCoder()
	defer w.release()
	return w.append(p, v)
}

// readFields reads the fields of v.
func readFields(r *reader, v field.Record) {
	w := newCoder()
	defer w.release()
	w.read(r, v)
}

func readRecord[T any, R codec.Pointer[T]](r *reader) R {
	v := R(new(T))
	readFields(r, v)
	return v
}

// appendMessage appends a message that is a single record.
func appendMessage[R field.Record](dst []byte, v R) []byte {
	return appendRecord(append(dst, Version), v)
}

// decodeMessage decodes what appendMessage wrote.
func decodeMessage[T any, R codec.Pointer[T]](data []byte) (T, error) {
	w := newCoder()
	defer w.release()
	return codec.DecodeMessage[T, R](&w.fields, data)
}
