// Package client watches the results of reads at an agent of Concord or Consul, such as the instances of a service,
// keys or nodes. If the agent supports streams, which carry many blocking queries over one connection, up to a thousand
// watches of a Client share each connection. Otherwise each watch is a blocking query of its own.
//
//	c := &client.Client{Token: os.Getenv("CONSUL_HTTP_TOKEN")}
//	err := client.Watch(ctx, c, "/v1/health/service/web?passing", func(web []Instance, index uint64) {
//		fmt.Println("there are", len(web), "instances of web")
//	})
package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Client watches reads at one agent. Its fields must not change after its first use. The zero Client uses the agent on
// this host.
type Client struct {
	// URL is the agent's address. The default is http://127.0.0.1:8500.
	URL string
	// Token is the secret of an ACL token.
	Token string
	// HTTP makes the requests. If it is nil, http.DefaultClient is used. It must not have a Timeout, because a response
	// does not come until the data changes.
	HTTP *http.Client
	// Failed, if not nil, is called with each error after which the client retries, and with the pause before the
	// retry.
	Failed func(err error, retry time.Duration)

	mu       sync.Mutex
	streams  []*stream // the oldest first
	tidying  bool      // a timer will call tidy
	noStream bool      // the agent has none

	reporting sync.Mutex // lets one stream at a time call Failed
}

// Answer is the response to a read.
type Answer struct {
	Index uint64          // X-Consul-Index
	Body  json.RawMessage // nil if the key or other resource does not exist
}

// Error is a response with an HTTP error status.
type Error struct {
	Status int
	Text   string
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("the agent responded with %d: %s", e.Status, e.Text)
}

// Watch calls f with each new result of a read, decoded from JSON, until ctx is done. If the key or other resource does
// not exist, f gets the zero value. path is the read's URL path, with its query parameters. f should return quickly:
// results that arrive while f runs may be skipped, but the latest result never is.
//
// Watch returns an error if the read is invalid, if its endpoint does not exist or has neither an index nor a hash to
// block on, or if a result cannot be decoded as a T. It retries after any other failure, also if the token is denied,
// and reports the failure to Client.Failed.
func Watch[T any](ctx context.Context, c *Client, path string, f func(value T, index uint64)) error {
	return c.Follow(ctx, path, func(a Answer) error {
		var value T
		if a.Body != nil {
			if err := json.Unmarshal(a.Body, &value); err != nil {
				return fmt.Errorf("the response to %s: %w", path, err)
			}
		}
		f(value, a.Index)
		return nil
	})
}

// following is a read, as one caller of Follow has it.
type following struct {
	path  string
	cost  int           // is its share of a stream's capacity
	news  chan Answer   // has the newest answer that was not handed over
	alone chan struct{} // is closed when the read needs blocking queries

	// Client.mu guards these.
	in      *stream // nil: the read has ended, or needs blocking queries
	proven  bool    // a stream with it has begun
	crowded bool    // it has joined a running stream, because the agent refused a further one
}

// catchUp is how long an answer with a lower index is held back. A reopened stream may have come to another agent, which
// is about to get the newer result. A rebuilt cluster never will.
const catchUp = time.Second

// Follow is like Watch, but does not decode the responses. If f returns an error, Follow stops and returns that error.
func (c *Client) Follow(ctx context.Context, path string, f func(Answer) error) error {
	if !strings.HasPrefix(path, "/v1/") {
		return fmt.Errorf("%q must be a path of the HTTP API, such as /v1/kv/a", path)
	}
	r := &following{path: path, cost: costOf(path), news: make(chan Answer, 1), alone: make(chan struct{})}
	hand := onlyNews(f)
	c.add(r)
	defer c.remove(r)
	var a Answer
	var index uint64          // of the last answer that was handed over
	var held <-chan time.Time // ends the wait for an answer that is no older than that
	for {
		select {
		case a = <-r.news:
			if a.Index < index {
				if held == nil {
					held = time.After(catchUp)
				}
				continue
			}
		case <-held:
		case <-r.alone:
			return c.poll(ctx, path, hand)
		case <-ctx.Done():
			return nil
		}
		index, held = a.Index, nil
		if err := hand(a); err != nil {
			return err
		}
	}
}

// onlyNews leaves out answers that say the same as the one before. A client that comes back may get one twice.
func onlyNews(f func(Answer) error) func(Answer) error {
	var last *Answer
	return func(a Answer) error {
		if last != nil && bytes.Equal(last.Body, a.Body) && (last.Body == nil) == (a.Body == nil) {
			return nil
		}
		last = &a
		return f(a)
	}
}

// send makes a request.
func (c *Client) send(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	base := strings.TrimSuffix(cmp.Or(c.URL, "http://127.0.0.1:8500"), "/")
	req, err := http.NewRequestWithContext(ctx, method, base+path, body)
	if err != nil {
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.Token != "" {
		req.Header.Set("X-Consul-Token", c.Token)
	}
	resp, err := cmp.Or(c.HTTP, http.DefaultClient).Do(req)
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// statusOf is 0 if an error is no response.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Status
	}
	return 0
}

const maxErrorText = 64 << 10

// refusal reads an answer with an error status, and closes it.
func refusal(resp *http.Response) *Error {
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorText)) // what has come will do
	return &Error{resp.StatusCode, strings.TrimSpace(string(text))}
}

const firstRetry, lastRetry = time.Second, time.Minute

// backoff is the pause after a failure that followed some others.
func backoff(failures int) time.Duration {
	pause := min(firstRetry<<min(failures, 10), lastRetry)
	return pause/2 + rand.N(pause/2) // not all clients of an agent come back at once
}

func (c *Client) report(err error, retry time.Duration) {
	if c.Failed != nil {
		c.Failed(err, retry)
	}
}

var errEnded = errors.New("the stream is closed")
