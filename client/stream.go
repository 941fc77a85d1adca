package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/sys/sleep"
)

const (
	// settle is how long the client waits for more reads before it opens a stream with them.
	settle = 10 * time.Millisecond
	// silence is how long a stream may be silent. The agent sends something every 20 seconds.
	silence = time.Minute
	// maxLine is the largest answer in bytes.
	maxLine = 256 << 20
)

// run keeps a stream open until ctx ends.
func (c *Client) run(ctx context.Context, s *stream) {
	var last error
	for failures := 0; sleep.For(ctx, settle); {
		c.mu.Lock()
		s.reads, s.sealed = s.live(), true
		reads := s.reads
		c.mu.Unlock()
		began, err := c.receive(ctx, s, reads)
		if began {
			failures = 0
		}
		if !c.refused(ctx, s, err, last) {
			pause := backoff(failures)
			c.reportInTurn(err, pause)
			sleep.For(ctx, pause)
			failures++
		}
		last = err
	}
}

func (c *Client) reportInTurn(err error, retry time.Duration) {
	c.reporting.Lock()
	defer c.reporting.Unlock()
	c.report(err, retry)
}

// refused finds another way for the reads of a stream that the agent refuses. If it returns false, the stream is to be
// retried after a pause. last is why the attempt before ended.
func (c *Client) refused(ctx context.Context, s *stream, err, last error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil { // its reads have ended or moved
		return true
	}
	reads := s.live()
	switch statusOf(err) {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented: // it is Consul
		c.noStream = true
		c.leave(s, reads)
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge: // bisect, to find the reads that no stream can follow
		if half := len(reads) / 2; half > 0 {
			c.replace([]*stream{s}, reads[:half:half], reads[half:])
		} else {
			c.leave(s, reads)
		}
	case http.StatusTooManyRequests: // the limit is that of connections, or that of reads in streams
		fresh := slices.DeleteFunc(slices.Clone(reads), func(r *following) bool { return r.proven })
		switch {
		case len(fresh) > 0:
			if !c.join(s, fresh) {
				c.leave(s, fresh)
			}
		case statusOf(last) == http.StatusTooManyRequests:
			c.leave(s, reads)
		default: // the agent may still count the stream that these reads were in
			return false
		}
	default:
		return false
	}
	return true
}

// receive hands over the events of one connection until it ends, and tells whether the stream began. The request has no
// indexes, because the agent would withhold the results of a rebuilt cluster, or of a token with new permissions.
func (c *Client) receive(ctx context.Context, s *stream, reads []*following) (began bool, err error) {
	type read struct{ Name, Path string }
	var body struct{ Reads []read }
	for i, r := range reads {
		body.Reads = append(body.Reads, read{strconv.Itoa(i), r.path})
	}
	text, err := json.Marshal(body)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(silence, cancel)
	defer watchdog.Stop()
	traced, queued := c.whileQueued(ctx, s)
	resp, err := c.send(traced, http.MethodPost, "/v1/stream", bytes.NewReader(text))
	queued.Stop()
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
			if err := c.event(s, reads, data); err != nil {
				return true, err
			}
		}
	}
	return true, errors.Join(errEnded, lines.Err())
}

// event hands over an event.
func (c *Client) event(s *stream, reads []*following, data []byte) error {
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
	a := Answer{Index: e.Index}
	if string(e.Body) != "null" {
		a.Body = e.Body
	}
	r := reads[i]
	c.mu.Lock()
	wanted := r.in == s
	if wanted && e.Error == "" {
		select { // only the newest one matters
		case <-r.news:
		default:
		}
		r.news <- a
	}
	c.mu.Unlock()
	if wanted && e.Error != "" { // the agent goes on trying
		c.reportInTurn(fmt.Errorf("%s: %w", r.path, &Error{e.Status, e.Error}), 0)
	}
	return nil
}
