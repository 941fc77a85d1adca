package httpapi

import (
	"encoding/base64"
	"io"
	"net/http"

	"github.com/klauspost/compress/gzhttp"

	"concord/agent/api/endpoint"
	"concord/catalog"
)

// respond invokes the route, and sends its result. After an error it has only set headers.
func (x *exchange) respond() error {
	result, err := x.s.api.Invoke(&x.call, &x.in)
	x.setMetaHeaders(result.Meta)
	setHeaders(x.w.Header(), result.Headers)
	if err != nil {
		return err
	}
	switch body := result.Body.(type) {
	case endpoint.SingleKey:
		x.sendKey(body.Entry)
	case endpoint.Raw:
		x.sendRaw(result.Status, body)
	case endpoint.Forward:
		x.forward(body)
	case endpoint.Download:
		return x.sendDownload(body)
	case endpoint.Subscription:
		return x.subscribe(body)
	default:
		return x.sendJSON(result.Status, body)
	}
	return nil
}

func (x *exchange) sendKey(e *catalog.DirEntry) {
	buffer := newBuffer()
	defer freeBuffer(buffer)
	buffer.Grow(160 + len(e.Key) + base64.StdEncoding.EncodedLen(len(e.Value)))
	x.sendRaw(0, endpoint.Raw{Type: endpoint.TypeJSON, Bytes: appendKey(buffer.AvailableBuffer(), x.in.Strict, e)})
}

// appendKey appends the JSON of an endpoint.SingleKey.
func appendKey(b []byte, strict bool, e *catalog.DirEntry) []byte {
	return append(visible(strict, e).AppendJSON(append(b, '[')), ']')
}

func (x *exchange) sendRaw(status int, body endpoint.Raw) {
	h := x.w.Header()
	setType(h, body.Type)
	if body.Untrusted {
		h["X-Content-Type-Options"], h["Content-Security-Policy"] = noSniff, sandbox
	}
	setLength(h, len(body.Bytes))
	if status != 0 {
		x.w.WriteHeader(status)
	}
	if len(body.Bytes) > 0 {
		x.writeBody(body.Bytes)
	}
}

func (x *exchange) sendDownload(body endpoint.Download) error {
	setType(x.w.Header(), body.Type)
	if body.Live { // a line must not wait until there is enough to compress
		x.w.Header().Set(gzhttp.HeaderNoCompression, "")
	}
	w := &downloadWriter{to: x.w, flush: body.Live}
	err := body.Write(w)
	if err != nil && w.begun {
		panic(http.ErrAbortHandler) // this tells net/http that the body must not look complete
	}
	return err
}

// downloadWriter writes the body of an endpoint.Download.
type downloadWriter struct {
	to           http.ResponseWriter
	flush, begun bool
}

func (w *downloadWriter) Write(p []byte) (int, error) {
	w.begun = true
	n, err := w.to.Write(p)
	if err == nil && w.flush {
		err = http.NewResponseController(w.to).Flush()
	}
	return n, err
}

// sendError responds with an error, unless that is nil. It does so even if the context has ended, because this server
// may be closing. net/http would then send 200, and a write that may never have happened would look done.
func (x *exchange) sendError(err error) {
	if err == nil {
		return
	}
	h, code := x.w.Header(), endpoint.StatusOf(err)
	x.s.logRefusal(x.call.Context(), x.r, code, err.Error())
	switch code {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		h.Set("Retry-After", "1")
	case http.StatusGone: // browsers would cache it for good, although a history can be turned on
		h.Set("Cache-Control", "no-store")
	}
	h.Set("Content-Type", "text/plain; charset=utf-8")
	x.w.WriteHeader(code)
	io.WriteString(x.w, err.Error())
}
