// Package framing finds HTTP/1 requests with faulty framing: Transfer-Encoding beside Content-Length, or in HTTP/1.0
// (RFC 9112, section 6.1). Another server on the way may see such a body end elsewhere, which allows request smuggling.
// Go's server removes the conflicting header before any handler sees it, so this package looks at the connection's
// bytes.
package framing

import (
	"bytes"
	"net/http"
	"strconv"
	"sync/atomic"
)

// Watch follows the requests of one connection. The zero value is at its beginning.
type Watch struct {
	faulty atomic.Bool // the connection must end
	unread atomic.Bool // because of Transfer-Encoding in HTTP/1.0, whose body Go's server does not decode

	at   place
	skip uint64 // bytes of a body or a chunk that are still to come

	line   [40]byte // the beginning of the present line, which is enough for the headers that matter
	length int      // of that line so far
	tail   [3]byte  // its last bytes

	old, encoded, sized bool // the request is of HTTP/1.0, has Transfer-Encoding, has Content-Length
	size                uint64
	inLength            bool // the last header was Content-Length
}

// place is what the next line is.
type place uint8

const (
	requestLine place = iota
	header
	chunkSize
	chunkEnd
	trailer
	over // the connection has faulty framing, or another protocol
)

// Scan takes the next bytes that the server reads.
func (w *Watch) Scan(p []byte) {
	for len(p) > 0 && w.at != over {
		if w.skip > 0 {
			n := min(w.skip, uint64(len(p)))
			w.skip, p = w.skip-n, p[n:]
			continue
		}
		part, rest, ends := bytes.Cut(p, []byte("\n"))
		copy(w.line[min(w.length, len(w.line)):], part)
		for _, b := range part[max(0, len(part)-len(w.tail)):] {
			w.tail = [3]byte{w.tail[1], w.tail[2], b}
		}
		if w.length, p = w.length+len(part), rest; ends {
			w.endLine(bytes.TrimSuffix(w.line[:min(w.length, len(w.line))], []byte("\r")))
			w.length = 0
		}
	}
}

func (w *Watch) endLine(line []byte) {
	switch w.at {
	case requestLine:
		w.old = bytes.HasSuffix(bytes.TrimSuffix(w.tail[:], []byte("\r")), []byte(".0"))
		w.encoded, w.sized, w.size, w.inLength = false, false, 0, false
		if string(line) == "PRI * HTTP/2.0" {
			w.at = over
		} else if len(line) > 0 {
			w.at = header
		}
	case header:
		w.endHeader(line)
	case chunkSize:
		digits, _, extended := bytes.Cut(line, []byte(";"))
		w.at = chunkEnd
		if w.skip = w.number(digits, 16, extended); w.skip == 0 && w.at != over {
			w.at = trailer
		}
	case chunkEnd:
		w.at = chunkSize
	case trailer:
		if len(line) == 0 {
			w.at = requestLine
		}
	}
}

func (w *Watch) endHeader(line []byte) {
	name, value, _ := bytes.Cut(line, []byte(":"))
	folded := w.inLength && len(line) > 0 && (line[0] == ' ' || line[0] == '\t')
	switch w.inLength = bytes.EqualFold(name, []byte("Content-Length")); {
	case folded:
		w.fail()
	case w.inLength:
		w.sized, w.size = true, w.number(value, 10, false)
	case len(line) > 0:
		w.encoded = w.encoded || bytes.EqualFold(name, []byte("Transfer-Encoding"))
	case w.encoded && (w.old || w.sized):
		w.unread.Store(w.old)
		w.fail()
	case w.encoded:
		w.at = chunkSize
	default:
		w.at, w.skip = requestLine, w.size
	}
}

// number reads a length. whole tells that it is complete even if the line is not. After one that it cannot read, it
// does not know where the next request begins, so the connection must end.
func (w *Watch) number(text []byte, base int, whole bool) uint64 {
	n, err := strconv.ParseUint(string(bytes.TrimSpace(text)), base, 63)
	if err != nil || !whole && w.length > len(w.line) {
		w.fail()
	}
	return n
}

func (w *Watch) fail() {
	w.at = over
	w.faulty.Store(true)
}

// Admit makes a request the last one of a connection with faulty framing. It responds with 400 and returns false if the
// request's body cannot be read.
func (w *Watch) Admit(out http.ResponseWriter, r *http.Request) bool {
	if !w.faulty.Load() {
		return true
	}
	r.Close = true
	out.Header().Set("Connection", "close")
	if w.unread.Load() && !r.ProtoAtLeast(1, 1) {
		http.Error(out, "HTTP/1.0 has no Transfer-Encoding: use HTTP/1.1, or only Content-Length", http.StatusBadRequest)
		return false
	}
	return true
}
