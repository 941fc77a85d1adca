// Package client follows what an agent of Concord or Consul knows: the instances of a service, keys, nodes. A Client
// has one connection for all that it follows, if the agent has streams. Otherwise each read is a blocking query of its
// own.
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

	"concord/internal/sleep"
)

// Client follows reads at one agent. Its fields must not change once it does. The zero Client asks the agent on this
// machine.
type Client struct {
	// URL is the agent's address; empty: http://127.0.0.1:8500.
	URL string
	// Token is the secret of an ACL token.
	Token string
	// HTTP makes the requests; nil: http.DefaultClient. It must not have a Timeout, because answers take as long as
	// nothing changes.
	HTTP *http.Client
	// Failed hears why an answer is late, and when the client asks again. It may be nil.
	Failed func(err error, retry time.Duration)

	mu       sync.Mutex
	all      map[*following]struct{}
	running  bool               // a goroutine keeps the stream
	again    context.CancelFunc // ends the present stream, because there are other reads
	noStream bool               // the agent has none
}

// Answer is what a read answered.
type Answer struct {
	Index uint64          // X-Consul-Index
	Body  json.RawMessage // nil: there is no such thing
}

// Error is an answer with an error status.
type Error struct {
	Status int
	Text   string
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("the agent responded with %d: %s", e.Status, e.Text)
}

// Watch calls f with each new answer to a read, decoded as JSON, until ctx ends. Of something that is not there, f gets
// the zero value. path has the read's parameters. f must not keep the client waiting for long: it may miss answers
// meanwhile, but never the last one. Watch returns an error if the agent refuses the read, or if an answer is no T.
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
	path   string
	index  uint64        // of the last answer that came
	proven bool          // a stream with it has begun
	news   chan Answer   // has the newest answer that was not handed over
	alone  chan struct{} // is closed when the read needs blocking queries
}

// Follow is Watch without decoding. It ends with the first error of f.
func (c *Client) Follow(ctx context.Context, path string, f func(Answer) error) error {
	if !strings.HasPrefix(path, "/v1/") {
		return fmt.Errorf("%q must be a path of the HTTP API, such as /v1/kv/a", path)
	}
	r := &following{path: path, news: make(chan Answer, 1), alone: make(chan struct{})}
	hand := onlyNews(f)
	c.add(r)
	defer c.remove(r)
	for {
		select {
		case a := <-r.news:
			if err := hand(a); err != nil {
				return err
			}
		case <-r.alone:
			return c.poll(ctx, r, hand)
		case <-ctx.Done():
			return nil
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

// proxyStates are in no stream. An agent would refuse one with them, and warn in its log.
const proxyStates = "/v1/agent/connect/state/"

// add makes the stream follow a read.
func (c *Client) add(r *following) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.noStream || strings.HasPrefix(r.path, proxyStates) {
		close(r.alone)
		return
	}
	if c.all == nil {
		c.all = map[*following]struct{}{}
	}
	c.all[r] = struct{}{}
	c.restart()
}

func (c *Client) remove(r *following) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, there := c.all[r]; there {
		delete(c.all, r)
		c.restart()
	}
}

// restart begins a stream with the present reads. mu is held.
func (c *Client) restart() {
	if c.again != nil {
		c.again()
	}
	if !c.running {
		c.running = true
		go c.run()
	}
}

// leave has reads go on with blocking queries. mu is held.
func (c *Client) leave(reads []*following) {
	for _, r := range reads {
		if _, there := c.all[r]; there {
			delete(c.all, r)
			close(r.alone)
		}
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

const maxErrorText = 64 << 10

// refusal reads an answer with an error status, and closes it.
func refusal(resp *http.Response) *Error {
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorText)) // what has come will do
	return &Error{resp.StatusCode, strings.TrimSpace(string(text))}
}

const firstRetry, lastRetry = time.Second, time.Minute

// fail tells of a failure, and waits before the next request.
func (c *Client) fail(ctx context.Context, failures int, err error) {
	pause := min(firstRetry<<min(failures, 10), lastRetry)
	pause = pause/2 + rand.N(pause/2) // not all clients of an agent come back at once
	if c.Failed != nil {
		c.Failed(err, pause)
	}
	sleep.For(ctx, pause)
}

var errEnded = errors.New("the stream is closed")
