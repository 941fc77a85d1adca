package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"sync"

	"github.com/klauspost/compress/gzhttp"

	"concord/catalog"
	"concord/internal/decode"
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

// reply answers with JSON, indented if the request asks for it.
func (q *request) reply(body any) {
	if _, written := body.(alreadyAnswered); written || q.replyCopy(body) {
		return
	}
	a := sender{q: q, b: newBuffer()}
	defer freeBuffer(a.b)
	q.w.Header()["Content-Type"] = typeJSON // also of nothing, as in Consul
	if err := a.encode(body); err != nil {
		if a.sent {
			panic(http.ErrAbortHandler) // this tells net/http that the body must not look complete
		}
		q.answerError(err)
		return
	}
	if !a.sent {
		setLength(q.w.Header(), a.b.Len())
	}
	_ = a.send() // who does not read it does not wait for it
}

// setLength sets the length of a body, unless net/http has all of it in its buffer and finds out by itself. Maps of
// more than eight headers cost much more.
func setLength(h http.Header, n int) {
	setVary(h, n)
	if n > 2048 {
		h["Content-Length"] = []string{strconv.Itoa(n)}
	}
}

// setVary tells caches that other clients may get a body of n bytes compressed.
func setVary(h http.Header, n int) {
	if n >= gzhttp.DefaultMinSize {
		h["Vary"] = varyEncoding
	}
}

var varyEncoding = []string{"Accept-Encoding"}

// sender encodes a body and sends it.
type sender struct {
	q      *request
	b      *bytes.Buffer
	begun  bool      // a part is encoded
	sent   bool      // a part is on its way
	pretty bool      // parts are indented
	copy   io.Writer // takes the parts in place of the client; nil: the client does
}

var errGone = errors.New("the client stopped reading")

// send sends the encoded part.
func (a *sender) send() error {
	if a.copy != nil {
		defer a.b.Reset()
		a.q.conn.resumeEncoding(a.q.conn.pauseEncoding()) // others get their turn
		_, err := a.copy.Write(a.b.Bytes())
		return err
	}
	if !a.sent {
		setVary(a.q.w.Header(), a.b.Len())
		if a.q.code != 0 {
			a.q.w.WriteHeader(a.q.code)
		}
	}
	a.sent = true
	if _, err := a.q.w.Write(a.b.Bytes()); err != nil {
		return errGone
	}
	a.b.Reset()
	return nil
}

func (a *sender) encode(body any) error {
	if body == nil {
		return nil
	}
	_, pretty := a.q.params["pretty"]
	if !pretty {
		switch list := body.(type) {
		case []*catalog.DirEntry:
			return sendList(a, list)
		case []*catalog.CheckServiceNode:
			return sendList(a, list)
		case *pages:
			return a.sendPages(list)
		}
	}
	e, end := json.NewEncoder(a.b), "]\n"
	if a.pretty = pretty; pretty {
		end = "\n]\n"
	}
	if list, ok := body.(*pages); ok {
		return a.sendIndented(e, list, end)
	}
	if all := reflect.ValueOf(body); all.Kind() == reflect.Slice && all.Len() > sliceOfList && all.Type().Name() == "" && all.Type().Elem().Kind() != reflect.Uint8 {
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
	if !pretty {
		a.b.Truncate(a.b.Len() - 1) // the encoder's line feed
	}
	if a.copy == nil && !a.sent && !a.q.hold(a.b.Bytes(), a.b.Cap()) { // the last piece of a list needs no room of its own
		return errNoRoom
	}
	return nil
}

// part encodes a body, or the next part of a list.
func (a *sender) part(e *json.Encoder, v any) error {
	at, first := a.b.Len(), !a.begun
	a.begun = true
	err := e.Encode(visible(a.q, v))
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
func (a *sender) indent(at int) error {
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
func (a *sender) partOfList(e *json.Encoder, some any, end string) error {
	if err := a.part(e, some); err != nil {
		return err
	}
	a.b.Truncate(a.b.Len() - len(end))
	return a.sendPiece()
}

// element is an element of a list that encodes itself.
type element interface{ AppendJSON([]byte) []byte }

func sendList[T element](a *sender, list []T) error {
	a.b.WriteByte('[')
	if err := sendElements(a, list); err != nil {
		return err
	}
	return a.b.WriteByte(']')
}

// sendElements encodes elements of a list, and sends what is enough.
func sendElements[T element](a *sender, list []T) error {
	for _, v := range list {
		if a.begun {
			a.b.WriteByte(',')
		}
		a.begun = true
		a.b.Write(visible(a.q, v).AppendJSON(a.b.AvailableBuffer()))
		if err := a.sendPiece(); err != nil {
			return err
		}
	}
	return nil
}

// sendPiece sends the encoded part once it is large enough.
func (a *sender) sendPiece() error {
	if a.b.Len() < pieceOfList {
		return nil
	}
	a.q.conn.startEncoding()
	return a.send()
}
