package watch

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"concord/internal/sys/sleep"
)

// Ask makes a GET of an agent's HTTP API. token is empty if the watch has none of its own.
type Ask func(ctx context.Context, path string, query url.Values, token string) (*Answer, error)

// Answer is what the API answered.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// wait is how long an agent may hold a request until there is a change.
const wait = time.Minute

// place is the state of the data that an answer shows. Endpoints of the agent itself have a hash in place of an index.
type place struct {
	index uint64
	hash  string
}

// read makes a request, which blocks while the data is at before.
func (w *Watch) read(ctx context.Context, ask Ask, before place) (value any, now place, err error) {
	query := maps.Clone(w.query)
	switch {
	case before.hash != "":
		query.Set("hash", before.hash)
		query.Set("wait", wait.String())
	case before.index > 0:
		query.Set("index", strconv.FormatUint(before.index, 10))
		query.Set("wait", wait.String())
	}
	a, err := ask(ctx, w.path, query, w.token)
	if err != nil {
		return nil, place{}, err
	}
	body := bytes.TrimSpace(a.Body)
	switch a.Status {
	case http.StatusOK:
	case http.StatusNotFound: // a missing key is a value, too
		body = nil
	default:
		return nil, place{}, &statusError{a.Status, body}
	}
	now.index, _ = strconv.ParseUint(a.Header.Get("X-Consul-Index"), 10, 64) // 0 if there is none
	now.hash = a.Header.Get("X-Consul-Contenthash")
	value, err = w.value(body, before.index)
	return value, now, err
}

// statusError is a response that has no value.
type statusError struct {
	status int
	body   []byte
}

func (e *statusError) Error() string {
	return fmt.Sprintf("Unexpected response code: %d (%s)", e.status, e.body)
}

// Once reads the present value.
func (w *Watch) Once(ctx context.Context, ask Ask) (any, error) {
	value, _, err := w.read(ctx, ask, place{})
	return value, err
}

// errNoIndex tells that a read cannot block. Without a pause the watch would ask without end.
var errNoIndex = errors.New("the response has no index, so it cannot be used for a blocking query")

// pauseAfter is the pause after a number of failures in a row: Consul's five seconds times its square, at most three
// minutes. It does not grow during an outage of the servers, so that the watch notices when they are back.
func pauseAfter(failures int, last error) time.Duration {
	if e := new(statusError); errors.As(last, &e) && e.status >= http.StatusInternalServerError {
		failures = 1
	}
	return min(time.Duration(failures*failures)*5*time.Second, 3*time.Minute)
}

// Follow gives each new value to handle, until ctx ends (nil) or handle fails. failed hears of requests that fail, and
// when the next one is.
func (w *Watch) Follow(ctx context.Context, ask Ask, handle Handler, failed func(error, time.Duration)) error {
	var at place
	var last []byte
	for failures := 0; ctx.Err() == nil; {
		value, now, err := w.read(ctx, ask, at)
		if err == nil && (now != at || now == place{}) {
			at = now
			if last, err = deliver(ctx, handle, at.index, value, last); err != nil {
				return err
			}
		}
		if err == nil && now == (place{}) {
			err = errNoIndex
		}
		if err == nil || ctx.Err() != nil {
			failures = 0
			continue
		}
		failures++
		pause := pauseAfter(failures, err)
		failed(err, pause)
		sleep.For(ctx, pause)
	}
	return nil
}

// Path is the read that the watch follows, with its parameters.
func (w *Watch) Path() string {
	return (&url.URL{Path: w.path, RawQuery: w.query.Encode()}).String()
}

// To returns a function that takes each new answer to the read, with its index, and hands new values to a handler. Its
// errors are those of the handler, and of answers that make no value. A missing answer is nil.
func (w *Watch) To(ctx context.Context, handle Handler) func(index uint64, body []byte) error {
	var before uint64
	var last []byte
	return func(index uint64, body []byte) error {
		value, err := w.value(body, before)
		if err != nil {
			return err
		}
		before = index
		last, err = deliver(ctx, handle, index, value, last)
		return err
	}
}

// deliver hands over a value unless it is the last one, and returns its text.
func deliver(ctx context.Context, to Handler, index uint64, value any, last []byte) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil || bytes.Equal(text, last) {
		return text, err
	}
	if err := to.Handle(ctx, index, append(slices.Clip(text), '\n')); err != nil && ctx.Err() == nil {
		return nil, err
	}
	return text, nil
}
