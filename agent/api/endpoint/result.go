package endpoint

import (
	"io"
	"net/url"

	"concord/agent/api/call"
	"concord/catalog"
)

// Result is the outcome of a request, before it is encoded.
type Result struct {
	Status int // 0: 200
	// Body is nil, a value to encode as JSON, a *call.Pages, an *Increment, or one of the types in this file. Others
	// may share it, so it must not be changed.
	Body any
	Meta *call.Meta
	// Headers are those that only a few routes have. They are for HTTP clients alone.
	Headers []Header
}

// Header is a header of a request or response.
type Header struct{ Name, Value string }

// TypeJSON is the content type of most responses.
const TypeJSON = "application/json"

// Raw is a body that is encoded already. It may be empty.
type Raw struct {
	Type  string // empty: the response has no Content-Type
	Bytes []byte
	// Untrusted tells that a user has chosen the bytes, so a browser must not take them for a page.
	Untrusted bool
}

// SingleKey is a JSON list with one key. It is the most frequent response, and this form costs no allocation.
type SingleKey struct{ Entry *catalog.DirEntry }

// Download is a body that is produced while it is sent.
type Download struct {
	Type string
	// Live tells that each write must reach the client at once.
	Live bool
	// Write must be called exactly once, because it frees what the handler holds. After an error the body is
	// incomplete.
	Write func(io.Writer) error
}

// Forward asks the transport to pass on the response of another HTTP server.
type Forward struct {
	URL     *url.URL
	Headers []Header // of the request to that server
}

// Subscription asks the transport to stream the results of some reads.
type Subscription []asked

// addHeader adds a header to the response.
func (q *request) addHeader(name, value string) {
	q.result.Headers = append(q.result.Headers, Header{name, value})
}

// onlyStatus responds without a body.
func (q *request) onlyStatus(status int) (any, error) {
	q.result.Status = status
	return Raw{}, nil
}
