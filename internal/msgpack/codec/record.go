package codec

import "concord/internal/field"

// Pointer is a pointer to a record, which is written and read by the description of its fields.
type Pointer[T any] interface {
	*T
	field.Record
}

// AppendRecord appends the fields of v.
func AppendRecord(c *field.Coder, p []byte, v field.Record) []byte {
	c.Write(field.Wire, p)
	c.Record(v)
	return c.Written()
}

// Record reads what AppendRecord wrote.
func (r *Reader) Record(c *field.Coder, v field.Record) {
	if r.Err == nil {
		c.Read(field.Wire, r.P)
		c.Record(v)
		r.P, r.Err = c.Rest()
	}
}

// DecodeMessage decodes a message that is a single record.
func DecodeMessage[T any, R Pointer[T]](c *field.Coder, data []byte) (v T, err error) {
	r := Begin(data)
	r.Record(c, R(&v))
	if err := r.End(); err != nil {
		var none T
		return none, err
	}
	return v, nil
}
