package httpapi

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
)

const (
	// promised is how much of a body is read before it is admitted, and gets memory for its length alone.
	promised = admission.LargeBody
	// trust is how many times as much memory a body of known length gets as has come of it. A value of the usual
	// largest size is so allocated at once.
	trust = 64
)

// requestBody is the endpoint.Body of an exchange.
type requestBody struct{ *exchange }

func (x requestBody) Empty() bool { return x.r.ContentLength == 0 }

func (x requestBody) Open(authorize func() error) (io.Reader, error) {
	paused := x.conn != nil && x.conn.lateSince.Swap(0) != 0
	err := authorize()
	if paused {
		x.conn.startDeadline(x.conn.of.within(x.conn.of.read))
	}
	if err != nil {
		return nil, err
	}
	if b, ok := x.r.Body.(*body); ok {
		b.limit = 0 // it may be large
	} else if now := clock(); x.conn != nil { // a short one, whose client would count as late while the handler works
		x.r.Body = &body{ReadCloser: x.r.Body, c: x.conn, due: now, left: now}
	}
	return x.r.Body, nil
}

func (x requestBody) ReadAll(limit int64, key string) ([]byte, error) {
	n := x.r.ContentLength
	if n > limit {
		return nil, endpoint.TooLarge(fmt.Sprintf("(%d bytes)", n), limit, key)
	}
	b, more, err := readUpTo(make([]byte, 0, min(max(n, 0), promised)+1), x.r.Body, n, min(promised, limit)+1)
	x.call.Arrive() // the time until now was the client's
	if more && int64(len(b)) <= limit {
		size := n
		if n < 0 {
			size = limit
		}
		refusal := x.call.ReadBody(x.in.Route.Destination(&x.call), int(size), x.r.Body, func(rest io.Reader) int {
			b, _, err = readUpTo(b, rest, n, limit+1)
			return cap(b)
		})
		if refusal != nil {
			return nil, refusal
		}
	}
	switch {
	case err != nil && n >= 0:
		return nil, endpoint.BadRequest("Request body is shorter than its length: %v", err)
	case err != nil:
		return nil, endpoint.BadRequest("Failed to read the request body: %v", err)
	case int64(len(b)) > limit:
		return nil, endpoint.TooLarge("", limit, key)
	}
	if x.conn != nil {
		x.conn.lateSince.Store(0)
	}
	return b, nil
}

// readUpTo appends to b until that has limit bytes, and then reports that there may be more. The body is said to have n
// bytes; -1: its length is unknown. It gets room for one more, to find the end without growing.
func readUpTo(b []byte, body io.Reader, n, limit int64) (_ []byte, more bool, _ error) {
	for {
		if have := int64(len(b)); have == int64(cap(b)) && have <= n {
			b = append(make([]byte, 0, min(n+1, trust*max(have, 1))), b...)
		} else if have == int64(cap(b)) {
			b = slices.Grow(b, max(len(b), bytes.MinRead))
		}
		got, err := body.Read(b[len(b):min(int64(cap(b)), limit)])
		switch b = b[:len(b)+got]; {
		case err == io.EOF:
			return b, false, nil
		case err != nil:
			return nil, false, err
		case int64(len(b)) == limit:
			return b, true, nil
		}
	}
}
