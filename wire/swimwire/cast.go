package swimwire

import (
	"time"

	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
	"concord/swim"
)

func appendFew[T any](b []byte, list []T, one func([]byte, *T) []byte) []byte {
	b = msgpack.AppendArray(b, len(list))
	for i := range list {
		b = one(b, &list[i])
	}
	return b
}

func appendUserEvent(b []byte, e *swim.UserEvent) []byte {
	b = msgpack.AppendArray(b, 8)
	b = msgpack.AppendUint(b, e.LTime)
	b = msgpack.AppendString(b, e.Name)
	b = msgpack.AppendBytes(b, e.Payload)
	b = msgpack.AppendBool(b, e.Coalesce)
	b = msgpack.AppendString(b, e.From)
	b = msgpack.AppendUint(b, uint64(e.Number))
	b = msgpack.AppendUint(b, e.Prev)
	return msgpack.AppendInt(b, int64(e.Age))
}

func appendQueryCast(b []byte, c *swim.QueryCast) []byte {
	b = msgpack.AppendArray(b, 11)
	b = msgpack.AppendString(b, c.ID.From)
	b = msgpack.AppendUint(b, c.ID.LTime)
	b = msgpack.AppendUint(b, uint64(c.ID.Number))
	b = appendAddr(b, c.Addr)
	b = msgpack.AppendString(b, c.Name)
	b = msgpack.AppendBytes(b, c.Payload)
	b = codec.AppendStrings(b, c.Nodes)
	b = codec.AppendStringMap(b, c.Tags)
	b = msgpack.AppendBool(b, c.Ack)
	b = msgpack.AppendInt(b, int64(c.Relay))
	return msgpack.AppendInt(b, int64(c.Timeout))
}

func appendReply(b []byte, a *swim.Answer) []byte {
	b = msgpack.AppendArray(b, 4)
	b = msgpack.AppendUint(b, a.LTime)
	b = msgpack.AppendUint(b, uint64(a.Number))
	b = msgpack.AppendBool(b, a.Ack)
	return msgpack.AppendBytes(b, a.Payload)
}

// readFew reads a list of elements that take at least so many bytes each; an empty one is nil.
func readFew[T any](r *reader, least int, one func(*reader) T) []T {
	if list := codec.ReadList(r, least, one); len(list) > 0 {
		return list
	}
	return nil
}

func readUserEvent(r *reader) swim.UserEvent {
	more := r.Fields(8)
	e := swim.UserEvent{LTime: r.Uint(), Name: r.Str(), Payload: r.Bytes(), Coalesce: r.Bool(), From: r.Str(), Number: r.Medium(),
		Prev: r.Uint(), Age: time.Duration(r.Int())}
	r.Skip(more)
	return e
}

func readQueryCast(r *reader) swim.QueryCast {
	more := r.Fields(11)
	c := swim.QueryCast{ID: swim.QueryID{From: r.Str(), LTime: r.Uint(), Number: r.Medium()}, Addr: readAddr(r)}
	c.Name, c.Payload = r.Str(), r.Bytes()
	c.Nodes, c.Tags, c.Ack = r.Strings(), r.StringMap(), r.Bool()
	c.Relay, c.Timeout = int(r.Int()), time.Duration(r.Int())
	r.Skip(more)
	return c
}

func readReply(r *reader) *swim.Answer {
	more := r.Fields(4)
	a := &swim.Answer{LTime: r.Uint(), Number: r.Medium(), Ack: r.Bool(), Payload: r.Bytes()}
	r.Skip(more)
	return a
}
