package httpapi

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
)

// promised is how much memory a body gets for its length alone. Beyond that, it gets as much as has come.
const promised = 64 << 10

// body reads the request's body, at most limit bytes.
func (q *request) body(limit int64) ([]byte, error) { return q.bodyWithin(limit, "") }

// bodyWithin does the same. A key of the configuration sets the limit, if it has a name.
func (q *request) bodyWithin(limit int64, key string) ([]byte, error) {
	n := q.r.ContentLength
	if n > limit {
		return nil, tooLarge(fmt.Sprintf("(%d bytes)", n), limit, key)
	}
	b, err := readAtMost(q.r.Body, n, limit+1)
	switch {
	case err != nil && n >= 0:
		return nil, badRequest("Request body is shorter than its length: %v", err)
	case err != nil:
		return nil, badRequest("Failed to read the request body: %v", err)
	case int64(len(b)) > limit:
		return nil, tooLarge("", limit, key)
	}
	if q.conn != nil {
		q.conn.behind.Store(0)
	}
	return b, nil
}

// readAtMost reads up to limit bytes of a body that is said to have n; -1: its length is unknown.
func readAtMost(body io.Reader, n, limit int64) ([]byte, error) {
	b := make([]byte, 0, min(max(n, 0), promised)+1) // one more, to find the end without growing
	for {
		if len(b) == cap(b) {
			b = slices.Grow(b, max(len(b), bytes.MinRead))
		}
		got, err := body.Read(b[len(b):min(int64(cap(b)), limit)])
		if b = b[:len(b)+got]; err == io.EOF || int64(len(b)) == limit {
			return b, nil
		} else if err != nil {
			return nil, err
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
