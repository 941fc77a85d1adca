package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

// longest is how long the agent may hold a blocking query. It adds a sixteenth.
const longest = 5 * time.Minute

// poll follows a read by blocking queries.
func (c *Client) poll(ctx context.Context, r *following, hand func(Answer) error) error {
	path := r.path
	for failures := 0; ctx.Err() == nil; {
		a, next, err := c.ask(ctx, path, r)
		switch refusal := (*Error)(nil); {
		case ctx.Err() != nil:
		case err == nil:
			failures = 0
			if next == path && path != r.path { // the agent waited long enough
				continue
			}
			path = next
			if err := hand(a); err != nil {
				return err
			}
			if path == "" {
				return fmt.Errorf("%s: %w", r.path, errNoWaiting)
			}
		case errors.As(err, &refusal) && refusal.Status == http.StatusBadRequest:
			return fmt.Errorf("%s: %w", r.path, err)
		default:
			path = r.path // the agent may be another one now
			c.fail(ctx, failures, err)
			failures++
		}
	}
	return nil
}

// errNoWaiting tells that a read cannot wait for a change. The client would ask without end.
var errNoWaiting = errors.New("this endpoint does not support blocking queries")

// ask makes one request, and returns the path of the next one; empty: the read cannot wait.
func (c *Client) ask(ctx context.Context, path string, r *following) (a Answer, next string, err error) {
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
	before := r.index
	r.index = a.Index
	wait := "&wait=" + longest.String()
	switch {
	case hash != "":
		return a, r.from("hash", hash) + wait, nil
	case a.Index == 0:
		return a, "", nil
	case a.Index < before: // the data is from before: everything has to be read again
		return a, r.path, nil
	}
	return a, r.from("index", a.Index) + wait, nil
}
