package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"sync"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/catalog"
	"concord/internal/text/decode"
)

// The server sends a list while it encodes it, so that a slow client does not keep all of it in memory twice.
const (
	pieceOfList = 256 << 10 // is sent at once, in bytes
	sliceOfList = 128       // elements are encoded at once
)

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func newBuffer() *bytes.Buffer {
	b := buffers.Get().(*bytes.Buffer)
	b.Reset()
	return b
}

func freeBuffer(b *bytes.Buffer) {
	if b.Cap() <= 4*pieceOfList {
		buffers.Put(b)
	}
}

// format is how a client wants its JSON.
type format struct {
	pretty bool // indented
	strict bool // without the fields that Consul lacks
}

func formatOf(in *endpoint.Input) format { return format{in.Params.Has("pretty"), in.Strict} }

// key names something that clients share, so that only those with the same format do.
func (f format) key(name string) string {
	if f.pretty {
		name = "pretty " + name
	}
	if f.strict {
		name = "strict " + name
	}
	return name
}

// visible returns what a client gets of a value.
func visible[T any](strict bool, v T) T {
	if strict {
		return endpoint.WithoutAdded(v)
	}
	return v
}

// sendJSON responds with a value. A status of 0 means 200. After an error it has sent nothing.
func (x *exchange) sendJSON(status int, body any) error {
	if status == 0 && x.sendShared(body) {
		return nil
	}
	a := encoder{format: formatOf(&x.in), conn: x.conn, to: x, status: status, b: newBuffer()}
	defer freeBuffer(a.b)
	x.w.Header()["Content-Type"] = typeJSON // also of nothing, as in Consul
	if err := a.encode(body); err != nil {
		if a.sent {
			panic(http.ErrAbortHandler) // this tells net/http that the body must not look complete
		}
		return err
	}
	if !a.sent {
		setLength(x.w.Header(), a.b.Len())
	}
	_ = a.send() // it fails only if the client has gone
	return nil
}

// encoder encodes a body in parts, for a client or into memory.
type encoder struct {
	format
	conn   *conn     // holds the encoder slot of a large body; may be nil
	to     *exchange // nil: memory takes the parts
	memory io.Writer
	status int

	b     *bytes.Buffer
	begun bool // a part is encoded
	sent  bool // a part is on its way
}

var errGone = errors.New("the client stopped reading")

// send sends the encoded part.
func (a *encoder) send() error {
	if a.memory != nil {
		defer a.b.Reset()
		a.conn.resumeEncoding(a.conn.pauseEncoding()) // others get their turn
		_, err := a.memory.Write(a.b.Bytes())
		return err
	}
	if !a.sent {
		setVary(a.to.w.Header(), a.b.Len())
		if a.status != 0 {
			a.to.w.WriteHeader(a.status)
		}
	}
	a.sent = true
	if _, err := a.to.w.Write(a.b.Bytes()); err != nil {
		return errGone
	}
	a.b.Reset()
	return nil
}

func (a *encoder) encode(body any) error {
	if body == nil {
		return nil
	}
	if !a.pretty {
		switch list := body.(type) {
		case []*catalog.DirEntry:
			return sendList(a, list)
		case []*catalog.CheckServiceNode:
			return sendList(a, list)
		case *call.Pages:
			return a.sendPages(list)
		case *endpoint.Increment:
			return a.sendIncrement(list)
		}
	}
	e, end := json.NewEncoder(a.b), "]\n"
	if a.pretty {
		end = "\n]\n"
	}
	if list, ok := body.(*call.Pages); ok {
		return a.sendIndented(e, list, end)
	}
	if all := reflect.ValueOf(body); all.Kind() == reflect.Slice && all.Len() > sliceOfList &&
		all.Type().Name() == "" && all.Type().Elem().Kind() != reflect.Uint8 {
		for ; all.Len() > sliceOfList; all = all.Slice(sliceOfList, all.Len()) {
			if err := a.partOfList(e, all.Slice(0, sliceOfList).Interface(), end); err != nil {
				return err
			}
		}
		body = all.Interface()
	}
	if err := a.part(e, body); err != nil {
		return err
	}
	if !a.pretty {
		a.b.Truncate(a.b.Len() - 1) // the encoder's line feed
	}
	if a.memory == nil && !a.sent && !a.to.call.Hold(a.b.Bytes(), a.b.Cap()) { // the last piece of a list needs no charge
		return call.ErrNoMemory
	}
	return nil
}

// part encodes a body, or the next part of a list.
func (a *encoder) part(e *json.Encoder, v any) error {
	at, first := a.b.Len(), !a.begun
	a.begun = true
	err := e.Encode(visible(a.strict, v))
	if err == nil && a.pretty {
		err = a.indent(at)
	}
	if err == nil && !first {
		a.b.Bytes()[at] = ',' // for the bracket
	}
	return err
}

// indent indents the part that begins at an offset. It leaves JSON compact that would grow too much, such as the deep
// settings that earlier releases stored. Either way, a list ends with a line of its own.
func (a *encoder) indent(at int) error {
	text := bytes.Clone(a.b.Bytes()[at:])
	a.b.Truncate(at)
	if _, err := decode.CheckJSON(text); err == nil {
		return json.Indent(a.b, text, "", "    ")
	}
	last := len(text) - len("]\n")
	a.b.Write(text[:last])
	a.b.WriteByte('\n')
	a.b.Write(text[last:])
	return nil
}

// partOfList encodes elements of a list without the end of the list, and sends what is enough.
func (a *encoder) partOfList(e *json.Encoder, some any, end string) error {
	if err := a.part(e, some); err != nil {
		return err
	}
	a.b.Truncate(a.b.Len() - len(end))
	return a.sendPiece()
}

// element is an element of a list that encodes itself.
type element interface{ AppendJSON([]byte) []byte }

func sendList[T element](a *encoder, list []T) error {
	a.b.WriteByte('[')
	if err := sendElements(a, list); err != nil {
		return err
	}
	return a.b.WriteByte(']')
}

// sendElements encodes elements of a list, and sends what is enough.
func sendElements[T element](a *encoder, list []T) error {
	for _, v := range list {
		if a.begun {
			a.b.WriteByte(',')
		}
		a.begun = true
		a.b.Write(visible(a.strict, v).AppendJSON(a.b.AvailableBuffer()))
		if err := a.sendPiece(); err != nil {
			return err
		}
	}
	return nil
}

// sendPiece sends the encoded part once it is large enough.
func (a *encoder) sendPiece() error {
	if a.b.Len() < pieceOfList {
		return nil
	}
	a.conn.startEncoding()
	return a.send()
}

// sendPages encodes and sends pages as one list.
func (a *encoder) sendPages(p *call.Pages) error {
	a.b.WriteByte('[')
	if err := p.Each(a.pause, func(list []*catalog.DirEntry) error { return sendElements(a, list) }); err != nil {
		return err
	}
	return a.b.WriteByte(']')
}

// sendIndented does the same with the encoder of indented lists, which have that end.
func (a *encoder) sendIndented(e *json.Encoder, p *call.Pages, end string) error {
	err := p.Each(a.pause, func(list []*catalog.DirEntry) error {
		for some := range slices.Chunk(list, sliceOfList) {
			if err := a.partOfList(e, some, end); err != nil {
				return err
			}
		}
		return nil
	})
	a.b.WriteString(end)
	return err
}

// pause frees the encoder slot during a wait for a server.
func (a *encoder) pause() (resume func()) {
	c := a.conn
	paused := c.pauseEncoding()
	return func() { c.resumeEncoding(paused) }
}

// sendIncrement sends the list of changes while it encodes it.
func (a *encoder) sendIncrement(i *endpoint.Increment) error {
	fmt.Fprintf(a.b, `{"Index":%d,"Since":%d,"Changed":`, i.Index, i.Since)
	if err := a.encode(i.Changed); err != nil {
		return err
	}
	removed, _ := json.Marshal(i.Removed) // names can always be encoded
	fmt.Fprintf(a.b, `,"Removed":%s}`, removed)
	return nil
}
