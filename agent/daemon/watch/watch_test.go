package watch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/userevent"
)

func TestWrongWatches(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{}`:                        "Watch type must be specified",
		`{"type": "zz"}`:            "Unsupported watch type: zz",
		`{"type": "key"}`:           "Must specify a single key to watch",
		`{"type": "key", "key": 5}`: "Expecting key to be a string",
		`{"type": "nodes", "colour": 1, "key": "k"}`: "Invalid " +
			"parameters: [colour key]",
		`{"type": "service"}`: "Must " +
			"specify a single service to watch",
		`{"type": "service", "service": "a", "tag": [1]}`: "Expecting " +
			"tag to be a list of strings",
		`{"type": "service", "service": "a", "passingonly": "perhaps"}`: "Failed to " +
			"parse passingonly flag: strconv.ParseBool: parsing \"perhaps\": invalid syntax",
		`{"type": "checks", "service": "a", "state": "any"}`: "Cannot " +
			"specify service and state",
		`{"type": "connect_leaf"}`: "Concord has no watches of " +
			"type connect_leaf: use blocking queries of /v1/agent/connect/ca",
		`{"type": "nodes", "handler": "a", "args": ["b"]}`: "Only one " +
			"watch handler allowed",
		`{"type": "nodes", "handler_type": "zz"}`: "Handler " +
			"type 'zz' not recognized",
		`{"type": "nodes", "handler_type": "http"}`: "Handler " +
			"type 'http' requires 'http_handler_config' to be set",
		`{"handler_type": "http", "http_handler_config": {}}`:                               "http_handler_config needs a path, the URL to send values to",
		`{"handler_type": "http", "http_handler_config": {"path": "a", "timeout": "soon"}}`: "http_handler_config: timeout must be a duration such as 10s",
		`{"handler_type": "http", "http_handler_config": {"path": "a", "colour": 1}}`:       `http_handler_config has the unknown key "colour"`,
	} {
		var given map[string]any
		require.NoError(t, json.Unmarshal([]byte(text), &given))
		_, err := New(given)
		require.EqualError(t, err, want, text)
	}
}

// api answers with a value after another, each at its index. It ends the watch when there are no more.
func api(t *testing.T, end func(), values ...string) Ask {
	n := 0
	return func(ctx context.Context, path string, query url.Values, _ string) (*Answer, error) {
		if n == len(values) {
			end()
			return nil, ctx.Err()
		}
		if n > 0 {
			require.Equal(t, strconv.Itoa(n), query.Get("index"))
		}
		n++
		if values[n-1] == "" {
			return &Answer{Status: http.StatusNotFound, Header: http.Header{"X-Consul-Index": {strconv.Itoa(n)}}}, nil
		}
		return &Answer{Status: http.StatusOK, Header: http.Header{"X-Consul-Index": {strconv.Itoa(n)}},
			Body: []byte(values[n-1])}, nil
	}
}

// follow runs a watch until the API has no more values.
func follow(t *testing.T, given map[string]any, to Handler, values ...string) {
	t.Helper()
	w, err := New(given)
	require.NoError(t, err)
	if to == nil {
		to = w.Handler
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failed := func(err error, _ time.Duration) { t.Error(err) }
	require.NoError(t, w.Follow(ctx, api(t, cancel, values...), to, failed))
}

// An answer with the same value is not news. A key that is gone is null.
func TestValuesAreHandedOverOnce(t *testing.T) {
	t.Parallel()
	got := ""
	take := HandlerFunc(func(_ context.Context, index uint64, value []byte) error {
		got += fmt.Sprintf("%d %s", index, value)
		return nil
	})
	follow(t, map[string]any{"type": "key", "key": "a"}, take, `[{"Key":"a","Value":"MQ=="}]`,
		`[{"Key":"a","Value":"MQ=="}]`, "")
	require.Equal(t,
		`1 {"Key":"a","CreateIndex":0,"ModifyIndex":0,"LockIndex":0,"Flags":0,"Value":"MQ==","Session":""}`+"\n3 null\n", got)
}

func TestServers(t *testing.T) {
	t.Parallel()
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got = append(got, r.Method+" "+r.Header.Get("X-Consul-Index")+" "+r.Header.Get("X-Token")+" "+string(body))
		http.Error(w, "no room", http.StatusInsufficientStorage)
	}))
	defer server.Close()
	settings := map[string]any{"path": server.URL, "method": "PUT", "timeout": "1m",
		"header": map[string]any{"x-token": []any{"t"}}}
	given := map[string]any{"type": "services", "handler_type": "http", "http_handler_config": settings}
	w, err := New(given)
	require.NoError(t, err)
	err = w.Handler.Handle(t.Context(), 7, []byte("{}"))
	require.EqualError(t, err, server.URL+" responded with 507 Insufficient Storage: no room\n")
	require.Equal(t, []string{"PUT 7 t {}"}, got)
	_, err = New(given)
	require.NoError(t, err, "a reload reads the same settings again")
}

func TestAnswersWithoutIndexAreNotAskedForWithoutEnd(t *testing.T) {
	t.Parallel()
	w, err := New(map[string]any{"type": "nodes"})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ask := func(context.Context, string, url.Values, string) (*Answer, error) {
		return &Answer{Status: http.StatusOK, Body: []byte("[]")}, nil
	}
	var problems []error
	failed := func(err error, pause time.Duration) {
		require.Equal(t, 5*time.Second, pause)
		problems = append(problems, err)
		cancel()
	}
	require.NoError(t, w.Follow(ctx, ask, HandlerFunc(func(context.Context, uint64, []byte) error { return nil }), failed))
	require.Len(t, problems, 1)
	require.True(t, errors.Is(problems[0], errNoIndex))
}

// Each type of watch asks for one thing. The first time it does not wait.
func TestRequests(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"type": "key", "key": "/a/b", "datacenter": "dc2", "token": "t"}`: "/v1/kv/a/b?dc=dc2 t",
		`{"type": "keyprefix", "prefix": "a/", "stale": true}`:              "/v1/kv/a/?recurse=&stale= ",
		`{"type": "nodes", "filter": "x == 1"}`:                             "/v1/catalog/nodes?filter=x+%3D%3D+1 ",
		`{"type": "service", "service": "web"}`:                             "/v1/health/service/web? ",
		`{"type": "service", "service": "web", "tag": ["a", "b"], "passingonly": "true"}`: "/v1/health/service/" +
			"web?passing=1&tag=a&tag=b ",
		`{"type": "checks"}`:                             "/v1/health/state/any? ",
		`{"type": "checks", "service": "web"}`:           "/v1/health/checks/web? ",
		`{"type": "checks", "state": "passing"}`:         "/v1/health/state/passing? ",
		`{"type": "event", "name": "deploy"}`:            "/v1/event/list?name=deploy ",
		`{"type": "agent_service", "service_id": "web"}`: "/v1/agent/service/web? ",
	} {
		var given map[string]any
		require.NoError(t, json.Unmarshal([]byte(text), &given))
		w, err := New(given)
		require.NoError(t, err)
		_, err = w.Once(t.Context(), func(_ context.Context, path string, query url.Values, token string) (*Answer, error) {
			require.Equal(t, want, path+"?"+query.Encode()+" "+token)
			return &Answer{Status: http.StatusOK}, nil
		})
		require.Equal(t, w.Kind == "event", err != nil, "an empty answer, which only events never have")
	}
}

// A handler hears of events once, although each answer has the last 256.
func TestEvents(t *testing.T) {
	t.Parallel()
	const a, b = `{"ID":"00000000-0000-0000-0000-000000000001","Name":"a"}`, `{"ID":"00000000-0000-0000-0000-000000000002","Name":"b"}`
	for before, want := range map[uint64][]string{0: {"a", "b"}, 1: {"b"}, 2: {}, 7: {"a", "b"}} {
		value, err := newEvents([]byte("["+a+","+b+"]"), before)
		require.NoError(t, err)
		names := []string{}
		for _, e := range value.([]userevent.Event) {
			names = append(names, e.Name)
		}
		require.Equal(t, want, names, "after %d", before)
	}
}

// When the agent fails, the value is unknown, and not null.
func TestFailuresAreNoValues(t *testing.T) {
	t.Parallel()
	w, err := New(map[string]any{"type": "key", "key": "a"})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ask := api(t, nil, `[{"Key":"a"}]`)
	asked, handled := 0, 0
	err = w.Follow(ctx, func(ctx context.Context, path string, query url.Values, token string) (*Answer, error) {
		if asked++; asked == 2 {
			return &Answer{Status: http.StatusInternalServerError, Body: []byte("no leader")}, nil
		}
		return ask(ctx, path, query, token)
	}, HandlerFunc(func(context.Context, uint64, []byte) error { handled++; return nil }), func(err error, _ time.Duration) {
		require.EqualError(t, err, "Unexpected response code: 500 (no leader)")
		cancel()
	})
	require.NoError(t, err)
	require.Equal(t, 1, handled)
}

func TestOnlyRefusalsLengthenThePause(t *testing.T) {
	t.Parallel()
	w, err := New(map[string]any{"type": "nodes"})
	require.NoError(t, err)
	for status, want := range map[int]time.Duration{403: 45 * time.Second, 500: 5 * time.Second} {
		_, err := w.Once(t.Context(), func(context.Context, string, url.Values, string) (*Answer, error) {
			return &Answer{Status: status}, nil
		})
		require.Equal(t, want, pauseAfter(3, err))
	}
}
