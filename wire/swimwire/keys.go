package swimwire

import (
	"concord/internal/field"
	"concord/internal/msgpack/codec"
)

// KeyQuery is the payload of an internal query that reads or changes a pool's keys.
type KeyQuery struct {
	// Rehearse asks for the result without a change.
	Rehearse bool
	// Secret is a key to install. Keys that are already in the keyrings are named by their Sum instead.
	Secret []byte
	Sum    []byte
}

// Release tells whether the query only says that the earlier rehearsal failed: it rehearses no operation.
func (q *KeyQuery) Release() bool { return q.Rehearse && len(q.Secret)+len(q.Sum) == 0 }

// KeyReply is a member's answer to a KeyQuery.
type KeyReply struct {
	OK bool
	// Message says why the member refused, or what its answer leaves out.
	Message string
	// Keys are the secrets, the primary one first, in an answer to a list.
	Keys [][]byte
}

// keyQuery and keyReply keep the method Fields out of the API, because its argument is internal.
type (
	keyQuery KeyQuery
	keyReply KeyReply
)

func (q *keyQuery) Fields(c *field.Coder) {
	c.Bool(&q.Rehearse)
	c.Bytes(&q.Secret)
	c.Bytes(&q.Sum)
}

// AppendKeyQuery appends an encoded query to dst.
func AppendKeyQuery(dst []byte, q *KeyQuery) []byte { return appendMessage(dst, (*keyQuery)(q)) }

// DecodeKeyQuery decodes what AppendKeyQuery wrote. The query aliases data.
func DecodeKeyQuery(data []byte) (KeyQuery, error) {
	q, err := decodeMessage[keyQuery](data)
	return KeyQuery(q), err
}

func (a *keyReply) Fields(c *field.Coder) {
	c.Bool(&a.OK)
	c.String(&a.Message)
	field.List(c, &a.Keys, (*field.Coder).Bytes)
}

// AppendKeyReply appends an encoded answer to dst.
func AppendKeyReply(dst []byte, a *KeyReply) []byte { return appendMessage(dst, (*keyReply)(a)) }

// DecodeKeyReply decodes what AppendKeyReply wrote. The answer aliases data.
func DecodeKeyReply(data []byte) (KeyReply, error) {
	a, err := decodeMessage[keyReply](data)
	return KeyReply(a), err
}

// These messages are rare, so each gets a new coder.
func appendMessage(dst []byte, v field.Record) []byte {
	return codec.AppendRecord(new(field.Coder), append(dst, codec.Version), v)
}

func decodeMessage[T any, R codec.Pointer[T]](data []byte) (T, error) {
	return codec.DecodeMessage[T, R](new(field.Coder), data)
}
