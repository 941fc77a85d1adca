package httpapi

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"

	"concord/api/admission"
)

// largestCopy bounds the answers that are encoded once for all clients, in elements. It is as much as a server caches.
const largestCopy = 65536

// replyCopy answers with the encoded copy that all clients share which may see the same answer. It does nothing and
// returns false if there is none, or no room for it. The answer is then sent while it is encoded.
func (q *request) replyCopy(body any) bool {
	if q.copies == nil || q.code != 0 {
		return false
	}
	size := admission.Footprint(body)
	if size > largestCopy*admission.EntrySize {
		return false
	}
	plain, compressed := "json", "gzip"
	if q.has("pretty") {
		plain, compressed = "pretty", "pretty gzip"
	}
	var p []byte
	packed := acceptsGzip(q.w)
	if !packed || size < admission.LargeResponse { // a large one is compressed without a plain copy
		if p = q.copies.Of(body, q.form(plain), func() []byte { return q.encodeAll(body) }); p == nil {
			return false
		}
		packed = packed && len(p) >= gzhttp.DefaultMinSize
	}
	if packed {
		p = q.copies.Of(body, q.form(compressed), func() []byte { return q.compressAll(body, p) })
	}
	if p == nil || !q.hold(p, len(p)) {
		return false
	}
	h := q.w.Header()
	if h["Content-Type"] = typeJSON; packed {
		h["Content-Encoding"], h["Vary"] = gzipped, varyEncoding
	}
	setLength(h, len(p))
	q.writeBody(p)
	return true
}

var gzipped = []string{"gzip"}

// acceptsGzip tells whether the client takes compressed answers.
func acceptsGzip(w any) bool {
	switch w.(type) {
	case gzhttp.GzipResponseWriterWithCloseNotify, *gzhttp.GzipResponseWriter:
		return true
	}
	return false
}

// encodeAll returns the JSON of an answer; nil if it has none.
func (q *request) encodeAll(body any) []byte {
	var all pieces
	switch {
	case !q.encodeTo(&all, body):
		return nil
	case len(all) == 1:
		return all[0]
	}
	return bytes.Join(all, nil)
}

// pieces keeps what is written.
type pieces [][]byte

func (all *pieces) Write(p []byte) (int, error) {
	*all = append(*all, bytes.Clone(p))
	return len(p), nil
}

// compressAll is encodeAll with gzip. plain is the JSON, or nil if that is not encoded yet.
func (q *request) compressAll(body any, plain []byte) []byte {
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	if err != nil {
		return nil
	}
	_, _ = w.Write(plain) // a buffer takes everything
	if plain == nil && !q.encodeTo(w, body) || w.Close() != nil {
		return nil
	}
	return b.Bytes()
}

// encodeTo encodes an answer into memory, piece by piece; false: it has no JSON.
func (q *request) encodeTo(w io.Writer, body any) bool {
	defer q.conn.stopEncoding()
	a := sender{q: q, b: newBuffer(), copy: w}
	defer freeBuffer(a.b)
	return a.encode(body) == nil && a.send() == nil
}
