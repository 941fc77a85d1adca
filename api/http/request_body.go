package httpapi

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"

	"concord/api/admission"
)

const (
	// promised is how much of a body is read before it is admitted, and gets memory for its length alone.
	promised = admission.LargeBody
	// trust is how many times as much memory a body of known length gets as has come of it. A value of the usual largest
	// size is so allocated at once.
	trust = 64
)

// body reads the request's body, at most limit bytes.
func (q *request) body(limit int64) ([]byte, error) { return q.bodyWithin(limit, "") }

// bodyWithin does the same. A key of the configuration sets the limit, if it has a name.
func (q *request) bodyWithin(limit int64, key string) ([]byte, error) {
	n := q.r.ContentLength
	if n > limit {
		return nil, tooLarge(fmt.Sprintf("(%d bytes)", n), limit, key)
	}
	b, more, err := readUpTo(make([]byte, 0, min(max(n, 0), promised)+1), q.r.Body, n, min(promised, limit)+1)
	q.held.Arrive() // the time until now was the client's
	if more && int64(len(b)) <= limit {
		size := n
		if n < 0 {
			size = limit
		}
		refusal := q.admitBody(size, func(rest io.Reader) int {
			b, _, err = readUpTo(b, rest, n, limit+1)
			return cap(b)
		})
		if refusal != nil {
			return nil, refusal
		}
	}
	switch {
	case err != nil && n >= 0:
		return nil, badRequest("Request body is shorter than its length: %v", err)
	case err != nil:
		return nil, badRequest("Failed to read the request body: %v", err)
	case int64(len(b)) > limit:
		return nil, tooLarge("", limit, key)
	}
	if q.conn != nil {
		q.conn.lateSince.Store(0)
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

// tooLarge refuses a body beyond a limit, which a key of the configuration may set.
func tooLarge(size string, limit int64, key string) error {
	text := fmt.Sprintf("Request body%s too large, max size: %d bytes.", size, limit)
	if key != "" {
		text += " See https://developer.hashicorp.com/docs/agent/config/config-files#" + key + "."
	}
	return &status{http.StatusRequestEntityTooLarge, text}
}
