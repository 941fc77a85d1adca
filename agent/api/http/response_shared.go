package httpapi

import (
	"bytes"
	"io"

	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"

	"concord/agent/api/admission"
)

// sendShared responds with the encoded copy that all clients share which may see the same response. It does nothing and
// returns false if there is none, or no memory for it. The response is then sent while it is encoded.
func (x *exchange) sendShared(body any) bool {
	if !x.call.IsShared() {
		return false
	}
	f := formatOf(&x.in)
	var p []byte
	packed := acceptsGzip(x.w)
	if !packed || admission.Footprint(body) < admission.LargeResponse { // a large one needs no plain copy
		if p = x.call.Shared(body, f.key("json"), func() []byte { return f.encodeAll(x.conn, body) }); p == nil {
			return false
		}
		packed = packed && len(p) >= gzhttp.DefaultMinSize
	}
	if packed {
		p = x.call.Shared(body, f.key("gzip"), func() []byte { return f.compressAll(x.conn, body, p) })
	}
	if p == nil || !x.call.Hold(p, len(p)) {
		return false
	}
	h := x.w.Header()
	if h["Content-Type"] = typeJSON; packed {
		h["Content-Encoding"], h["Vary"] = gzipped, varyEncoding
	}
	setLength(h, len(p))
	x.writeBody(p)
	return true
}

var gzipped = []string{"gzip"}

// acceptsGzip tells whether the client takes compressed responses.
func acceptsGzip(w any) bool {
	switch w.(type) {
	case gzhttp.GzipResponseWriterWithCloseNotify, *gzhttp.GzipResponseWriter:
		return true
	}
	return false
}

// encodeAll returns the JSON of a response; nil if it has none.
func (f format) encodeAll(c *conn, body any) []byte {
	var all pieces
	switch {
	case !f.encodeTo(c, &all, body):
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
func (f format) compressAll(c *conn, body any, plain []byte) []byte {
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	if err != nil {
		return nil
	}
	_, _ = w.Write(plain) // a buffer takes everything
	if plain == nil && !f.encodeTo(c, w, body) || w.Close() != nil {
		return nil
	}
	return b.Bytes()
}

// encodeTo encodes a response into memory, piece by piece; false: it has no JSON.
func (f format) encodeTo(c *conn, w io.Writer, body any) bool {
	defer c.stopEncoding()
	a := encoder{format: f, conn: c, b: newBuffer(), memory: w}
	defer freeBuffer(a.b)
	return a.encode(body) == nil && a.send() == nil
}
