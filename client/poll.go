package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"concord/internal/sys/sleep"
)

const (
	// longest is how long the agent may hold a blocking query. It adds a sixteenth.
	longest = 5 * time.Minute
	// minGap is the least time between the starts of two requests. It doubles up to maxGap while the responses bring no
	// change, because some endpoints have an index but do not block, such as the execution of a prepared query.
	minGap, maxGap = 50 * time.Millisecond, time.Second
)

// poll follows a read by blocking queries.
func (c *Client) poll(ctx context.Context, read string, hand func(Answer) error) error {
	var last Answer
	path, gap, early, answered := read, minGap, 0, false
	for failures := 0; ctx.Err() == nil; {
		began := time.Now()
		a, next, err := c.ask(ctx, read, path, last.Index)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			// The same index means no change, unless early responses in a row show that the endpoint does not block.
			same := next == path && path != read
			if early++; !same || time.Since(began) > longest/2 {
				early = 0
			}
			if !same || early > 1 {
				if err := hand(a); err != nil {
					return err
				}
			}
			if next == "" {
				return fmt.Errorf("%s: %w", read, errNoWaiting)
			}
			if gap = min(2*gap, maxGap); next != path && !bytes.Equal(a.Body, last.Body) {
				gap = minGap
			}
			path, last, answered, failures = next, a, true, 0
			sleep.For(ctx, gap-time.Since(began))
		case statusOf(err) == http.StatusBadRequest || !answered && noEndpoint(err):
			return fmt.Errorf("%s: %w", read, err)
		default:
			path = read // the agent may be another one now
			pause := backoff(failures)
			c.report(err, pause)
			sleep.For(ctx, pause)
			failures++
		}
	}
	return nil
}

// noEndpoint tells whether the agent has no such read. Only Consul's text tells that from the 404 for a service or a
// prepared query that may yet be created.
func noEndpoint(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Status == http.StatusMethodNotAllowed ||
		e.Status == http.StatusNotFound && strings.HasPrefix(e.Text, "Invalid URL path"))
}

// errNoWaiting tells that a read cannot wait for a change. The client would ask without end.
var errNoWaiting = errors.New("this endpoint does not support blocking queries")

// ask makes one request, and returns the path of the next one; empty: the read cannot wait.
func (c *Client) ask(ctx context.Context, read, path string, before uint64) (a Answer, next string, err error) {
	ctx, cancel := context.WithTimeout(ctx, longest+longest/16+silence)
	defer cancel()
	resp, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return a, "", err
	}
	index, hash := resp.Header.Get("X-Consul-Index"), resp.Header.Get("X-Consul-Contenthash")
	missing := resp.StatusCode == http.StatusNotFound && index != ""
	if resp.StatusCode != http.StatusOK && !missing {
		return a, "", refusal(resp)
	}
	defer resp.Body.Close()
	if a.Body, err = io.ReadAll(io.LimitReader(resp.Body, maxLine)); err != nil {
		return a, "", err
	}
	if a.Body = bytes.TrimSpace(a.Body); missing || len(a.Body) == 0 {
		a.Body = nil
	}
	a.Index, _ = strconv.ParseUint(index, 10, 64) // 0 if there is none
	switch {
	case hash != "":
		return a, blocking(read, "hash", hash), nil
	case a.Index == 0:
		return a, "", nil
	case a.Index < before: // the data is from before: everything has to be read again
		return a, read, nil
	}
	return a, blocking(read, "index", index), nil
}

// blocking is the path of a read that waits until its index or hash has another value.
func blocking(read, name, value string) string {
	separator := "?"
	if strings.Contains(read, "?") {
		separator = "&"
	}
	return read + separator + name + "=" + value + "&wait=" + longest.String()
}
