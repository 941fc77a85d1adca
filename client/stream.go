package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// settle is how long the client waits for more reads before it opens a stream with them.
	settle = 10 * time.Millisecond
	// silence is how long a stream may be silent. The agent sends something every 20 seconds.
	silence = time.Minute
	// maxLine is the largest answer in bytes.
	maxLine = 256 << 20
)

// run keeps a stream open while there are reads for it.
func (c *Client) run() {
	for failures := 0; ; {
		time.Sleep(settle)
		ctx, cancel := context.WithCancel(context.Background())
		c.mu.Lock()
		reads := slices.Collect(maps.Keys(c.all))
		c.again = cancel
		if c.running = len(reads) > 0; !c.running {
			c.mu.Unlock()
			cancel()
			return
		}
		c.mu.Unlock()
		began, err := c.stream(ctx, reads)
		if began {
			failures = 0
		}
		if ctx.Err() == nil && !c.refused(reads, err) {
			c.fail(ctx, failures, err)
			failures++
		}
		cancel()
	}
}

// refused finds out whether an agent refuses the stream, and then follows the reads without one.
func (c *Client) refused(reads []*following, err error) bool {
	var refusal *Error
	if !errors.As(err, &refusal) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch refusal.Status {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented: // it is Consul
		c.noStream = true
		c.leave(slices.Collect(maps.Keys(c.all)))
		return true
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusTooManyRequests:
		// One of the reads is wrong or too much. Those that were in a stream before are not.
		fresh := slices.DeleteFunc(slices.Clone(reads), func(r *following) bool { return r.proven })
		if len(fresh) == 0 {
			fresh = reads
		}
		c.leave(fresh)
		return true
	}
	return false
}

// stream hands over the events of one stream until it ends, and tells whether it began.
func (c *Client) stream(ctx context.Context, reads []*following) (began bool, err error) {
	type read struct{ Name, Path string }
	var body struct{ Reads []read }
	c.mu.Lock()
	for i, r := range reads {
		body.Reads = append(body.Reads, read{strconv.Itoa(i), r.from("index", r.index)})
	}
	c.mu.Unlock()
	text, err := json.Marshal(body)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(silence, cancel)
	defer watchdog.Stop()
	resp, err := c.send(ctx, http.MethodPost, "/v1/stream", bytes.NewReader(text))
	if err != nil {
		return false, err
	}
	if resp.StatusCode != http.StatusOK {
		return false, refusal(resp)
	}
	defer resp.Body.Close()
	if kind := resp.Header.Get("Content-Type"); !strings.HasPrefix(kind, "text/event-stream") {
		return false, &Error{http.StatusNotImplemented, "the response is not an event stream but " + kind}
	}
	c.mu.Lock()
	for _, r := range reads {
		r.proven = true
	}
	c.mu.Unlock()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		watchdog.Reset(silence)
		if data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
			if err := c.event(reads, data); err != nil {
				return true, err
			}
		}
	}
	return true, errors.Join(errEnded, lines.Err())
}

// event hands over an event.
func (c *Client) event(reads []*following, data []byte) error {
	var e struct {
		Name   string
		Index  uint64
		Status int
		Error  string
		Body   json.RawMessage
	}
	if err := json.Unmarshal(data, &e); err != nil {
		return fmt.Errorf("an event of the stream: %w", err)
	}
	i, err := strconv.Atoi(e.Name)
	if err != nil || i < 0 || i >= len(reads) {
		return fmt.Errorf("an event of the stream is about %q, which it does not follow", e.Name)
	}
	if e.Error != "" { // the agent goes on trying
		if c.Failed != nil {
			c.Failed(fmt.Errorf("%s: %w", reads[i].path, &Error{e.Status, e.Error}), 0)
		}
		return nil
	}
	a := Answer{Index: e.Index}
	if string(e.Body) != "null" {
		a.Body = e.Body
	}
	r := reads[i]
	c.mu.Lock()
	defer c.mu.Unlock()
	r.index = e.Index
	select { // only the newest one matters
	case <-r.news:
	default:
	}
	r.news <- a
	return nil
}

// from is the path with a parameter that says what the client has; 0: nothing.
func (r *following) from(name string, has any) string {
	text := fmt.Sprint(has)
	if text == "0" || text == "" {
		return r.path
	}
	separator := "?"
	if strings.Contains(r.path, "?") {
		separator = "&"
	}
	return r.path + separator + name + "=" + text
}
